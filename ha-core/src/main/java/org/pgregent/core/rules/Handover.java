package org.pgregent.core.rules;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.HandoverMemory;
import org.pgregent.core.decide.HandoverMemory.Phase;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.decide.TaskMemory;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Versioned;

/**
 * The leader's part of a switchover or failover by hand: a checkpoint, a fast stop, a wait until another member has the record of
 * that stop, and only then the key is released. Until then all of it can be taken back.
 */
final class Handover {

    private static final Duration SOON = Duration.ofMillis(50);

    /** The next leader takes the key within this time. This node then follows it at once, without a start in between. */
    private static final Duration SUCCESSOR = Duration.ofSeconds(2);

    /** Only this node is known to have all WAL, so it is not given up after one failed start. */
    private static final int STARTS_MAX = 3;

    private Handover() {}

    // --- before anything is done -----------------------------------------------------------------------------------

    static Optional<Decision> requested(Situation s) {
        Optional<Versioned<FailoverRequest>> asked = s.request();
        if (!s.isInLeadersRole() || asked.isEmpty()) {
            return Optional.empty();
        }
        FailoverRequest request = asked.get().value();
        if (request.scheduledAt().isPresent()) {
            return scheduled(s, request, asked.get().version());
        }
        Optional<String> refusal = refusal(s, request);
        if (refusal.isPresent()) {
            return clear(s, refusal.get());
        }
        List<NodeName> candidates = Successor.candidates(s, request);
        if (candidates.isEmpty()) {
            return clear(s, notPossible(request, "no member that may lead was found"));
        }
        if (s.isHandingOver(Phase.CHECKPOINT)
                && s.memory().failure(TaskKind.CHECKPOINT).isPresent()) {
            return clear(s, request.words() + ": the checkpoint failed" + s.lastFailure(TaskKind.CHECKPOINT));
        }
        if (!fresh(s) || !Successor.haveAnswered(s, candidates)) {
            return ask(s, request, candidates, s.memory());
        }
        int quorum = s.sync().map(SyncView::quorum).orElse(0);
        long fit = candidates.stream()
                .filter(name -> Successor.unfit(s, Successor.answer(s, name)).isEmpty())
                .count();
        if (request.candidate().isEmpty() && quorum > 0 && fit <= quorum) {
            return clear(s, notPossible(request, "Quorum requirement %d can not be reached".formatted(quorum)));
        }
        List<String> unfit = new ArrayList<>();
        for (NodeName candidate : candidates) {
            Optional<String> why = Successor.unfit(s, Successor.answer(s, candidate));
            if (why.isEmpty() && Successor.streams(s, candidate)) {
                return go(s, request);
            }
            if (why.isEmpty() && isYoung(s)) {
                return s.thenSoon(
                        "%s: waiting until %s streams from this primary".formatted(request.words(), candidate),
                        s.memory(),
                        Duration.ofMillis(200));
            }
            unfit.add(why.orElse("member %s does not stream from this primary".formatted(candidate)));
        }
        return clear(s, notPossible(request, String.join(", ", unfit)));
    }

    private static boolean isYoung(Situation s) {
        return s.memory()
                .handover()
                .request()
                .map(r -> s.now().since(r.sinceNanos()).compareTo(Successor.RECEIVER_RETRIES) < 0)
                .orElse(false);
    }

    /** Its time has come, or was missed; in pause it has to wait. */
    private static Optional<Decision> scheduled(Situation s, FailoverRequest request, String version) {
        String at = request.scheduledAt().orElseThrow();
        if (s.paused()) {
            return Optional.empty();
        }
        Optional<Instant> due = request.dueAt();
        if (due.isEmpty()) {
            return clear(s, "Found a switchover value whose time cannot be read, cleaning up: " + at);
        }
        return switch (Appointment.of(s, due.get())) {
            case AHEAD -> Optional.empty();
            case MISSED -> clear(s, "Found a stale switchover value, cleaning up: " + at);
            case NOW ->
                s.then(
                        new Action.RewriteFailover(request.withoutSchedule(), version),
                        "Manual scheduled switchover at " + at);
        };
    }

    static Optional<Decision> awaiting(Situation s) {
        Optional<FailoverRequest> request =
                s.request().map(Versioned::value).filter(r -> r.scheduledAt().isPresent());
        Optional<Instant> due = request.flatMap(FailoverRequest::dueAt);
        if (!s.iLead() || s.paused() || !s.isInLeadersRole() || due.isEmpty()) {
            return Optional.empty();
        }
        return Appointment.await(s, "switchover", request.get().scheduledAt().orElseThrow(), due.get());
    }

    private static Optional<String> refusal(Situation s, FailoverRequest request) {
        String words = request.words();
        if (s.memory().race().tookFor().equals(s.request().map(Versioned::version))) {
            return Optional.of("%s: ended, I am (%s), the leader".formatted(words, s.me()));
        }
        if (request.leader().isPresent() && !request.isFrom(s.me())) {
            return Optional.of("%s: leader name does not match: %s != %s"
                    .formatted(words, request.leader().get(), s.me()));
        }
        if (request.names(s.me())) {
            return Optional.of("%s: I am already the leader, no need to %s".formatted(words, request.verb()));
        }
        if (s.paused() && request.candidate().isEmpty()) {
            return Optional.of(words + ": is possible only to a specific candidate in a paused state");
        }
        return noMemberKeepsTheMode(s, request);
    }

    /** Agents of this version would refuse the key then, an agent of Patroni would take it. */
    private static Optional<String> noMemberKeepsTheMode(Situation s, FailoverRequest request) {
        List<String> modes = s.settings().unsupported();
        boolean anotherCould = s.cluster().members().stream()
                .filter(m -> !m.name().equals(s.me()) && !m.isOfThisProgram())
                .anyMatch(m -> request.candidate().isEmpty() || request.names(m.name()));
        return modes.isEmpty() || anotherCould
                ? Optional.empty()
                : Optional.of(
                        "%s: no member could lead with %s in the dynamic configuration, which comes with a later version"
                                .formatted(request.words(), String.join(", ", modes)));
    }

    private static String notPossible(FailoverRequest request, String why) {
        return "%s: no healthy members found, %s is not possible: %s".formatted(request.words(), request.verb(), why);
    }

    private static Optional<Decision> clear(Situation s, String why) {
        return s.then(
                new Action.ClearFailover(s.request().orElseThrow().version()),
                why,
                s.memory().with(s.memory().handover().calledOff()));
    }

    private static Optional<Decision> ask(Situation s, FailoverRequest request, List<NodeName> whom, Memory next) {
        if (s.node().peers().pending()) {
            return s.thenSoon(request.words() + ": waiting for the members' answers", next, SOON);
        }
        return s.then(new Action.AskPeers(whom), request.words() + ": asking how far they are: " + whom, next);
    }

    /** The first checkpoint is written while clients can still write. So the second one, of the shutdown, is short. */
    private static Optional<Decision> go(Situation s, FailoverRequest request) {
        if (!s.isHandingOver(Phase.CHECKPOINT)) {
            return s.start(
                    new Action.Checkpoint(),
                    request.words() + ": writing a checkpoint before stopping",
                    at(s, Phase.CHECKPOINT).withoutFailure(TaskKind.CHECKPOINT));
        }
        return s.start(
                new Action.StopPostgres(false),
                request.words() + ": demoting myself",
                // A start that failed before this hand-over says nothing about taking it back.
                at(s, Phase.STOP).withoutFailure(TaskKind.STOP, TaskKind.START_PRIMARY));
    }

    private static Memory at(Situation s, Phase phase) {
        return s.memory()
                .with(s.memory()
                        .handover()
                        .at(Successor.phase(s, phase, s.request().map(Versioned::version))));
    }

    // --- after the stop was asked for --------------------------------------------------------------------------------

    /**
     * When pg_control says "shut down", nothing more is written, although the postmaster may still send and archive WAL. So the
     * key can be released then.
     */
    static Optional<Decision> stopped(Situation s) {
        Optional<HandoverMemory.Progress> handover =
                s.memory().handover().progress().filter(h -> h.phase() == Phase.STOP || h.phase() == Phase.CONFIRM);
        if (handover.isEmpty() || !s.iLead() || s.node().shutdownRequested()) {
            return Optional.empty();
        }
        boolean stopping = s.node().isRunning(TaskKind.STOP);
        if (!stopping && !s.postgres().isStopped()) {
            return notStopping(s);
        }
        Optional<Control> end = Successor.end(s, handover);
        if (end.isEmpty()) {
            return stopping
                    ? Optional.empty()
                    : Successor.afterStopTimeout(s).or(() -> takeBack(s, "PostgreSQL did not end cleanly"));
        }
        Optional<FailoverRequest> request = s.order()
                .filter(r -> r.version().equals(handover.get().version()))
                .map(Versioned::value);
        if (request.isEmpty()) {
            return stopping ? Optional.empty() : takeBack(s, "the request was withdrawn");
        }
        if (s.paused() && request.get().candidate().isEmpty()) {
            return stopping
                    ? Optional.empty()
                    : takeBack(s, "paused meanwhile, and in pause only who is named may lead");
        }
        return confirm(s, handover.get(), request.get(), end.get());
    }

    private static Optional<Decision> confirm(
            Situation s, HandoverMemory.Progress handover, FailoverRequest request, Control end) {
        List<NodeName> candidates = Successor.candidates(s, request);
        Optional<NodeName> successor = fresh(s) ? Successor.whole(s, candidates, end) : Optional.empty();
        if (successor.isPresent()) {
            return s.then(
                    new Action.HandOver(end.checkpoint(), Successor.statusVersion(s)),
                    "%s: %s has all up to the shutdown checkpoint at %s: releasing the leader key"
                            .formatted(request.words(), successor.get(), end.checkpoint()),
                    s.memory().with(s.memory().handover().doneAt(s.now().monotonicNanos())));
        }
        if (handover.phase() == Phase.CONFIRM
                && s.now().since(handover.sinceNanos()).compareTo(Successor.PATIENCE) > 0) {
            return takeBack(
                    s,
                    "within %d s no member could show that it has the shutdown checkpoint at %s"
                            .formatted(Successor.PATIENCE.toSeconds(), end.checkpoint()));
        }
        Memory next = handover.phase() == Phase.STOP ? at(s, Phase.CONFIRM) : s.memory();
        return candidates.isEmpty() || Successor.wereJustAsked(s)
                ? s.thenSoon(request.words() + ": waiting until a member has the shutdown checkpoint", next, SOON)
                : ask(s, request, candidates, next);
    }

    /** The members answered after this request was seen, and at most 2 s ago. */
    private static boolean fresh(Situation s) {
        return s.memory()
                .handover()
                .request()
                .map(r -> s.node().peers().countFor(r.sinceNanos(), s.now()))
                .orElse(false);
    }

    private static Optional<Decision> notStopping(Situation s) {
        String why = "PostgreSQL did not stop" + s.lastFailure(TaskKind.STOP);
        if (s.postgres().isPrimary()) {
            return s.request().isPresent()
                    ? clear(s, s.request().get().value().words() + ": " + why)
                    : s.thenSoon(
                            "handing over: " + why + ", and the request is gone",
                            s.memory().with(s.memory().handover().calledOff()),
                            SOON);
        }
        // PostgreSQL cannot be told to give up a shutdown: it is ended at once and started again.
        return s.start(
                new Action.StopPostgres(true), "handing over: " + why + ": ending it at once", at(s, Phase.TAKE_BACK));
    }

    // --- back again ------------------------------------------------------------------------------------------------

    private static Optional<Decision> takeBack(Situation s, String why) {
        Memory next = at(s, Phase.TAKE_BACK);
        String because = "taking the hand-over back: " + why;
        return s.postgres().isStopped()
                ? takenBack(s, next, because)
                : s.start(new Action.StopPostgres(true), because, next);
    }

    /** The key was never released, so no other node can have become primary. */
    static Optional<Decision> takenBack(Situation s) {
        if (!s.isHandingOver(Phase.TAKE_BACK)
                || !s.iLead()
                || s.busy()
                || !s.postgres().isStopped()) {
            return Optional.empty();
        }
        return takenBack(s, s.memory(), "taking the hand-over back");
    }

    private static Optional<Decision> takenBack(Situation s, Memory next, String why) {
        String version = next.handover().progress().orElseThrow().version();
        boolean stillAsked = s.request().map(r -> r.version().equals(version)).orElse(false);
        if (stillAsked) {
            return s.then(new Action.ClearFailover(version), why, next);
        }
        int failed = s.memory()
                .failure(TaskKind.START_PRIMARY)
                .map(TaskMemory.Failure::times)
                .orElse(0);
        if (failed < STARTS_MAX && s.backingOff(TaskKind.START_PRIMARY)) {
            return s.thenSoon(
                    why + ": waiting before the next try" + s.lastFailure(TaskKind.START_PRIMARY), next, SOON);
        }
        if (failed >= STARTS_MAX) {
            return s.then(
                    new Action.Wait(),
                    why + ": PostgreSQL does not start" + s.lastFailure(TaskKind.START_PRIMARY),
                    next.with(next.handover().calledOff()));
        }
        if (!s.guardCovers()) {
            return s.thenSoon(why + ": waiting for the guard to have the deadline", next, SOON);
        }
        Optional<Decision> announcing = s.announceStart(next);
        return announcing.isPresent()
                ? announcing
                : s.start(new Action.StartPrimary(), why + ": starting as primary again", next);
    }

    // --- after the key is released -----------------------------------------------------------------------------------

    static Optional<Decision> handedOver(Situation s) {
        boolean justNow = s.memory()
                .handover()
                .doneNanos()
                .map(at -> s.now().since(at).compareTo(SUCCESSOR) < 0)
                .orElse(false);
        return justNow && s.nobodyLeads() && s.postgres().isStopped()
                ? s.waitBecause("handed over: waiting for the next leader", SOON)
                : Optional.empty();
    }
}
