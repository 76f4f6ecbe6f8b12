package org.pgregent.core.rules;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.HandoverMemory.Phase;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;

/** The rule that waits for or cancels a background task, such as a base backup. Waiting blocks all later rules. */
final class RunningTask {

    static final Duration SOON = Duration.ofSeconds(1);

    private RunningTask() {}

    static Optional<Decision> inProgress(Situation s) {
        if (!s.busy()) {
            return Optional.empty();
        }
        TaskView task = s.node().runningTask().orElseThrow();
        if (task.kind().makesWritable() && s.cluster().reachable() && !s.iLead() && !s.paused()) {
            return s.start(
                    new Action.StopPostgres(true),
                    "lost leader before " + task.kind().description()
                            + ": stopping PostgreSQL, because it might otherwise become primary",
                    s.memory().with(s.memory().fencing().stopping(false)));
        }
        if (task.kind() == TaskKind.PRE_PROMOTE && s.cluster().reachable() && !s.iLead()) {
            return s.then(new Action.CancelTask(), "lost leader before promote");
        }
        // A restored backup has the cluster's system identifier, so it could be elected in place of the newer data.
        if (task.kind() == TaskKind.INITDB && s.cluster().systemId().isPresent()) {
            return s.thenSleep(
                    new Action.CancelTask(),
                    "another node has registered an existing cluster: canceling the bootstrap, to join that cluster instead",
                    s.memory());
        }
        if (task.kind() == TaskKind.CRASH_RECOVERY && s.anotherLeads()) {
            return s.then(
                    new Action.CancelTask(),
                    "another node is the leader: canceling crash recovery before it writes a checkpoint");
        }
        if ((task.kind() == TaskKind.CLONE || task.kind() == TaskKind.REINITIALIZE)
                && s.iLead()
                && !s.inStandbyCluster()) {
            return s.thenSleep(
                    new Action.CancelTask(),
                    "the standby cluster is being promoted: canceling the clone, so that a member with data can take over",
                    s.memory());
        }
        if (task.kind() == TaskKind.FETCH_SLOTS && (s.nobodyLeads() || s.iLead() && !s.inStandbyCluster())) {
            return s.thenSleep(
                    new Action.CancelTask(),
                    "the primary is gone: canceling the copy of its logical slots",
                    s.memory());
        }
        boolean awaitsStandby = (task.kind() == TaskKind.START_REPLICA || task.kind() == TaskKind.RESTART_REPLICA)
                && s.postgres().isStartingStandby();
        // A task that changes the upstream may replace the start task; that does not interrupt PostgreSQL's startup.
        Optional<Decision> follow = awaitsStandby
                ? Following.upstreamWhileStarting(s)
                        .or(() -> s.paused() ? Optional.empty() : RestartAsLeader.releaseIfStandbyStillStarting(s))
                : Optional.empty();
        if (follow.isPresent()) {
            return follow;
        }
        if (task.kind() == TaskKind.RESTART_REPLICA) {
            Optional<Decision> restartCancelled = cancelRestartIfNeeded(s, task);
            if (restartCancelled.isPresent()) {
                return restartCancelled;
            }
        }
        boolean lateStart = task.kind() == TaskKind.START_PRIMARY
                && s.iLead()
                && !s.paused()
                && RestartAsLeader.timeLeftToStart(s).isNegative();
        Optional<Decision> cancelled = lateStart
                ? Successor.ifSuccessorExists(
                        s,
                        () -> s.then(
                                new Action.CancelTask(),
                                "stopped PostgreSQL because of startup timeout",
                                Handover.abandon(s)))
                : Optional.empty();
        if (cancelled.isPresent()) {
            return cancelled;
        }
        // Stop waiting for a task that hangs while PostgreSQL is down, so that the leader key can be released.
        boolean hangs = s.iLead()
                && s.postgres().role().isEmpty()
                && task.kind().keepsPostgresRunning()
                && s.now().since(task.startedNanos()).compareTo(s.settings().ttl()) > 0;
        // If a failover was requested, wait at most one ttl for the checkpoint that precedes the shutdown.
        boolean delaysFailover = s.isHandingOver(Phase.CHECKPOINT)
                && Handover.isFailover(s)
                && s.now().since(task.startedNanos()).compareTo(s.settings().ttl()) > 0;
        return hangs || delaysFailover
                ? Optional.empty()
                : s.waitBecause(task.kind().description() + " in progress", SOON);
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
                        "there is no leader: canceling the delayed restart, so that this standby can take part in the election")
                : Optional.empty();
    }
}
