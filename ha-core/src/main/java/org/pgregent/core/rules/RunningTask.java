package org.pgregent.core.rules;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.stop.Phase;
import org.pgregent.core.stop.Purpose;

/** The rule that waits for or cancels a background task, such as a base backup. Waiting blocks all later rules. */
final class RunningTask {

    static final Duration SOON = Duration.ofSeconds(1);

    private RunningTask() {}

    static Optional<Decision> inProgress(Situation s) {
        if (!s.busy()) {
            return Optional.empty();
        }
        TaskView task = s.node().runningTask().orElseThrow();
        return cancellation(s, task)
                .or(() -> isOverdue(s, task)
                        ? Optional.empty()
                        : s.waitBecause(task.kind().description() + " in progress", SOON));
    }

    /** Returns the decision that ends or replaces a task whose result is no longer wanted. */
    private static Optional<Decision> cancellation(Situation s, TaskView task) {
        boolean lostKey = s.cluster().reachable() && !s.iLead();
        boolean leadsAsPrimary = s.iLead() && !s.inStandbyCluster();
        return switch (task.kind()) {
            case START_PRIMARY, RESTART_PRIMARY, PROMOTE ->
                lostKey && !s.paused()
                        ? s.start(
                                new Action.StopPostgres(true),
                                "lost leader before " + task.kind().description()
                                        + ": stopping PostgreSQL, because it might otherwise become primary",
                                s.memory().with(s.memory().fencing().stopping(false)))
                        : cancelLateStart(s, task);
            case PRE_PROMOTE ->
                lostKey ? s.then(new Action.CancelTask(), "lost leader before promote") : Optional.empty();
            // A restored backup has the cluster's system identifier, so it could be elected in place of the newer data.
            case INITDB ->
                cancelIf(
                        s,
                        s.cluster().systemId().isPresent(),
                        "another node has registered an existing cluster:"
                                + " canceling the bootstrap, to join that cluster instead");
            case CRASH_RECOVERY ->
                s.anotherLeads()
                        ? s.then(
                                new Action.CancelTask(),
                                "another node is the leader: canceling crash recovery before it writes a checkpoint")
                        : Optional.empty();
            case CLONE, REINITIALIZE ->
                cancelIf(
                        s,
                        leadsAsPrimary,
                        "the standby cluster is being promoted:"
                                + " canceling the clone, so that a member with data can take over");
            case FETCH_SLOTS ->
                cancelIf(
                        s,
                        s.nobodyLeads() || leadsAsPrimary,
                        "the primary is gone: canceling the copy of its logical slots");
            case START_REPLICA -> whileStandbyStarts(s);
            case RESTART_REPLICA -> whileStandbyStarts(s).or(() -> cancelRestartIfNeeded(s, task));
            default -> Optional.empty();
        };
    }

    private static Optional<Decision> cancelIf(Situation s, boolean unwanted, String why) {
        return unwanted ? s.thenSleep(new Action.CancelTask(), why, s.memory()) : Optional.empty();
    }

    /** A task that changes the upstream may replace the start task; that does not interrupt PostgreSQL's startup. */
    private static Optional<Decision> whileStandbyStarts(Situation s) {
        return s.postgres().isStartingStandby()
                ? Following.upstreamWhileStarting(s)
                        .or(() -> s.paused() ? Optional.empty() : RestartAsLeader.releaseIfStandbyStillStarting(s))
                : Optional.empty();
    }

    private static Optional<Decision> cancelLateStart(Situation s, TaskView task) {
        return task.kind() == TaskKind.START_PRIMARY
                        && s.iLead()
                        && !s.paused()
                        && RestartAsLeader.timeLeftToStart(s).isNegative()
                ? Successor.ifSuccessorExists(
                        s,
                        () -> s.then(
                                new Action.CancelTask(),
                                "stopped PostgreSQL because of startup timeout",
                                s.abandoningStop()))
                : Optional.empty();
    }

    /**
     * Whether a task has run for longer than ttl and must no longer block the later rules. This applies to a task that
     * hangs while the leader's PostgreSQL is down, so that the leader key can be released. It also applies to a
     * checkpoint that delays a requested failover.
     */
    private static boolean isOverdue(Situation s, TaskView task) {
        boolean hangs =
                s.iLead() && s.postgres().role().isEmpty() && task.kind().keepsPostgresRunning();
        return (hangs || (s.isInPhase(Phase.CHECKPOINT) && s.requestedPurpose() == Purpose.FAILOVER))
                && s.now().since(task.startedNanos()).compareTo(s.settings().ttl()) > 0;
    }

    /**
     * Cancels a standby restart if this node has become primary or is needed in an election. That can happen because
     * the before_stop script may run for minutes.
     */
    private static Optional<Decision> cancelRestartIfNeeded(Situation s, TaskView restart) {
        if (s.postgres().isPrimary()) {
            return s.then(new Action.CancelTask(), "PostgreSQL has become primary: canceling its restart as a standby");
        }
        boolean delayed =
                s.now().since(restart.startedNanos()).compareTo(s.settings().loopWait()) > 0;
        return delayed && s.postgres().isReplica() && s.nobodyLeads() && !s.paused()
                ? s.then(
                        new Action.CancelTask(),
                        "there is no leader: canceling the delayed restart,"
                                + " so that this standby can take part in the election")
                : Optional.empty();
    }
}
