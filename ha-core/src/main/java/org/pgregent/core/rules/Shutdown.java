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
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.PostgresView.Probe;
import org.pgregent.core.model.TaskKind;

/**
 * The agent is asked to end. PostgreSQL stops first. Then the leader key is released, but only if a member has the record of the
 * shutdown. Else the key stays until its lease ends: this node alone has all WAL, and goes on as primary if its agent is back in
 * time.
 */
final class Shutdown {

    /** After so many failed stops in a row, a minute each, the agent leaves PostgreSQL to the guard and the operator. */
    private static final int STOPS_MAX = 4;

    private static final Duration SOON = Duration.ofMillis(50);

    private Shutdown() {}

    static Optional<Decision> requested(Situation s) {
        if (!s.node().shutdownRequested()) {
            return Optional.empty();
        }
        if (s.paused()) {
            return s.then(
                    new Action.End(0, "Leader key is not deleted and Postgresql is not stopped due paused state"),
                    "ending; paused, so PostgreSQL and the leader key stay as they are");
        }
        boolean stopping = s.node().isRunning(TaskKind.STOP);
        if (!stopping && (!s.postgres().isStopped() || s.busy())) {
            return SyncStandby.awaitRelease(s, s.memory()).or(() -> stop(s));
        }
        Optional<Decision> handOver = s.iLead() ? handOver(s, stopping) : Optional.empty();
        if (handOver.isPresent()) {
            return handOver;
        }
        if (stopping) {
            return s.waitBecause("ending: PostgreSQL is stopping", Duration.ofMillis(500));
        }
        if (s.iLedBeforeTheOutage()) {
            return storeAway(s);
        }
        return s.iLead()
                ? s.then(
                        new Action.ReleaseLeadership(Fencing.lastPosition(s)),
                        "ending: PostgreSQL is stopped, releasing the leader key")
                : s.then(new Action.End(0, "PostgreSQL is stopped, this agent ends"), "ending: PostgreSQL is stopped");
    }

    /** A plain kill of the postmaster begins a smart shutdown, which refuses new sessions for as long as any old one lasts. */
    static Optional<Decision> begunElsewhere(Situation s) {
        return s.postgres().probe() == Probe.SHUTTING_DOWN
                        && s.memory().failure(TaskKind.STOP).isEmpty()
                ? s.start(
                        new Action.StopPostgres(false),
                        "PostgreSQL is shutting down without a request of the agent: finishing with a fast stop")
                : Optional.empty();
    }

    /** The store is often back in a moment. Then the next leader need not wait for the end of the lease. */
    private static Optional<Decision> storeAway(Situation s) {
        String waiting = "ending: waiting for the store, to hand over";
        if (s.isHandingOver(Phase.STOP)) {
            return s.thenSoon(waiting, confirming(s), SOON);
        }
        boolean patient = s.memory()
                .handover()
                .progress()
                .map(h -> s.now().since(h.sinceNanos()).compareTo(Successor.PATIENCE) <= 0)
                .orElse(false);
        return patient && s.leaseHasTime()
                ? s.waitBecause(waiting, Duration.ofMillis(200))
                : s.then(
                        new Action.End(
                                0, "Leader key is not deleted and runs out with its lease: the store does not answer"),
                        "ending: the store does not answer: leaving the leader key to its lease");
    }

    private static Memory confirming(Situation s) {
        return s.memory().with(s.memory().handover().at(Successor.phase(s, Phase.CONFIRM, Optional.empty())));
    }

    private static Optional<Decision> stop(Situation s) {
        int failed = s.memory().failure(TaskKind.STOP).map(f -> f.times()).orElse(0);
        if (failed >= STOPS_MAX) {
            return s.then(
                    new Action.End(0, "PostgreSQL shutdown failed, leader key not removed."),
                    "ending although PostgreSQL does not stop" + s.lastFailure(TaskKind.STOP));
        }
        if (failed == 0 && isWithoutStandbyYet(s)) {
            return s.waitBecause(
                    "ending: PostgreSQL has just started: waiting until a standby streams from it, which then gets its last WAL",
                    Duration.ofMillis(100));
        }
        Memory next = s.iLead() && s.isInLeadersRole()
                ? s.memory()
                        .withoutFailure(TaskKind.START_PRIMARY)
                        .with(s.memory().handover().at(Successor.phase(s, Phase.STOP, Optional.empty())))
                : s.memory();
        // After its last checkpoint PostgreSQL writes nothing more: it only waits for an archive or for a slow standby,
        // and may be killed.
        boolean written = s.postgres().control().map(Control::cleanlyShutDown).orElse(false);
        return s.start(
                new Action.StopPostgres(failed == STOPS_MAX - 1 && written),
                "ending: stopping PostgreSQL" + s.lastFailure(TaskKind.STOP),
                next);
    }

    private static boolean isWithoutStandbyYet(Situation s) {
        List<NodeName> candidates = Successor.candidates(s, FailoverRequest.NONE);
        return s.iLead()
                && s.isInLeadersRole()
                && s.leaseHasTime()
                && s.postgres()
                        .postmasterStart()
                        .map(at -> Duration.between(at, s.now().wall()).compareTo(Successor.RECEIVER_RETRIES) < 0)
                        .orElse(false)
                && anyRuns(s, candidates)
                && candidates.stream().noneMatch(name -> Successor.streams(s, name));
    }

    /** Empty if there is nothing to hand over, or no member to wait for. */
    private static Optional<Decision> handOver(Situation s, boolean stopping) {
        List<NodeName> candidates = Successor.candidates(s, FailoverRequest.NONE);
        // If the data folder cannot be read now, this leader may have been primary until a moment ago.
        boolean wrote = s.postgres()
                .control()
                .map(Control::wasPrimary)
                .orElse(s.memory().handover().progress().isPresent()
                        || s.postgres().dataDir() == DataDir.INACCESSIBLE);
        boolean waiting = s.isHandingOver(Phase.CONFIRM);
        if (!wrote || candidates.isEmpty() && !waiting) {
            return Optional.empty();
        }
        Optional<Control> end = Successor.end(s, s.memory().handover().progress());
        if (end.isEmpty()) {
            return stopping
                    ? Optional.empty()
                    : Successor.afterStopTimeout(s)
                            .or(() -> keepTheKey(s, Optional.empty(), "PostgreSQL did not end cleanly"));
        }
        Optional<HandoverMemory.Progress> confirming =
                s.memory().handover().progress().filter(h -> h.phase() == Phase.CONFIRM);
        if (confirming.isEmpty()) {
            return ask(s, candidates, confirming(s));
        }
        boolean answered = s.node().peers().countFor(confirming.get().sinceNanos(), s.now());
        Optional<NodeName> successor = answered ? Successor.whole(s, candidates, end.get()) : Optional.empty();
        if (successor.isPresent()) {
            return s.then(
                    new Action.HandOver(end.get().checkpoint(), Successor.statusVersion(s)),
                    "ending: %s has all up to the shutdown checkpoint at %s: releasing the leader key"
                            .formatted(successor.get(), end.get().checkpoint()));
        }
        Duration waited = s.now().since(confirming.get().sinceNanos());
        if (!stopping && (waited.compareTo(Successor.PATIENCE) > 0 || !anyRuns(s, candidates))) {
            return keepTheKey(
                    s,
                    end.map(Control::checkpoint),
                    "no member could show that it has the shutdown checkpoint at "
                            + end.get().checkpoint());
        }
        return ask(s, candidates, s.memory());
    }

    /** By their member keys. A PostgreSQL that does not run cannot have received the last record. */
    private static boolean anyRuns(Situation s, List<NodeName> candidates) {
        return candidates.stream()
                .flatMap(name -> s.cluster().member(name).stream())
                .anyMatch(MemberView::isRunning);
    }

    private static Optional<Decision> ask(Situation s, List<NodeName> candidates, Memory next) {
        String waiting = "ending: waiting until a member has the shutdown checkpoint";
        return candidates.isEmpty() || s.node().peers().pending() || Successor.wereJustAsked(s)
                ? s.thenSoon(waiting, next, SOON)
                : s.then(new Action.AskPeers(candidates), waiting, next);
    }

    /** The next leader's WAL is compared with this position if this node does not come back. */
    private static Optional<Decision> keepTheKey(Situation s, Optional<Lsn> last, String why) {
        boolean tried = s.memory()
                .handover()
                .progress()
                .map(h -> s.now().since(h.sinceNanos()).compareTo(Successor.PATIENCE.multipliedBy(2)) > 0)
                .orElse(false);
        if (last.isPresent() && !last.equals(s.cluster().optime()) && !tried) {
            return s.then(
                    new Action.RecordPosition(last.get(), Successor.statusVersion(s)),
                    "ending: %s; recording how far this node is".formatted(why));
        }
        return s.then(
                new Action.End(0, "Leader key is not deleted and runs out with its lease: " + why),
                "ending: %s: leaving the leader key to its lease, for only this node is known to have all WAL"
                        .formatted(why));
    }
}
