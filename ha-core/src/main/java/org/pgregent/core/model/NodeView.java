package org.pgregent.core.model;

import static java.util.Objects.requireNonNull;

import java.util.List;
import java.util.Optional;

/**
 * What this node is.
 *
 * @param task the long work under way, or how the last one ended
 * @param promotionAsked PostgreSQL was asked to promote and has neither done so nor been stopped since: it may at any moment,
 *     whatever became of the task that asked
 * @param claim the version of the initialize key that this agent created to make the cluster
 * @param bootstrap how this node would make a new cluster
 * @param shutdownRequested the agent was asked to end
 * @param orders what people ask of this node and have no answer to yet, oldest first
 * @param membership the cluster that this node belonged to before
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
        boolean promotionAsked,
        Optional<String> claim,
        boolean shutdownRequested,
        List<NodeOrder.Placed> orders,
        Membership membership,
        FailsafeView failsafe) {

    /** What the section {@code bootstrap} of its configuration asks for. */
    public enum Bootstrap {
        /** There is no such section: it makes none. */
        NONE,
        INITDB,
        /** A command of the user's, which may restore a backup. */
        COMMAND
    }

    public NodeView {
        requireNonNull(name, "name");
        requireNonNull(tags, "tags");
        requireNonNull(bootstrap, "bootstrap");
        requireNonNull(postgres, "postgres");
        requireNonNull(lease, "lease");
        requireNonNull(guard, "guard");
        requireNonNull(task, "task");
        requireNonNull(peers, "peers");
        requireNonNull(claim, "claim");
        requireNonNull(membership, "membership");
        orders = List.copyOf(orders);
    }

    /** A node that has neither sent nor accepted a request of failsafe mode. */
    public NodeView(
            NodeName name,
            Tags tags,
            Bootstrap bootstrap,
            PostgresView postgres,
            LeaseView lease,
            GuardView guard,
            Optional<TaskView> task,
            PeerAnswers peers,
            boolean promotionAsked,
            Optional<String> claim,
            boolean shutdownRequested,
            List<NodeOrder.Placed> orders,
            Membership membership) {
        this(
                name,
                tags,
                bootstrap,
                postgres,
                lease,
                guard,
                task,
                peers,
                promotionAsked,
                claim,
                shutdownRequested,
                orders,
                membership,
                FailsafeView.NONE);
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
                promotionAsked,
                claim,
                shutdownRequested,
                orders,
                membership,
                failsafe);
    }

    public Optional<TaskView> runningTask() {
        return task.filter(TaskView::isRunning);
    }

    public boolean isRunning(TaskKind kind) {
        return runningTask().map(t -> t.kind() == kind).orElse(false);
    }

    /** PostgreSQL takes writes, or may begin to any moment. */
    public boolean mayBeWritable() {
        if (runningTask().map(t -> t.kind().letsNobodyIn()).orElse(false) && !postgres.isPrimary()) {
            return false;
        }
        return postgres.mayBeWritable()
                || (promotionAsked && !postgres.isStopped())
                || runningTask().map(t -> t.kind().makesWritable()).orElse(false);
    }
}
