package org.pgregent.core.agent;

import java.time.Duration;
import java.util.Optional;
import java.util.function.Supplier;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Deadman;
import org.pgregent.core.port.Postgres;

/** Looks at this node. */
final class NodeReader {

    private final Supplier<LocalNode> local;
    private final Postgres postgres;
    private final Deadman deadman;
    private final LeaseKeeper lease;
    private final TaskRunner tasks;
    private final PeerKeeper peers;
    private final FailsafeKeeper failsafe;
    private final PostgresWork work;
    private final OrderBoard orders;
    private final ClusterNote note;

    NodeReader(
            Supplier<LocalNode> local,
            Postgres postgres,
            Deadman deadman,
            LeaseKeeper lease,
            TaskRunner tasks,
            PeerKeeper peers,
            FailsafeKeeper failsafe,
            PostgresWork work,
            OrderBoard orders,
            ClusterNote note) {
        this.local = local;
        this.postgres = postgres;
        this.deadman = deadman;
        this.lease = lease;
        this.tasks = tasks;
        this.peers = peers;
        this.failsafe = failsafe;
        this.work = work;
        this.orders = orders;
        this.note = note;
    }

    NodeView read(Duration timeout, Settings settings, Optional<String> claim, boolean shutdownRequested) {
        // The task first: what it did before it ended is then in the look at PostgreSQL, never the other way round.
        var task = tasks.view();
        PostgresView pg = postgres.observe(timeout);
        LocalNode now = local.get();
        return new NodeView(
                now.name(),
                now.tags(),
                bootstrap(now),
                pg,
                lease.view(settings),
                deadman.observe(),
                task,
                peers.view(),
                work.promotionPending(pg),
                claim,
                shutdownRequested,
                orders.view(),
                note.read(),
                failsafe.view(peers.view()));
    }

    private NodeView.Bootstrap bootstrap(LocalNode now) {
        if (now.bootstrapConfig().isEmpty()) {
            return NodeView.Bootstrap.NONE;
        }
        return postgres.initializesByCommand() ? NodeView.Bootstrap.COMMAND : NodeView.Bootstrap.INITDB;
    }
}
