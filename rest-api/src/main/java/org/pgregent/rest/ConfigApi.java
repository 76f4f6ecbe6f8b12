package org.pgregent.rest;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import org.pgregent.config.HarmlessSettings;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.CrossSite;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.DynamicPatch;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.Versioned;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.WriteResult;
import org.pgregent.operations.dispatch.Audit;
import org.pgregent.rest.RestApi.Reply;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Handles PATCH and PUT /config. An invalid configuration is still written; the nodes log and ignore it. */
public final class ConfigApi {

    private static final Logger LOG = LoggerFactory.getLogger(ConfigApi.class);

    private final Dcs dcs;
    private final Supplier<Duration> retryTimeout;
    private final ClusterLayout layout;
    private final Duration shortestTtl;
    private final Runnable waker;
    private final Audit audit;

    public ConfigApi(
            Dcs dcs,
            Supplier<Duration> retryTimeout,
            ClusterLayout layout,
            Duration shortestTtl,
            Runnable waker,
            Audit audit) {
        this.dcs = dcs;
        this.retryTimeout = retryTimeout;
        this.layout = layout;
        this.shortestTtl = shortestTtl;
        this.waker = waker;
        this.audit = audit;
    }

    /** Merges the change into the dynamic configuration. */
    Reply patch(Map<String, Object> change, boolean authenticated, String caller) {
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
        Optional<Reply> refusal = refusal(before, after, change, authenticated);
        if (refusal.isPresent()) {
            return refusal.get();
        }
        try {
            if (!write(before, after, caller, Expect.at(new Version(before.get().version())))) {
                return Reply.text(409, "the configuration was modified concurrently; review it and try again");
            }
        } catch (DcsException e) {
            return dcsFailure("written", e, 503);
        }
        waker.run();
        logChange(after);
        return Reply.json(200, after.document());
    }

    /** Replaces the whole configuration. */
    Reply put(Map<String, Object> document, boolean authenticated, String caller) {
        DynamicConfig after = new DynamicConfig(document);
        try {
            Optional<Versioned<DynamicConfig>> before = read();
            Optional<Reply> refusal = refusal(before, after, Map.of(), authenticated);
            if (refusal.isPresent()) {
                return refusal.get();
            }
            boolean same = before.map(Versioned::value).equals(Optional.of(after));
            // The next step of a restart of the agents could make the refusal necessary.
            Expect expect = before.filter(
                            config -> AgentRestart.in(config.value()).isPresent())
                    .<Expect>map(config -> Expect.at(new Version(config.version())))
                    .orElse(Expect.anything());
            if (!same) {
                if (!write(before, after, caller, expect)) {
                    return Reply.text(409, "the configuration was modified concurrently; review it and try again");
                }
                logChange(after);
            }
        } catch (DcsException e) {
            return dcsFailure("written", e, 502);
        }
        return Reply.json(200, document);
    }

    private static Optional<Reply> refusal(
            Optional<Versioned<DynamicConfig>> before,
            DynamicConfig after,
            Map<String, Object> patch,
            boolean authenticated) {
        Map<String, Object> former =
                before.map(config -> config.value().document()).orElse(Map.of());
        Optional<String> objection = AgentRestart.objection(new DynamicConfig(former), after, patch);
        if (objection.isPresent()) {
            return Optional.of(Reply.text(412, objection.get()));
        }
        Optional<CrossSite> unsupported = CrossSite.introducedBy(new DynamicConfig(former), after);
        if (unsupported.isPresent()) {
            return Optional.of(Reply.text(400, unsupported.get().problemAndRemedy() + " Nothing was changed"));
        }
        // Without authentication, every local account can send the request, so only harmless settings may change.
        return HarmlessSettings.privilegedChanges(former, after.document()).stream()
                .filter(path -> !authenticated)
                .findFirst()
                .map(path -> Reply.text(
                        403,
                        ("%s is not known to be harmless, and might let a local"
                                        + " user run programs as the PostgreSQL user, so changing it"
                                        + " requires authentication: set restapi.authentication"
                                        + " on this node first. Nothing was changed")
                                .formatted(String.join(".", path))));
    }

    private Optional<Versioned<DynamicConfig>> read() throws DcsException {
        ClusterView view = layout.parse(dcs.readAll(layout.base(), retryTimeout.get()), 0);
        return view.config();
    }

    private boolean write(Optional<Versioned<DynamicConfig>> before, DynamicConfig after, String caller, Expect expect)
            throws DcsException {
        WriteResult result = dcs.put(
                layout.config(), layout.renderObject(after.document()), expect, Optional.empty(), retryTimeout.get());
        if (result instanceof WriteResult.Written written) {
            audit.configChange(
                    before.map(Versioned::value).orElse(new DynamicConfig(Map.of())),
                    new Versioned<>(after, written.version().token()),
                    Optional.of(caller));
        }
        return result.written();
    }

    private static Reply dcsFailure(String what, DcsException e, int status) {
        LOG.warn("The dynamic configuration in the DCS could not be {}: {}", what, e.getMessage());
        return Reply.text(
                status,
                what.equals("read")
                        ? "the DCS did not answer and nothing was changed; try again"
                        : "the DCS did not confirm the change, but may have applied it;"
                                + " check the configuration before trying again");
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
