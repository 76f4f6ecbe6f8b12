package org.pgregent.core.rules;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.generation.GenerationPlanner;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.WriteRight;

/** The rules that stop a primary that may no longer accept writes, and that manage the guard. */
final class Fencing {

    private Fencing() {}

    static Optional<Decision> stopOnLeaseExpiry(Situation s) {
        if (!s.node().mayBeWritable() || s.node().isRunning(TaskKind.STOP)) {
            return Optional.empty();
        }
        if (s.memory().fencing().mustStop()) {
            return s.start(
                    new Action.StopPostgres(true),
                    "PostgreSQL is still running although this node may no longer be primary: stopping it"
                            + s.lastFailure(TaskKind.STOP));
        }
        if (!s.mayNotWrite()) {
            return Optional.empty();
        }
        if (s.lease().lost() && dcsWasWiped(s)) {
            // The DCS has lost all data. The other nodes wait one ttl before they elect a leader, so until the guard's
            // deadline this primary may keep running and take the leader key again, as after an agent start.
            return s.then(
                    new Action.Wait(),
                    "the DCS has lost all its data; registering this primary again",
                    s.memory().with(s.memory().leader().neverLed()));
        }
        if (s.lease().lost()) {
            return s.start(
                    new Action.StopPostgres(true),
                    "demoted self because failed to update leader lock in DCS",
                    s.memory().with(s.memory().fencing().stopping(false)));
        }
        String why = s.cluster().reachable()
                ? "demoted self because the lease of the leader key has expired"
                : "demoted self because DCS is not accessible and I was a leader";
        return s.start(
                new Action.StopPostgres(!hasTimeForFastShutdown(s)),
                why,
                s.memory().with(s.memory().fencing().stopping(!s.cluster().reachable())));
    }

    /**
     * Cuts the primary's shutdown short if the lease has been renewed meanwhile, so that the primary can start again.
     * After the shutdown checkpoint, the postmaster only waits for its standbys, and one of them may have been lost in
     * the same outage.
     */
    static Optional<Decision> leaseIsBack(Situation s) {
        if (!s.memory().fencing().mustStop() || !s.node().isRunning(TaskKind.STOP) || !s.iLead() || !s.leaseHasTime()) {
            return Optional.empty();
        }
        return s.postgres()
                .shutdownCheckpoint()
                .filter(any -> !s.node().shutdownRequested())
                .flatMap(checkpoint -> s.start(
                        new Action.StopPostgres(true),
                        "the lease was renewed during the shutdown:"
                                + " not waiting for the standbys, to start again at once",
                        s.memory().with(s.memory().fencing().reprieved())));
    }

    private static boolean dcsWasWiped(Situation s) {
        return s.cluster().reachable()
                && s.cluster().hasNoKeysOfALeader()
                && !s.systemIdMismatch()
                && s.postgres().isPrimary()
                && !s.node().guard().writeRight(s.times()).isOverAt(s.now().monotonicNanos());
    }

    /** Returns whether time is left for a fast shutdown and its checkpoint before the guard kills PostgreSQL. */
    private static boolean hasTimeForFastShutdown(Situation s) {
        WriteRight right = s.lease().writeRight().or(s.failsafe().right());
        return right.exists()
                && !s.now()
                        .isAtOrAfter(
                                right.untilNanos() - right.times().killMargin().toNanos());
    }

    static Optional<Decision> anotherLeads(Situation s) {
        if (!(s.anotherLeads() || s.duplicateNameLeads())
                || !s.node().mayBeWritable()
                || s.node().isRunning(TaskKind.STOP)) {
            return Optional.empty();
        }
        return s.start(
                new Action.StopPostgres(true),
                (s.inStandbyCluster()
                                ? "cannot be a real primary in a standby cluster"
                                : "demoting self because I do not have the lock and I was a leader")
                        + (s.duplicateNameLeads()
                                ? ": the leader is another agent that also uses the name " + s.me()
                                : ""),
                s.memory().with(s.memory().fencing().stopping(false)));
    }

    /**
     * In maintenance mode a running primary may continue without the leader key, but a promotion may not, because
     * another candidate may have been named since. PostgreSQL cannot cancel a promotion, so it is stopped.
     */
    static Optional<Decision> becomingPrimaryInPause(Situation s) {
        boolean becoming = s.node().promotionRequested()
                || s.node()
                        .runningTask()
                        .map(task -> task.kind().makesWritable())
                        .orElse(false);
        boolean stoppedAndIdle = s.postgres().isStopped() && !s.busy();
        if (!s.paused()
                || !becoming
                || !s.cluster().reachable()
                || s.cluster().systemId().isEmpty()
                || s.iLead()
                || s.postgres().isPrimary()
                || stoppedAndIdle
                || s.node().isRunning(TaskKind.STOP)) {
            return Optional.empty();
        }
        return s.start(
                new Action.StopPostgres(true),
                "PostgreSQL was becoming primary without the leader key while the cluster is paused: stopping it",
                s.memory().with(s.memory().fencing().stopping(false)));
    }

    static Optional<Decision> foreignSystemId(Situation s) {
        if (!s.systemIdMismatch() || new GenerationPlanner(s).ownsDataDirectory()) {
            return Optional.empty();
        }
        String ids = s.postgres().systemId().orElseThrow() + " != "
                + s.cluster().systemId().orElseThrow();
        if (s.paused()) {
            return s.iLead()
                    ? s.releaseKey("released leader key voluntarily due to the system ID mismatch")
                    : s.waitBecause("system ID has changed while in paused mode: " + ids);
        }
        if (s.node().isRunning(TaskKind.STOP)) {
            return Optional.empty();
        }
        if (!s.postgres().isStopped() || s.node().mayBeWritable()) {
            return s.start(new Action.StopPostgres(false), "stopping: system ID mismatch: " + ids);
        }
        if (s.iLead()) {
            return s.releaseKey("released leader key voluntarily due to the system ID mismatch");
        }
        return s.then(
                new Action.Exit(
                        1,
                        ("system ID mismatch, node %s belongs to a different cluster:"
                                                + " %s. Nothing was changed. Point data_dir at the")
                                        .formatted(s.me(), ids)
                                + " data directory of this cluster or at an empty directory, or use another scope."),
                "system ID mismatch, node " + s.me() + " belongs to a different cluster: " + ids);
    }

    /** Returns a fast shutdown, or an immediate one if the last stop failed, say on a hanging archive_command. */
    static Action.StopPostgres stopHarderAfterFailure(Situation s) {
        return new Action.StopPostgres(s.memory().failure(TaskKind.STOP).isPresent());
    }

    static Optional<Decision> disarmGuard(Situation s) {
        if (!s.node().guard().isArmed()) {
            return Optional.empty();
        }
        if (s.paused()) {
            return s.guardedInPause()
                    ? Optional.empty()
                    : s.then(new Action.DisarmGuard(), "the cluster is paused: disarming the guard");
        }
        if (!s.hasData() && !s.memory().leader().everLed() && !deadlinePassed(s)) {
            // Keep the guard armed: the previous agent's primary may still run in a moved data directory.
            return s.waitBecause(
                    "there is no data directory, but an earlier agent process armed the guard:"
                            + " waiting for the guard's deadline to pass",
                    Duration.ofSeconds(1));
        }
        boolean leads = s.needsGuard() && s.leaseHasTime() && (s.iLead() || s.iLedBeforeTheOutage());
        if (leads || s.node().mayBeWritable() || s.node().isRunning(TaskKind.STOP)) {
            return Optional.empty();
        }
        return s.then(
                new Action.DisarmGuard(),
                (s.inStandbyCluster() ? "this is a standby cluster" : "this node is not the leader")
                        + " and PostgreSQL does not accept writes: disarming the guard");
    }

    private static boolean deadlinePassed(Situation s) {
        return s.now().isAtOrAfter(s.node().guard().deadlineNanos().orElseThrow());
    }

    static Optional<Decision> guardLost(Situation s) {
        boolean leads = s.needsGuard()
                && (s.iLead() || s.iLedBeforeTheOutage() || s.failsafe().right().exists());
        if (LeaderKey.isExiting(s)) {
            // Nothing is left to guard, and the shutdown rule releases the key only if a member has all WAL.
            return Optional.empty();
        }
        if (leads && s.node().guard().watchdogFailed()) {
            return RequiredWatchdog.stepDown(s);
        }
        if (s.node().guard().alive() || !leads) {
            return Optional.empty();
        }
        if (s.node().isRunning(TaskKind.STOP)) {
            return unguardedForLong(s)
                    ? s.start(
                            new Action.StopPostgres(true),
                            "the guard cannot be started, and the shutdown exceeds retry_timeout:"
                                    + " stopping PostgreSQL in immediate mode")
                    : Optional.empty();
        }
        if (s.memory().fencing().guardTried().isEmpty()) {
            return s.then(
                    new Action.RestartGuard(s.iLead() || s.iLedBeforeTheOutage()),
                    "the guard process is not running: starting a new one",
                    s.memory().with(s.memory().fencing().triedGuardAt(s.now().monotonicNanos())));
        }
        if (s.node().mayBeWritable()) {
            return s.start(
                    stopHarderAfterFailure(s),
                    "demoting self because the guard cannot be started" + s.lastFailure(TaskKind.STOP));
        }
        if (s.iLead()) {
            return s.releaseKey(
                    s.postgres().shutdownCheckpoint(),
                    "not promoting self because the guard cannot be started",
                    s.lettingOthersRace());
        }
        return Optional.empty();
    }

    /** Whether the primary, now without a guard, has been stopping for over retry_timeout, say in before_stop. */
    private static boolean unguardedForLong(Situation s) {
        Duration stopping = s.now().since(s.node().runningTask().orElseThrow().startedNanos());
        return s.memory().fencing().guardTried().isPresent()
                && s.postgres().isPrimary()
                && stopping.compareTo(s.settings().retryTimeout()) > 0;
    }

    /** Sends the lease deadline to a guard that missed it, for example because it restarted in a DCS outage. */
    static Optional<Decision> rearmGuard(Situation s) {
        if (!s.node().guard().alive()
                || !s.node().guard().endsBefore(s.lease().writeRight())
                || !s.iLedBeforeTheOutage()
                || !s.leaseHasTime()
                || !s.node().mayBeWritable()) {
            return Optional.empty();
        }
        return s.then(
                new Action.ArmGuard(), "the guard has missed the last lease renewal: sending it the current deadline");
    }

    /**
     * Starts a guard on every node, so that a promotion does not have to wait for one. This also applies in maintenance
     * mode: a guard left by an earlier agent keeps its deadline, and would kill any PostgreSQL started here until this
     * agent connects to it.
     */
    static Optional<Decision> ensureGuard(Situation s) {
        boolean justTried =
                s.isRecent(s.memory().fencing().guardTried(), s.settings().loopWait());
        if (s.node().guard().alive() || justTried) {
            return Optional.empty();
        }
        return s.then(
                new Action.RestartGuard(false),
                "no guard process answers: attaching to the guard of an earlier agent process, or starting a new one",
                s.memory().with(s.memory().fencing().triedGuardAt(s.now().monotonicNanos())));
    }
}
