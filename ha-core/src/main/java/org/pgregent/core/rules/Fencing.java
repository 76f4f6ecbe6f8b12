package org.pgregent.core.rules;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.WriteRight;

/**
 * Stops a primary that has no right to write, and keeps the guard. These rules come before all that could make or keep a primary.
 */
final class Fencing {

    private Fencing() {}

    static Optional<Decision> leaseEnding(Situation s) {
        if (!s.node().mayBeWritable() || s.node().isRunning(TaskKind.STOP)) {
            return Optional.empty();
        }
        if (s.memory().fencing().mustStop()) {
            return s.start(
                    new Action.StopPostgres(true),
                    "PostgreSQL still runs after it lost its right to write: stopping it"
                            + s.lastFailure(TaskKind.STOP));
        }
        if (!s.mayNotWrite()) {
            return Optional.empty();
        }
        if (s.lease().lost() && storeWasWiped(s)) {
            // The store has lost all data. No other node can have been made leader by it before the guard's deadline,
            // so this primary may register again until then, as if its agent had just begun.
            return s.then(
                    new Action.Wait(),
                    "the store has lost all its data; registering this primary again",
                    s.memory().with(s.memory().leader().neverLed()));
        }
        if (s.lease().lost()) {
            return s.start(
                    new Action.StopPostgres(true),
                    "demoted self because failed to update leader lock in DCS",
                    s.memory().with(s.memory().fencing().stopping(false)));
        }
        String why = s.cluster().reachable()
                ? "demoted self because the lease is over"
                : "demoted self because DCS is not accessible and I was a leader";
        return s.start(
                new Action.StopPostgres(!beforeTheGuardActs(s)),
                why,
                s.memory().with(s.memory().fencing().stopping(!s.cluster().reachable())));
    }

    private static boolean storeWasWiped(Situation s) {
        return s.cluster().reachable()
                && s.cluster().isBlank()
                && s.postgres().isPrimary()
                && s.node().guard().isArmed()
                && !s.now()
                        .isAtOrAfter(s.node().guard().deadlineNanos().orElseThrow()
                                - s.times().stopMargin().toNanos());
    }

    /** A fast stop writes a checkpoint, which takes time: only if the guard does not kill PostgreSQL before. */
    private static boolean beforeTheGuardActs(Situation s) {
        WriteRight right = s.lease().writeRight().or(s.failsafe().right());
        return right.exists()
                && !s.now()
                        .isAtOrAfter(
                                right.untilNanos() - right.times().killMargin().toNanos());
    }

    static Optional<Decision> anotherLeads(Situation s) {
        if (!(s.anotherLeads() || s.namesakeLeads())
                || !s.node().mayBeWritable()
                || s.node().isRunning(TaskKind.STOP)) {
            return Optional.empty();
        }
        return s.start(
                new Action.StopPostgres(true),
                "demoting self because I do not have the lock and I was a leader"
                        + (s.namesakeLeads() ? ": another agent goes under the name " + s.me() : ""),
                s.memory().with(s.memory().fencing().stopping(false)));
    }

    /**
     * In pause a running primary goes on without the leader key, but no replica is promoted without it: another node may have
     * been named meanwhile, and PostgreSQL cannot be told to give up a promotion.
     */
    static Optional<Decision> becomingPrimaryInPause(Situation s) {
        boolean becoming = s.node().promotionAsked()
                || s.node()
                        .runningTask()
                        .map(task -> task.kind().makesWritable())
                        .orElse(false);
        if (!s.paused()
                || !becoming
                || !s.cluster().reachable()
                || s.cluster().systemId().isEmpty()
                || s.iLead()
                || s.postgres().isPrimary()
                || s.postgres().isStopped() && !s.busy()
                || s.node().isRunning(TaskKind.STOP)) {
            return Optional.empty();
        }
        return s.start(
                new Action.StopPostgres(true),
                "paused, and PostgreSQL was becoming primary without the leader key: stopping it",
                s.memory().with(s.memory().fencing().stopping(false)));
    }

    static Optional<Decision> foreignSystemId(Situation s) {
        if (!s.systemIdMismatch()) {
            return Optional.empty();
        }
        String ids = s.postgres().systemId().orElseThrow() + " != "
                + s.cluster().systemId().orElseThrow();
        if (s.paused()) {
            return s.iLead()
                    ? s.then(
                            new Action.ReleaseLeadership(Optional.empty()),
                            "released leader key voluntarily due to the system ID mismatch")
                    : s.waitBecause("system ID has changed while in paused mode: " + ids);
        }
        if (!s.postgres().isStopped()) {
            return s.node().isRunning(TaskKind.STOP)
                    ? Optional.empty()
                    : s.start(new Action.StopPostgres(false), "stopping: system ID mismatch: " + ids);
        }
        if (s.iLead()) {
            return s.then(
                    new Action.ReleaseLeadership(Optional.empty()),
                    "released leader key voluntarily due to the system ID mismatch");
        }
        return s.then(
                new Action.End(
                        1,
                        "system ID mismatch, node %s belongs to a different cluster: %s. Nothing was changed. Point data_dir at the"
                                        .formatted(s.me(), ids)
                                + " folder of this cluster, give this node an empty one, or use another scope."),
                "system ID mismatch, node " + s.me() + " belongs to a different cluster: " + ids);
    }

    /**
     * This version does not lead if the configuration asks for a mode it lacks, because it would lose data without a word.
     * Exception: a primary that led before the mode was set goes on without it, for nothing was promised in that mode yet.
     */
    static Optional<Decision> unsupportedMode(Situation s) {
        if (s.settings().unsupported().isEmpty()
                || !s.iLead()
                || s.memory().leader().ledBeforeTheMode()) {
            return Optional.empty();
        }
        String why = "%s in the dynamic configuration cannot be honoured by this version, so this node does not lead"
                .formatted(String.join(", ", s.settings().unsupported()));
        if (!s.postgres().isStopped() && s.node().mayBeWritable()) {
            return s.node().isRunning(TaskKind.STOP)
                    ? Optional.empty()
                    : s.start(stopHarderAfterFailure(s), "demoting self: " + why + s.lastFailure(TaskKind.STOP));
        }
        return s.busy() ? Optional.empty() : s.then(new Action.ReleaseLeadership(lastPosition(s)), why);
    }

    /**
     * If a fast stop failed, an immediate one follows: what held up the first one, such as archive_command, would hold up the
     * second.
     */
    static Action.StopPostgres stopHarderAfterFailure(Situation s) {
        return new Action.StopPostgres(s.memory().failure(TaskKind.STOP).isPresent());
    }

    static Optional<org.pgregent.core.model.Lsn> lastPosition(Situation s) {
        return s.postgres().control().filter(c -> c.state().equals("shut down")).map(c -> c.checkpoint());
    }

    static Optional<Decision> guardToDisarm(Situation s) {
        if (!s.node().guard().isArmed()) {
            return Optional.empty();
        }
        if (s.paused()) {
            return s.guardedInPause()
                    ? Optional.empty()
                    : s.then(new Action.DisarmGuard(), "paused: the guard is disarmed");
        }
        if (!s.hasData() && !s.memory().leader().everLed() && !deadlinePassed(s)) {
            // A former process of this agent armed the guard. Its data folder may be elsewhere, with a server that
            // still runs.
            return s.waitBecause(
                    "the data folder is not there, and the guard of a former process has a deadline: waiting for that",
                    Duration.ofSeconds(1));
        }
        boolean leads = s.leaseHasTime() && (s.iLead() || s.iLedBeforeTheOutage());
        if (leads || s.node().mayBeWritable() || s.node().isRunning(TaskKind.STOP)) {
            return Optional.empty();
        }
        return s.then(
                new Action.DisarmGuard(),
                "PostgreSQL takes no writes and this node does not lead: the guard is disarmed");
    }

    private static boolean deadlinePassed(Situation s) {
        return s.now().isAtOrAfter(s.node().guard().deadlineNanos().orElseThrow());
    }

    static Optional<Decision> guardLost(Situation s) {
        boolean leads =
                s.iLead() || s.iLedBeforeTheOutage() || s.failsafe().right().exists();
        if (leads && s.node().guard().watchdogFailed()) {
            return RequiredWatchdog.giveUpTheLead(s);
        }
        if (s.node().guard().alive() || !leads) {
            return Optional.empty();
        }
        if (s.node().isRunning(TaskKind.STOP)) {
            return unguardedForLong(s)
                    ? s.start(
                            new Action.StopPostgres(true),
                            "no guard can be started, and the stop is held up: stopping PostgreSQL at once")
                    : Optional.empty();
        }
        if (s.memory().fencing().guardTried().isEmpty()) {
            return s.then(
                    new Action.RestartGuard(s.iLead() || s.iLedBeforeTheOutage()),
                    "the guard is gone: starting another",
                    s.memory().with(s.memory().fencing().triedGuardAt(s.now().monotonicNanos())));
        }
        if (s.node().mayBeWritable()) {
            return s.start(
                    stopHarderAfterFailure(s),
                    "demoting self because the guard cannot be started" + s.lastFailure(TaskKind.STOP));
        }
        if (s.iLead()) {
            return s.then(
                    new Action.ReleaseLeadership(lastPosition(s)),
                    "not promoting self because the guard cannot be started",
                    s.lettingOthersRace());
        }
        return Optional.empty();
    }

    /** The command before_stop may take minutes. If the agent died in that time, no guard would stop this primary. */
    private static boolean unguardedForLong(Situation s) {
        Duration stopping = s.now().since(s.node().runningTask().orElseThrow().startedNanos());
        return s.memory().fencing().guardTried().isPresent()
                && s.postgres().isPrimary()
                && stopping.compareTo(s.settings().retryTimeout()) > 0;
    }

    /**
     * A new guard knows no deadline, or the one that its predecessor was told last. While the store is away no renewal tells it the present one,
     * and it would kill PostgreSQL too early.
     */
    static Optional<Decision> guardUnarmed(Situation s) {
        if (!s.node().guard().alive()
                || !s.node().guard().endsBefore(s.lease().writeRight())
                || !s.iLedBeforeTheOutage()
                || !s.leaseHasTime()
                || !s.node().mayBeWritable()) {
            return Optional.empty();
        }
        return s.then(
                new Action.ArmGuard(),
                "the guard does not know the last renewal of the lease: telling it the deadline");
    }

    /**
     * Each node has a guard before it may lead, so that a promotion need not wait for one. In pause too: the guard that a former
     * agent left keeps its deadline, and would kill any PostgreSQL that is started here, until this agent talks to it.
     */
    static Optional<Decision> noGuard(Situation s) {
        boolean triedNow = s.memory()
                .fencing()
                .guardTried()
                .map(t -> s.now().since(t).compareTo(s.settings().loopWait()) < 0)
                .orElse(false);
        if (s.node().guard().alive() || triedNow) {
            return Optional.empty();
        }
        return s.then(
                new Action.RestartGuard(false),
                "no guard answers: taking over the one of a former process, or starting one",
                s.memory().with(s.memory().fencing().triedGuardAt(s.now().monotonicNanos())));
    }
}
