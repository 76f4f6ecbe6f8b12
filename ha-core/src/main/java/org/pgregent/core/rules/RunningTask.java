package org.pgregent.core.rules;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.HandoverMemory.Phase;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;

/** A task is long work, such as a copy, that is done beside the loop. While one runs, the rules below this one wait. */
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
                    "lost leader before " + task.kind().words()
                            + ": stopping PostgreSQL, which cannot be told to stay as it is",
                    s.memory().with(s.memory().fencing().stopping(false)));
        }
        if (task.kind() == TaskKind.PRE_PROMOTE && s.cluster().reachable() && !s.iLead()) {
            return s.then(new Action.CancelTask(), "lost leader before promote");
        }
        if (task.kind() == TaskKind.CRASH_RECOVERY && s.anotherLeads()) {
            return s.then(
                    new Action.CancelTask(),
                    "another node leads: canceling crash recovery before it writes a checkpoint");
        }
        boolean awaitsStandby = task.kind() == TaskKind.START_REPLICA || task.kind() == TaskKind.RESTART_REPLICA;
        // Following takes the place of that task; the server goes on starting.
        Optional<Decision> follow =
                awaitsStandby && s.postgres().isStartingStandby() ? Following.wrongUpstream(s) : Optional.empty();
        if (follow.isPresent()) {
            return follow;
        }
        if (task.kind() == TaskKind.RESTART_REPLICA) {
            Optional<Decision> calledOff = restartCalledOff(s, task);
            if (calledOff.isPresent()) {
                return calledOff;
            }
        }
        boolean lateStart = task.kind() == TaskKind.START_PRIMARY
                && s.iLead()
                && s.memory()
                        .leader()
                        .brokenSince()
                        .map(since ->
                                s.now().since(since).compareTo(s.settings().primaryStartTimeout()) > 0)
                        .orElse(false);
        Optional<Decision> cancelled = lateStart
                ? Successor.ifOneCanLead(
                        s, () -> s.then(new Action.CancelTask(), "stopped PostgreSQL because of startup timeout"))
                : Optional.empty();
        if (cancelled.isPresent()) {
            return cancelled;
        }
        // A disk that hangs holds up such a task. The leader key must not stay here for that if PostgreSQL is gone.
        boolean hangs = s.iLead()
                && s.postgres().role().isEmpty()
                && task.kind().leavesItRunning()
                && s.now().since(task.startedNanos()).compareTo(s.settings().ttl()) > 0;
        // An operator who requests a failover does not want to wait for a checkpoint that hangs.
        boolean inTheWay = s.isHandingOver(Phase.CHECKPOINT)
                && Handover.isFailover(s)
                && s.now().since(task.startedNanos()).compareTo(s.settings().ttl()) > 0;
        return hangs || inTheWay ? Optional.empty() : s.waitBecause(task.kind().words() + " in progress", SOON);
    }

    /** The command before_stop may take minutes. In that time this node may become primary, or be needed in a race. */
    private static Optional<Decision> restartCalledOff(Situation s, TaskView restart) {
        if (s.postgres().isPrimary()) {
            return s.then(
                    new Action.CancelTask(),
                    "PostgreSQL has become primary meanwhile: not restarting it as a secondary");
        }
        boolean heldUp =
                s.now().since(restart.startedNanos()).compareTo(s.settings().loopWait()) > 0;
        return heldUp && s.postgres().isReplica() && s.nobodyLeads() && !s.paused()
                ? s.then(new Action.CancelTask(), "no node leads: the restart, which is held up, is called off")
                : Optional.empty();
    }
}
