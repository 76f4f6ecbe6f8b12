package org.pgregent.launcher.rest;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.DynamicPatch;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.StandbyCluster;
import org.pgregent.core.model.Versioned;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Version;
import org.pgregent.launcher.rest.RestApi.Reply;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Handles PATCH and PUT /config. An invalid configuration is still written; the nodes log and ignore it. */
public final class ConfigApi {

    private static final Logger LOG = LoggerFactory.getLogger(ConfigApi.class);

    /**
     * Matches keys that can run code or grant superuser access to PostgreSQL. Changing them requires authentication,
     * because otherwise every local account could do it.
     */
    private static final Pattern PRIVILEGED_KEYS = Pattern.compile(
            ".*(command|library|libraries|library_path|provider|plugin|file|filename|directory|directories)"
                    + "|bin_dir|bin_name|callbacks|custom_conf|pre_promote|before_stop|create_replica_methods?"
                    + "|pg_hba.*|pg_ident.*",
            Pattern.CASE_INSENSITIVE);

    private static final Pattern SLOTS = Pattern.compile("(permanent_(replication_)?)?slots\\.");

    private final Dcs dcs;
    private final Supplier<Duration> retryTimeout;
    private final ClusterLayout layout;
    private final Duration shortestTtl;
    private final Runnable waker;

    public ConfigApi(
            Dcs dcs, Supplier<Duration> retryTimeout, ClusterLayout layout, Duration shortestTtl, Runnable waker) {
        this.dcs = dcs;
        this.retryTimeout = retryTimeout;
        this.layout = layout;
        this.shortestTtl = shortestTtl;
        this.waker = waker;
    }

    /** Merges the change into the dynamic configuration. */
    Reply patch(Map<String, Object> change, boolean authenticated) {
        Optional<Versioned<DynamicConfig>> before;
        try {
            before = read().filter(config -> !config.value().document().isEmpty());
        } catch (DcsException e) {
            return dcsFailure("read", e, 503);
        }
        if (before.isEmpty()) {
            return Reply.text(503, "the DCS has no dynamic configuration to patch yet");
        }
        DynamicConfig after = DynamicPatch.applied(before.get().value(), change);
        if (after.equals(before.get().value())) {
            return Reply.json(200, after.document());
        }
        Optional<Reply> refusal = refusal(before, after, authenticated);
        if (refusal.isPresent()) {
            return refusal.get();
        }
        try {
            if (!write(after, Expect.at(new Version(before.get().version())))) {
                return Reply.text(409, "the configuration was modified concurrently; review it and try again");
            }
        } catch (DcsException e) {
            return dcsFailure("written", e, 503);
        }
        waker.run();
        logChange(after);
        return Reply.json(200, after.document());
    }

    /** Replaces the whole configuration unconditionally. */
    Reply put(Map<String, Object> document, boolean authenticated) {
        DynamicConfig after = new DynamicConfig(document);
        try {
            Optional<Versioned<DynamicConfig>> before = read();
            Optional<Reply> refusal = refusal(before, after, authenticated);
            if (refusal.isPresent()) {
                return refusal.get();
            }
            boolean same = before.map(Versioned::value).equals(Optional.of(after));
            if (!same && write(after, Expect.anything())) {
                logChange(after);
            }
        } catch (DcsException e) {
            return dcsFailure("written", e, 502);
        }
        return Reply.json(200, document);
    }

    private static Optional<Reply> refusal(
            Optional<Versioned<DynamicConfig>> before, DynamicConfig after, boolean authenticated) {
        DynamicConfig former = before.map(Versioned::value).orElse(new DynamicConfig(Map.of()));
        Map<String, Object> compared = new LinkedHashMap<>(former.document());
        if (after.section(StandbyCluster.KEY).isEmpty()) {
            // Promoting a standby cluster removes its restore_command, which cannot make a node run a new program.
            compared.remove(StandbyCluster.KEY);
        }
        return (authenticated ? Optional.<String>empty() : changedPrivilegedKey(compared, after.document(), ""))
                .map(key -> Reply.text(
                        403,
                        ("%s allows running arbitrary programs as the PostgreSQL user, so changing it requires authentication:"
                                        + " set restapi.authentication on this node first. Nothing was changed")
                                .formatted(key)));
    }

    private static Optional<String> changedPrivilegedKey(Map<?, ?> before, Map<?, ?> after, String at) {
        Set<Object> keys = new LinkedHashSet<>(after.keySet());
        keys.addAll(before.keySet());
        return keys.stream()
                .filter(key -> !Objects.equals(before.get(key), after.get(key)))
                // An output plug-in without a path can only be a library that an administrator has installed.
                .filter(key ->
                        !(key.equals("plugin") && String.valueOf(after.get(key)).matches("[\\w-]+")))
                // The keys of the slots section are names that the user has chosen, such as "profile".
                .flatMap(key -> !SLOTS.matcher(at).matches()
                                && PRIVILEGED_KEYS.matcher(key.toString()).matches()
                        ? Stream.of(at + key)
                        : changedPrivilegedKey(map(before.get(key)), map(after.get(key)), at + key + ".").stream())
                .findFirst();
    }

    private static Map<?, ?> map(@Nullable Object value) {
        return value instanceof Map<?, ?> map ? map : Map.of();
    }

    private Optional<Versioned<DynamicConfig>> read() throws DcsException {
        ClusterView view = layout.parse(dcs.readAll(layout.base(), retryTimeout.get()), 0);
        return view.config();
    }

    private boolean write(DynamicConfig config, Expect expect) throws DcsException {
        return dcs.put(
                        layout.config(),
                        layout.renderObject(new LinkedHashMap<>(config.document())),
                        expect,
                        Optional.empty(),
                        retryTimeout.get())
                .written();
    }

    private static Reply dcsFailure(String what, DcsException e, int status) {
        LOG.warn("The dynamic configuration in the DCS could not be {}: {}", what, e.getMessage());
        return Reply.text(
                status,
                what.equals("read")
                        ? "the DCS did not answer and nothing was changed; try again"
                        : "the DCS did not confirm the change, but may have applied it; check the configuration before trying again");
    }

    private void logChange(DynamicConfig written) {
        LOG.info("The dynamic configuration was changed through the REST API");
        Optional<String> refusal = Settings.rejectionReason(written);
        refusal.ifPresent(reason ->
                LOG.warn("All nodes will keep their previous timers and postgresql section, because {}", reason));
        if (refusal.isEmpty()) {
            Settings.from(written, shortestTtl)
                    .warnings()
                    .forEach(warning -> LOG.warn("Problem in the new dynamic configuration: {}", warning));
        }
    }
}
