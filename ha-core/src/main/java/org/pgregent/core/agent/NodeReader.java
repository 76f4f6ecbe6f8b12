package org.pgregent.core.agent;

import java.time.Duration;
import java.util.Optional;
import java.util.function.Supplier;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Guard;
import org.pgregent.core.port.Postgres;

final class NodeReader {

    private final Supplier<LocalNode> local;
    private final Postgres postgres;
    private final Guard guard;
    private final LeaseKeeper lease;
    private final TaskRunner tasks;
    private final PeerKeeper peers;
    private final FailsafeKeeper failsafe;
    private final PostgresTasks postgresTasks;
    private final PendingRequests requests;
    private final MembershipRecord membershipRecord;

    NodeReader(
            Supplier<LocalNode> local,
            Postgres postgres,
            Guard guard,
            LeaseKeeper lease,
            TaskRunner tasks,
            PeerKeeper peers,
            FailsafeKeeper failsafe,
            PostgresTasks postgresTasks,
            PendingRequests requests,
            MembershipRecord membershipRecord) {
        this.local = local;
        this.postgres = postgres;
        this.guard = guard;
        this.lease = lease;
        this.tasks = tasks;
        this.peers = peers;
        this.failsafe = failsafe;
        this.postgresTasks = postgresTasks;
        this.requests = requests;
        this.membershipRecord = membershipRecord;
    }

    NodeView read(Duration timeout, Settings settings, Optional<String> claim, boolean shutdownRequested) {
        // Read the task state first, so that the PostgreSQL state includes the effects of a task seen as finished.
        var task = tasks.view();
        PostgresView pg = postgres.observe(timeout);
        LocalNode current = local.get();
        return new NodeView(
                current.name(),
                current.tags(),
                bootstrap(current),
                pg,
                lease.view(settings),
                guard.observe(),
                task,
                peers.view(),
                postgresTasks.promotionPending(pg),
                claim,
                shutdownRequested,
                requests.view(),
                membershipRecord.read(),
                failsafe.view(peers.view()));
    }

    private NodeView.Bootstrap bootstrap(LocalNode current) {
        if (current.bootstrapConfig().isEmpty()) {
            return NodeView.Bootstrap.NONE;
        }
        return postgres.initializesByCommand() ? NodeView.Bootstrap.COMMAND : NodeView.Bootstrap.INITDB;
    }
}
