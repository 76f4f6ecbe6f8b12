package org.pgregent.core.model;

import java.util.List;
import java.util.Optional;

/**
 * The observed state of this node.
 *
 * @param task the running background task, or the outcome of the last one
 * @param promotionRequested PostgreSQL was signalled to promote and has neither done so nor been stopped since. It may
 *     become primary at any moment, even if the promote task failed or was cancelled
 * @param claim the version of the /initialize key that this agent created to bootstrap the cluster
 * @param requests the unanswered operator requests to this node, oldest first
 */
public record NodeView(
        NodeName name,
        Tags tags,
        Bootstrap bootstrap,
        PostgresView postgres,
        LeaseView lease,
        GuardView guard,
        Optional<TaskView> task,
        PeerAnswers peers,
        boolean promotionRequested,
        Optional<String> claim,
        boolean shutdownRequested,
        List<NodeRequest.Submitted> requests,
        Membership membership,
        FailsafeView failsafe,
        ClientsView clients,
        GenerationView generation) {

    public enum Bootstrap {
        /** The configuration has no bootstrap section, so this node never creates a cluster. */
        NONE,
        INITDB,
        /** A custom bootstrap command, which may restore a backup. */
        COMMAND
    }

    public NodeView {
        requests = List.copyOf(requests);
    }

    public NodeView with(Tags otherTags, PostgresView otherPostgres) {
        return new NodeView(
                name,
                otherTags,
                bootstrap,
                otherPostgres,
                lease,
                guard,
                task,
                peers,
                promotionRequested,
                claim,
                shutdownRequested,
                requests,
                membership,
                failsafe,
                clients,
                generation);
    }

    public Optional<TaskView> runningTask() {
        return task.filter(TaskView::isRunning);
    }

    public boolean isRunning(TaskKind kind) {
        return runningTask().map(t -> t.kind() == kind).orElse(false);
    }

    /** Whether PostgreSQL is being promoted or started as a primary. */
    public boolean isBecomingPrimary() {
        boolean promotionPending = promotionRequested && !postgres.isStopped();
        return !postgres.isPrimary()
                && (promotionPending
                        || runningTask()
                                .filter(task -> task.kind().makesWritable())
                                .isPresent());
    }

    /** Whether PostgreSQL accepts writes or may start to accept them at any moment. */
    public boolean mayBeWritable() {
        if (runningTask().map(t -> t.kind().acceptsNoClients()).orElse(false) && !postgres.isPrimary()) {
            return false;
        }
        return postgres.mayBeWritable()
                || (promotionRequested && !postgres.isStopped())
                || runningTask().map(t -> t.kind().makesWritable()).orElse(false);
    }
}
