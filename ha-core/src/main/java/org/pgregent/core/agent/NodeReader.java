package org.pgregent.core.agent;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import org.pgregent.core.model.ClientsView;
import org.pgregent.core.model.GenerationView;
import org.pgregent.core.model.MaintenanceMarks;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Clients;
import org.pgregent.core.port.Generations;
import org.pgregent.core.port.Guard;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.PostgresException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

final class NodeReader {

    private static final Logger LOG = LoggerFactory.getLogger(NodeReader.class);

    /** Several HA cycles must fit into the time for which the members' responses are valid, or a switchover stalls. */
    private static final Duration SESSIONS_TIMEOUT = PeerAnswers.MAX_AGE.dividedBy(4);

    private final Supplier<LocalNode> local;
    private final Postgres postgres;
    private final Clients clients;
    private final Generations generations;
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
            Clients clients,
            Generations generations,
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
        this.clients = clients;
        this.generations = generations;
        this.guard = guard;
        this.lease = lease;
        this.tasks = tasks;
        this.peers = peers;
        this.failsafe = failsafe;
        this.postgresTasks = postgresTasks;
        this.requests = requests;
        this.membershipRecord = membershipRecord;
    }

    NodeView read(
            Duration timeout,
            Settings settings,
            MaintenanceMarks marks,
            Optional<String> claim,
            boolean shutdownRequested,
            boolean withSessions) {
        // Read the task state first, so that the PostgreSQL state includes the effects of a task seen as finished.
        var task = tasks.view();
        GenerationView generation = generations.observe();
        PostgresView pg = postgres.observe(timeout);
        Optional<List<ClientsView.Session>> sessions =
                withSessions && pg.isPrimary() ? sessions(timeout) : Optional.empty();
        LocalNode current = local.get();
        return new NodeView(
                current.name(),
                marks.appliedTo(current.name(), current.tags()),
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
                failsafe.view(peers.view()),
                new ClientsView(clients.drainTimeout(), clients.poolers(), sessions, clients.isProxied()),
                generation);
    }

    private Optional<List<ClientsView.Session>> sessions(Duration timeout) {
        try {
            return Optional.of(clients.sessions(timeout.compareTo(SESSIONS_TIMEOUT) < 0 ? timeout : SESSIONS_TIMEOUT));
        } catch (PostgresException e) {
            LOG.warn("Cannot find out whether clients have drained: {}", e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return Optional.empty();
    }

    private NodeView.Bootstrap bootstrap(LocalNode current) {
        if (current.bootstrapConfig().isEmpty()) {
            return NodeView.Bootstrap.NONE;
        }
        return postgres.initializesByCommand() ? NodeView.Bootstrap.COMMAND : NodeView.Bootstrap.INITDB;
    }
}
