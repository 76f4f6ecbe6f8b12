package org.pgregent.launcher.rest;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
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
import org.pgregent.core.model.Versioned;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Version;
import org.pgregent.launcher.rest.RestApi.Reply;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Changes the cluster's configuration in the store. Who may ask, and whether the body is an object at all, is seen to before.
 * Whatever the answer, no node takes over what it cannot use; it says so in its log, and this one says it at once.
 */
public final class ConfigApi {

    private static final Logger LOG = LoggerFactory.getLogger(ConfigApi.class);

    /**
     * Keys whose values name programs, libraries or files, or let an account log in to PostgreSQL as superuser, which may run
     * programs too. On a machine without {@code restapi.authentication} every account can send requests.
     */
    private static final Pattern POWER = Pattern.compile(
            ".*(command|library|libraries|library_path|provider|plugin|file|filename|directory|directories)"
                    + "|bin_dir|bin_name|callbacks|custom_conf|pre_promote|before_stop|create_replica_methods?"
                    + "|pg_hba.*|pg_ident.*",
            Pattern.CASE_INSENSITIVE);

    private final Dcs dcs;
    private final Supplier<Duration> retryTimeout;
    private final ClusterLayout layout;
    private final Duration shortestTtl;
    private final Runnable waker;

    /**
     * @param shortestTtl the least ttl this node accepts
     * @param waker ends the agent's sleep
     */
    public ConfigApi(
            Dcs dcs, Supplier<Duration> retryTimeout, ClusterLayout layout, Duration shortestTtl, Runnable waker) {
        this.dcs = dcs;
        this.retryTimeout = retryTimeout;
        this.layout = layout;
        this.shortestTtl = shortestTtl;
        this.waker = waker;
    }

    /**
     * Lays the change over the configuration as it was read; refused if it was changed meanwhile.
     *
     * @param login whether the caller had to show a password or a certificate
     */
    Reply patch(Map<String, Object> change, boolean login) {
        Optional<Versioned<DynamicConfig>> before;
        try {
            before = read().filter(config -> !config.value().document().isEmpty());
        } catch (DcsException e) {
            return noStore("read", e, 503);
        }
        if (before.isEmpty()) {
            return Reply.text(503, "the cluster has no configuration yet that could be changed");
        }
        DynamicConfig after = DynamicPatch.applied(before.get().value(), change);
        if (after.equals(before.get().value())) {
            return Reply.json(200, after.document());
        }
        Optional<Reply> refusal = refusal(before, after, login);
        if (refusal.isPresent()) {
            return refusal.get();
        }
        try {
            if (!write(after, Expect.at(new Version(before.get().version())))) {
                return Reply.text(409, "the configuration was changed meanwhile: look at it, and try again");
            }
        } catch (DcsException e) {
            return noStore("written", e, 503);
        }
        waker.run();
        tell(after);
        return Reply.json(200, after.document());
    }

    /** Puts the document in place of what is there, whatever that is; {@code login} as above. */
    Reply put(Map<String, Object> document, boolean login) {
        DynamicConfig after = new DynamicConfig(document);
        try {
            Optional<Versioned<DynamicConfig>> before = read();
            Optional<Reply> refusal = refusal(before, after, login);
            if (refusal.isPresent()) {
                return refusal.get();
            }
            boolean same = before.map(Versioned::value).equals(Optional.of(after));
            if (!same && write(after, Expect.anything())) {
                tell(after);
            }
        } catch (DcsException e) {
            return noStore("written", e, 502);
        }
        return Reply.json(200, document);
    }

    private static Optional<Reply> refusal(
            Optional<Versioned<DynamicConfig>> before, DynamicConfig after, boolean login) {
        DynamicConfig former = before.map(Versioned::value).orElse(new DynamicConfig(Map.of()));
        Optional<String> power = login ? Optional.empty() : givesPower(former.document(), after.document(), "");
        if (power.isPresent()) {
            return Optional.of(Reply.text(
                    403,
                    ("%s can make PostgreSQL's account run any program, so only a caller who logs in may change it:"
                                    + " set restapi.authentication on this node first. Nothing was changed")
                            .formatted(power.get())));
        }
        // With most of them no other node would take over from a lost leader.
        List<String> added = Settings.newlyAsked(former, after);
        return added.isEmpty()
                ? Optional.empty()
                : Optional.of(Reply.text(
                        422,
                        "%s: comes with a later version, and this one does not support it. Nothing was changed"
                                .formatted(String.join(", ", added))));
    }

    /** The path of a changed value of that kind. */
    private static Optional<String> givesPower(Map<?, ?> before, Map<?, ?> after, String at) {
        Set<Object> keys = new LinkedHashSet<>(after.keySet());
        keys.addAll(before.keySet());
        return keys.stream()
                .filter(key -> !Objects.equals(before.get(key), after.get(key)))
                .flatMap(key -> POWER.matcher(key.toString()).matches()
                        ? Stream.of(at + key)
                        : givesPower(map(before.get(key)), map(after.get(key)), at + key + ".").stream())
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

    private static Reply noStore(String what, DcsException e, int status) {
        LOG.warn("the cluster's configuration could not be {}: {}", what, e.getMessage());
        return Reply.text(
                status,
                what.equals("read")
                        ? "the store did not answer, nothing was changed: try again"
                        : "the store did not confirm the change, which may have been made: look before trying again");
    }

    private void tell(DynamicConfig written) {
        LOG.info("the cluster's configuration was changed by a request");
        Optional<String> refusal = Settings.refusal(written);
        refusal.ifPresent(
                reason -> LOG.warn("no node will take the cluster's new configuration over, because {}", reason));
        if (refusal.isEmpty()) {
            Settings.from(written, shortestTtl)
                    .warnings()
                    .forEach(warning -> LOG.warn("the cluster's new configuration: {}", warning));
        }
    }
}
