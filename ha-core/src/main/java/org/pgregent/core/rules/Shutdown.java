package org.pgregent.core.rules;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.HandoverMemory;
import org.pgregent.core.decide.HandoverMemory.Phase;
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

/**
 * The rules for agent shutdown. After PostgreSQL has stopped, the leader key is released only if a member has all WAL or, in asynchronous mode, is within maximum_lag_on_failover.
 * Otherwise the key stays until its lease expires, so that this node continues as primary if it returns in time.
 */
final class Shutdown {

    /** After this many failed stops, one minute each, the agent exits, and the guard has to kill PostgreSQL. */
    private static final int STOPS_MAX = 4;

    private static final Duration SOON = Duration.ofMillis(50);

    /** A third of Kubernetes' default grace period. No synchronous standby is replaced during this wait. */
    private static final Duration CHECKPOINT_TIMEOUT = Duration.ofSeconds(10);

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
                        "PostgreSQL is shutting down although the agent did not request it: switching to a fast shutdown")
                : Optional.empty();
    }

    /** Waits briefly for the DCS, because releasing the leader key saves the next leader the wait for its expiry. */
    private static Optional<Decision> waitForDcs(Situation s) {
        String waiting = "agent shutdown: waiting for the DCS to become accessible, to release the leader key";
        if (s.isHandingOver(Phase.STOP)) {
            return s.thenSoon(waiting, confirming(s), SOON);
        }
        boolean withinTimeout = s.memory()
                .handover()
                .progress()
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

    private static Memory confirming(Situation s) {
        return s.memory().with(s.memory().handover().at(Successor.phase(s, Phase.CONFIRM, Optional.empty())));
    }

    private static Optional<Decision> stop(Situation s) {
        int failed = s.memory().failure(TaskKind.STOP).map(f -> f.times()).orElse(0);
        if (failed >= STOPS_MAX) {
            return s.then(
                    new Action.Exit(0, "PostgreSQL shutdown failed, leader key not removed."),
                    "agent shutdown: exiting although PostgreSQL could not be stopped" + s.lastFailure(TaskKind.STOP));
        }
        if (failed == 0 && isWithoutStandbyYet(s)) {
            return s.waitBecause(
                    "agent shutdown: PostgreSQL has just started: waiting for a standby to connect, so that it can receive the last WAL",
                    Duration.ofMillis(100));
        }
        Optional<Decision> draining = failed == 0
                ? Drain.awaitClients(s, "agent shutdown", s.memory(), why -> stopNow(s, failed)
                        .map(stop -> stop.withWarning("Stopping PostgreSQL although " + why)))
                : Optional.empty();
        return checkpointBeforeDrain(s).or(() -> draining).or(() -> stopNow(s, failed));
    }

    /** Shortens the shutdown checkpoint, which could otherwise take longer than clients are held. It may fail. */
    private static Optional<Decision> checkpointBeforeDrain(Situation s) {
        if (!Drain.isNeeded(s)
                || !s.postgres().isPrimary()
                || s.memory().drain().startedNanos().isPresent()
                || s.memory().failure(TaskKind.STOP).isPresent()) {
            return Optional.empty();
        }
        String why = "agent shutdown: running a checkpoint before stopping PostgreSQL";
        Optional<TaskView> checkpoint = s.node().task().filter(task -> task.kind() == TaskKind.CHECKPOINT);
        if (s.busy()) {
            return checkpoint
                    .filter(task -> s.now().since(task.startedNanos()).compareTo(CHECKPOINT_TIMEOUT) < 0)
                    .flatMap(task -> s.waitBecause(why, RunningTask.SOON));
        }
        boolean recent = checkpoint
                .flatMap(TaskView::endedNanos)
                .filter(at -> s.now().since(at).compareTo(s.settings().ttl().multipliedBy(2)) < 0)
                .isPresent();
        return recent ? Optional.empty() : s.start(new Action.Checkpoint(), why);
    }

    private static Optional<Decision> stopNow(Situation s, int failed) {
        boolean written = s.postgres().control().map(Control::cleanlyShutDown).orElse(false);
        // A shutdown checkpoint that precedes the first stop belongs to a server that is starting again. A restart may
        // also get that far before it is canceled.
        Memory next = s.iLead() && s.postgres().isPrimary() && !s.node().isRunning(TaskKind.RESTART_PRIMARY)
                ? s.memory()
                        .withoutFailure(TaskKind.START_PRIMARY)
                        .with(s.memory().handover().at(Successor.phase(s, Phase.STOP, Optional.empty())))
                : written && failed == 0 ? Handover.abandon(s) : s.memory();
        // The last stop attempt uses immediate mode if the shutdown checkpoint is written, as no WAL is then lost.
        return s.start(
                new Action.StopPostgres(failed == STOPS_MAX - 1 && written),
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
                .orElse(s.memory().handover().progress().isPresent()
                        || s.postgres().dataDir() == DataDir.INACCESSIBLE);
        boolean waiting = s.isHandingOver(Phase.CONFIRM);
        if (!wasPrimary || candidates.isEmpty() && !waiting) {
            return Optional.empty();
        }
        Optional<Control> control =
                Successor.cleanShutdown(s, s.memory().handover().progress());
        if (control.isEmpty()) {
            return stopping
                    ? Optional.empty()
                    : Successor.afterStopTimeout(s)
                            .or(() ->
                                    exitKeepingLeaderKey(s, Optional.empty(), "PostgreSQL did not shut down cleanly"));
        }
        Optional<HandoverMemory.Progress> confirming =
                s.memory().handover().progress().filter(h -> h.phase() == Phase.CONFIRM);
        if (confirming.isEmpty()) {
            return queryCandidates(s, candidates, confirming(s));
        }
        boolean answered = s.node().peers().areFresh(confirming.get().sinceNanos(), s.now());
        Optional<NodeName> successor =
                answered ? Successor.firstWithAllWal(s, candidates, control.get()) : Optional.empty();
        if (successor.isPresent()) {
            return s.releaseKeyAfter(
                    control.get(),
                    "agent shutdown: %s has received all WAL up to the shutdown checkpoint at %s: releasing the leader key"
                            .formatted(successor.get(), control.get().checkpoint()),
                    s.memory());
        }
        // Without synchronous mode, the next leader would lack the same WAL after the lease has expired.
        boolean answeredAfterStop = !stopping
                && s.node()
                        .peers()
                        .areFresh(
                                s.node()
                                        .task()
                                        .flatMap(TaskView::endedNanos)
                                        .orElse(confirming.get().sinceNanos()),
                                s.now());
        Optional<NodeName> lagging = candidates.stream()
                .filter(name -> answeredAfterStop && !s.settings().sync().isOn() && anyRuns(s, List.of(name)))
                .map(name -> Successor.answer(s, name))
                .filter(answer -> PromotionCheck.wouldPass(s, answer, false)
                        && !PromotionCheck.lagsAfterRelease(s, Candidate.of(answer)))
                .map(PeerAnswer::name)
                .findFirst();
        Duration waited = s.now().since(confirming.get().sinceNanos());
        if (lagging.isPresent() && waited.compareTo(LAST_WAL_TIMEOUT) > 0) {
            return s.releaseKey(
                    control.map(Control::checkpoint),
                    "agent shutdown: %s is within maximum_lag_on_failover: releasing the leader key"
                            .formatted(lagging.get()),
                    s.memory());
        }
        if (!stopping && (waited.compareTo(Successor.CONFIRM_TIMEOUT) > 0 || !anyRuns(s, candidates))) {
            return exitKeepingLeaderKey(
                    s,
                    control.map(Control::checkpoint),
                    "no member confirmed that it has received the shutdown checkpoint at "
                            + control.get().checkpoint());
        }
        return queryCandidates(s, candidates, s.memory());
    }

    private static boolean anyRuns(Situation s, List<NodeName> candidates) {
        return candidates.stream()
                .flatMap(name -> s.cluster().member(name).stream())
                .anyMatch(MemberView::isRunning);
    }

    private static Optional<Decision> queryCandidates(Situation s, List<NodeName> candidates, Memory next) {
        String waiting = "agent shutdown: waiting until a member has received the shutdown checkpoint";
        return candidates.isEmpty() || s.node().peers().pending() || Successor.wereJustQueried(s)
                ? s.thenSoon(waiting, next, SOON)
                : s.then(new Action.ProbeMembers(candidates), waiting, next);
    }

    /** Publishes the last WAL position before exiting, so that the next leader's lag can be checked against it. */
    private static Optional<Decision> exitKeepingLeaderKey(Situation s, Optional<Lsn> last, String why) {
        boolean tried = s.memory()
                .handover()
                .progress()
                .map(h -> s.now().since(h.sinceNanos()).compareTo(Successor.CONFIRM_TIMEOUT.multipliedBy(2)) > 0)
                .orElse(false);
        if (last.isPresent() && !last.equals(s.cluster().optime()) && !tried) {
            return s.then(
                    new Action.RecordPosition(last.get(), Successor.statusVersion(s)),
                    "agent shutdown: %s; publishing this node's last WAL position".formatted(why));
        }
        return s.then(
                new Action.Exit(0, "Leader key is not deleted and will expire with its lease: " + why),
                "agent shutdown: %s: keeping the leader key until its lease expires, because only this node is known to have all WAL"
                        .formatted(why));
    }
}
