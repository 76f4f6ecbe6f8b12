package org.pgregent.core.rules;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.PostgresView.Probe;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.race.Candidate;
import org.pgregent.core.race.PromotionCheck;
import org.pgregent.core.stop.Phase;
import org.pgregent.core.stop.PlannedStop;
import org.pgregent.core.stop.Purpose;

/**
 * The rules for agent shutdown. After PostgreSQL has stopped, the leader key is released only if a member has all WAL
 * or, in asynchronous mode, is within maximum_lag_on_failover. Otherwise the key stays until its lease expires, so that
 * this node continues as primary if it returns in time.
 */
final class Shutdown {

    private static final Purpose PURPOSE = Purpose.AGENT_SHUTDOWN;

    /** The time for a standby to flush the WAL that it has received. */
    private static final Duration LAST_WAL_TIMEOUT = Duration.ofSeconds(1);

    private Shutdown() {}

    static Optional<Decision> requested(Situation s) {
        if (!s.node().shutdownRequested()) {
            return Optional.empty();
        }
        if (s.paused()) {
            return s.then(
                    new Action.Exit(0, "Leader key is not deleted and Postgresql is not stopped due paused state"),
                    "agent shutdown: the cluster is paused, so PostgreSQL and the leader key are left unchanged");
        }
        boolean stopping = s.node().isRunning(TaskKind.STOP);
        if (!stopping && (!s.postgres().isStopped() || s.busy())) {
            return SyncStandby.awaitRelease(s, s.memory()).or(() -> stop(s));
        }
        Optional<Decision> handover = s.iLead() ? handOver(s, stopping) : Optional.empty();
        if (handover.isPresent()) {
            return handover;
        }
        if (stopping) {
            return s.waitBecause("agent shutdown: PostgreSQL is stopping", Duration.ofMillis(500));
        }
        if (s.iLedBeforeTheOutage()) {
            return waitForDcs(s);
        }
        return s.iLead()
                ? s.releaseKey(
                        s.postgres().shutdownCheckpoint(),
                        "agent shutdown: PostgreSQL is stopped, releasing the leader key",
                        s.memory())
                : Drain.awaitResume(s)
                        .or(() -> s.then(
                                new Action.Exit(0, "PostgreSQL is stopped; the agent is exiting"),
                                "agent shutdown: PostgreSQL is stopped"));
    }

    /**
     * Turns a shutdown that the agent did not request into a fast shutdown. SIGTERM to the postmaster starts a smart
     * shutdown, which refuses new sessions for as long as any existing one lasts.
     */
    static Optional<Decision> finishExternalShutdown(Situation s) {
        return s.postgres().probe() == Probe.SHUTTING_DOWN
                        && s.memory().failure(TaskKind.STOP).isEmpty()
                ? s.start(
                        new Action.StopPostgres(false),
                        "PostgreSQL is shutting down although the agent did not request it:"
                                + " switching to a fast shutdown")
                : Optional.empty();
    }

    /** Waits briefly for the DCS, because releasing the leader key saves the next leader the wait for its expiry. */
    private static Optional<Decision> waitForDcs(Situation s) {
        String waiting = "agent shutdown: waiting for the DCS to become accessible, to release the leader key";
        if (s.isInPhase(Phase.STOP)) {
            return s.thenSoon(waiting, StopSteps.entering(s, PURPOSE, Phase.CONFIRM), StopSteps.SOON);
        }
        boolean withinTimeout = s.plannedStop()
                .map(h -> s.now().since(h.sinceNanos()).compareTo(Successor.CONFIRM_TIMEOUT) <= 0)
                .orElse(false);
        return withinTimeout && s.leaseHasTime()
                ? s.waitBecause(waiting, Duration.ofMillis(200))
                : s.then(
                        new Action.Exit(
                                0,
                                "Leader key is not deleted and will expire with its lease: the DCS is not accessible"),
                        "agent shutdown: the DCS is not accessible, so the leader key will expire with its lease");
    }

    private static Optional<Decision> stop(Situation s) {
        int failed = s.failures(TaskKind.STOP);
        if (failed >= PURPOSE.stopAttempts()) {
            // The agent gives up. The guard will kill a primary that is still running before the lease expires.
            return s.then(
                    new Action.Exit(0, "PostgreSQL shutdown failed, leader key not removed."),
                    "agent shutdown: exiting although PostgreSQL could not be stopped" + s.lastFailure(TaskKind.STOP));
        }
        if (failed == 0 && isWithoutStandbyYet(s)) {
            return s.waitBecause(
                    "agent shutdown: PostgreSQL has just started:"
                            + " waiting for a standby to connect, so that it can receive the last WAL",
                    Duration.ofMillis(100));
        }
        return StopSteps.advance(
                s,
                new StopSteps.Order(
                        PURPOSE,
                        "agent shutdown",
                        failed == 0,
                        s.memory(),
                        why -> Optional.empty(),
                        () -> stopNow(s, failed)),
                s.plannedStop().map(PlannedStop::phase));
    }

    private static Optional<Decision> stopNow(Situation s, int failed) {
        boolean written = s.postgres().control().map(Control::cleanlyShutDown).orElse(false);
        // A shutdown checkpoint that precedes the first stop belongs to a server that is starting again. A restart may
        // also get that far before it is canceled.
        Memory next = s.iLead() && s.postgres().isPrimary() && !s.node().isRunning(TaskKind.RESTART_PRIMARY)
                ? StopSteps.entering(s, PURPOSE, Phase.STOP).withoutFailure(TaskKind.START_PRIMARY)
                : written && failed == 0 ? s.abandoningStop() : s.memory();
        // The last stop attempt uses immediate mode if the shutdown checkpoint is written, as no WAL is then lost.
        return s.start(
                new Action.StopPostgres(failed == PURPOSE.stopAttempts() - 1 && written),
                "agent shutdown: stopping PostgreSQL" + s.lastFailure(TaskKind.STOP),
                next);
    }

    private static boolean isWithoutStandbyYet(Situation s) {
        List<NodeName> candidates = Successor.candidates(s, FailoverRequest.NONE);
        return s.iLead()
                && s.postgres().isPrimary()
                && s.leaseHasTime()
                && s.postgres()
                        .postmasterStart()
                        .map(at -> Duration.between(at, s.now().wall()).compareTo(Successor.RECONNECT_TIME) < 0)
                        .orElse(false)
                && anyRuns(s, candidates)
                && candidates.stream().noneMatch(name -> Successor.streams(s, name));
    }

    /** Releases the leader key once a member has all WAL. Returns empty on a standby or without a candidate. */
    private static Optional<Decision> handOver(Situation s, boolean stopping) {
        List<NodeName> candidates = Successor.candidates(s, FailoverRequest.NONE);
        // Without pg_control, assume that this leader was a primary, so that a successor must have all its WAL.
        boolean wasPrimary = s.postgres()
                .control()
                .map(Control::wasPrimary)
                .orElse(s.plannedStop().isPresent() || s.postgres().dataDir() == DataDir.INACCESSIBLE);
        boolean waiting = s.isInPhase(Phase.CONFIRM);
        boolean hasNobodyToWaitFor = candidates.isEmpty() && !waiting;
        if (!wasPrimary || hasNobodyToWaitFor) {
            return Optional.empty();
        }
        Optional<Control> control = Successor.cleanShutdown(s);
        if (control.isEmpty()) {
            return stopping
                    ? Optional.empty()
                    : Successor.afterStopTimeout(s)
                            .or(() ->
                                    exitKeepingLeaderKey(s, Optional.empty(), "PostgreSQL did not shut down cleanly"));
        }
        return StopSteps.confirm(
                s,
                PURPOSE,
                "agent shutdown",
                candidates,
                control.get(),
                StopSteps.confirmingSince(s),
                waited -> withoutSuccessor(s, candidates, control.get().checkpoint(), waited));
    }

    /** Stops waiting for a member to receive all WAL, once the wait has lasted long enough. */
    private static Optional<Decision> withoutSuccessor(
            Situation s, List<NodeName> candidates, Lsn end, Duration waited) {
        boolean stopping = s.node().isRunning(TaskKind.STOP);
        // In asynchronous mode, a member that lags slightly may take over now. Waiting for the lease to expire would
        // not give it the missing WAL.
        boolean answeredAfterStop = !stopping
                && s.node()
                        .peers()
                        .areFresh(
                                s.node()
                                        .task()
                                        .flatMap(TaskView::endedNanos)
                                        .orElse(StopSteps.confirmingSince(s).orElseThrow()),
                                s.now());
        Optional<NodeName> lagging = candidates.stream()
                .filter(name -> answeredAfterStop && !s.settings().sync().isOn() && anyRuns(s, List.of(name)))
                .map(name -> Successor.answer(s, name))
                .filter(answer -> PromotionCheck.wouldPass(s, answer, false)
                        && !PromotionCheck.lagsAfterRelease(s, Candidate.of(answer)))
                .map(PeerAnswer::name)
                .findFirst();

        if (lagging.isPresent() && waited.compareTo(LAST_WAL_TIMEOUT) > 0) {
            return s.releaseKey(
                    Optional.of(end),
                    "agent shutdown: %s is within maximum_lag_on_failover: releasing the leader key"
                            .formatted(lagging.get()),
                    s.memory());
        }
        return !stopping && (waited.compareTo(Successor.CONFIRM_TIMEOUT) > 0 || !anyRuns(s, candidates))
                ? exitKeepingLeaderKey(
                        s,
                        Optional.of(end),
                        "no member confirmed that it has received the shutdown checkpoint at " + end)
                : Optional.empty();
    }

    private static boolean anyRuns(Situation s, List<NodeName> candidates) {
        return candidates.stream()
                .flatMap(name -> s.cluster().member(name).stream())
                .anyMatch(MemberView::isRunning);
    }

    /** Publishes the last WAL position before exiting, so that the next leader's lag can be checked against it. */
    private static Optional<Decision> exitKeepingLeaderKey(Situation s, Optional<Lsn> last, String why) {
        boolean tried = s.plannedStop()
                .map(h -> s.now().since(h.sinceNanos()).compareTo(Successor.CONFIRM_TIMEOUT.multipliedBy(2)) > 0)
                .orElse(false);
        if (last.isPresent() && !last.equals(s.cluster().optime()) && !tried) {
            return s.then(
                    new Action.RecordPosition(last.get(), Successor.statusVersion(s)),
                    "agent shutdown: %s; publishing this node's last WAL position".formatted(why));
        }
        return s.then(
                new Action.Exit(0, "Leader key is not deleted and will expire with its lease: " + why),
                ("agent shutdown: %s: keeping the leader key until its lease expires,"
                                + " because only this node is known to have all WAL")
                        .formatted(why));
    }
}
