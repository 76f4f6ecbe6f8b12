package org.pgregent.core.agent;

import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.decide.Action;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Floors;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationKeyFormat;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.StatusView;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.model.WalEnd;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;

/**
 * Writes the DCS keys during a restore or an upgrade. A write fails if its key has changed since the HA cycle read it.
 */
record GenerationWriter(Dcs dcs, ClusterLayout layout) {
    boolean write(GenerationKey next, ActionExecutor.Context c) throws DcsException {
        return put(
                layout.generation(),
                c.cluster().generationKey(),
                next,
                layout.renderObject(GenerationKeyFormat.write(next)),
                c);
    }

    /**
     * Rewrites the cluster's keys to describe the restored or upgraded data. The new /status key marks the loss of
     * commits on all earlier timelines as accepted. That also overrides the {@link Floors} that the nodes have saved.
     */
    boolean reset(Action.ResetKeys reset, ActionExecutor.Context c) throws DcsException {
        ClusterView cluster = c.cluster();
        SystemId system = reset.generation().system();
        WalEnd start = reset.generation().start();
        Floors floors = new Floors(
                List.of(new Floors.Floor(
                        start.timeline(),
                        Lsn.ZERO,
                        start.position(),
                        reset.sync().isPresent())),
                start.timeline().number());
        byte[] status = layout.renderStatus(
                start.timeline(),
                Optional.of(new StatusView(Map.of()).with(floors, Optional.of(system), Optional.of(start.position()))));
        StatusView parsed = new StatusView(
                Json.object(new String(status, StandardCharsets.UTF_8)).orElseThrow());
        return put(layout.status(), cluster.status(), parsed, status, c)
                && resetSync(reset, c)
                && resetHistory(system, c)
                && put(layout.initialize(), cluster.initialize(), system.value(), layout.renderText(system.value()), c)
                && write(reset.next(), c);
    }

    private boolean resetSync(Action.ResetKeys reset, ActionExecutor.Context c) throws DcsException {
        if (reset.sync().isEmpty()) {
            return true;
        }
        return replace(
                layout.sync(),
                c.cluster().sync(),
                layout.renderObject(reset.sync().get().fields()),
                c);
    }

    /** Empties the /history key if the system identifier changes. */
    private boolean resetHistory(SystemId system, ActionExecutor.Context c) throws DcsException {
        ClusterView cluster = c.cluster();
        if (cluster.systemId().equals(Optional.of(system))) {
            return true;
        }
        return put(layout.history(), cluster.history(), List.of(), layout.renderHistory(List.of()), c);
    }

    /**
     * Writes a key unless it already has the value, so that a reset on a slow DCS makes progress in each HA cycle. The
     * /sync key is not written this way: it always needs a new version, which makes delayed older writes fail.
     */
    private <T> boolean put(String key, Optional<Versioned<T>> seen, T value, byte[] content, ActionExecutor.Context c)
            throws DcsException {
        return seen.map(Versioned::value).equals(Optional.of(value)) || replace(key, seen, content, c);
    }

    private <T> boolean replace(String key, Optional<Versioned<T>> seen, byte[] content, ActionExecutor.Context c)
            throws DcsException {
        return ActionExecutor.written(
                key,
                dcs.put(
                        key,
                        content,
                        ActionExecutor.atOrAbsent(seen.map(Versioned::version).filter(version -> !version.isEmpty())),
                        Optional.empty(),
                        c.budget().nextTimeout()));
    }
}
