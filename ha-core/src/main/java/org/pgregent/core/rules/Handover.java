package org.pgregent.core.rules;

import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.HandoverMemory;
import org.pgregent.core.decide.HandoverMemory.Phase;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.decide.TaskMemory;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.race.Candidate;
import org.pgregent.core.race.Eligibility;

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

    /** A shutdown checkpoint may take this many minutes. Crash recovery would take at least as long as the rest of it. */
    private static final int STOPS_MAX = 10;

    private Handover() {}

    // --- before anything is done -----------------------------------------------------------------------------------

    static Optional<Decision> requested(Situation s) {
        Optional<Versioned<FailoverRequest>> asked = s.request();
        boolean primary = s.isInLeadersRole()
                || s.postgres().rejectsAgent() && s.postgres().runsAsPrimary();
        if (!primary || asked.isEmpty()) {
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
        if (s.isHandingOver(Phase.CONNECT)
                && s.memory().failure(TaskKind.ASK_UPSTREAM).isPresent()) {
            return clear(
                    s,
                    notPossible(
                            request,
                            "no standby could follow the candidate; check its postgresql.connect_address and pg_hba.conf"
                                    + s.lastFailure(TaskKind.ASK_UPSTREAM)));
        }
        // The shutdown checkpoint would fail too, and a switchover must not lose WAL.
        if (request.isSwitchover()
                && s.isHandingOver(Phase.CHECKPOINT)
                && s.memory().failure(TaskKind.CHECKPOINT).isPresent()) {
            return clear(s, request.words() + ": the checkpoint failed" + s.lastFailure(TaskKind.CHECKPOINT));
        }
        if (!fresh(s) || !Successor.haveAnswered(s, candidates)) {
            return ask(s, request, candidates, s.memory());
        }
        int quorum =
                request.candidate().isEmpty() ? s.sync().map(SyncView::quorum).orElse(0) : 0;
        List<NodeName> fit = candidates.stream()
                .filter(name -> Successor.unfit(s, Successor.answer(s, name)).isEmpty())
                .toList();
        Optional<NodeName> ready =
                fit.stream().filter(name -> Successor.streams(s, name)).findFirst();
        if (ready.isPresent() && fit.size() > quorum) {
            return go(s, request, ready.get());
        }
        String why = quorum > 0 && fit.size() <= quorum
                ? "Quorum requirement %d can not be reached".formatted(quorum)
                : candidates.stream()
                        .map(name -> Successor.unfit(s, Successor.answer(s, name))
                                .orElse("member %s does not stream from this primary".formatted(name)))
                        .collect(Collectors.joining(", "));
        boolean mayCatchUp = candidates.stream()
                        .filter(name -> Eligibility.unavailable(Candidate.of(Successor.answer(s, name)))
                                .isEmpty())
                        .count()
                > quorum;
        if (!mayCatchUp || !isYoung(s)) {
            return clear(s, notPossible(request, why));
        }
        return Successor.wereJustAsked(s)
                ? s.thenSoon(request.words() + ": waiting, because " + why, s.memory(), SOON)
                : ask(s, request, candidates, s.memory());
    }

    /** Candidates get some seconds to connect and to catch up, and again after the checkpoint, whose burst of WAL makes them lag. */
    private static boolean isYoung(Situation s) {
        Optional<Long> checkpointed = s.node()
                .task()
                .filter(task -> s.isHandingOver(Phase.CHECKPOINT) && task.kind() == TaskKind.CHECKPOINT)
                .flatMap(TaskView::endedNanos);
        return checkpointed
                .or(() -> s.memory().handover().request().map(HandoverMemory.SeenRequest::sinceNanos))
                .filter(since -> s.now().since(since).compareTo(Successor.RECEIVER_RETRIES) < 0)
                .isPresent();
    }

    /** An operator has requested a failover, which may lose WAL, and not a switchover. */
    static boolean isFailover(Situation s) {
        return s.order().filter(order -> !order.value().isSwitchover()).isPresent();
    }

    /** {@link FailoverWithoutPrimary} takes over from a hand-over that cannot end cleanly. */
    private static Memory calledOff(Situation s) {
        return s.memory().with(s.memory().handover().calledOff());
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

    static Optional<String> refusal(Situation s, FailoverRequest request) {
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

    static String notPossible(FailoverRequest request, String why) {
        return "%s: no healthy members found, %s is not possible: %s".formatted(request.words(), request.verb(), why);
    }

    static Optional<Decision> clear(Situation s, String why) {
        return s.then(
                new Action.ClearFailover(s.request().orElseThrow().version()),
                why,
                s.memory().with(s.memory().handover().calledOff()));
    }

    static Optional<Decision> ask(Situation s, FailoverRequest request, List<NodeName> whom, Memory next) {
        if (s.node().peers().pending()) {
            return s.thenSoon(request.words() + ": waiting for the members' answers", next, SOON);
        }
        return s.then(new Action.AskPeers(whom), request.words() + ": asking how far they are: " + whom, next);
    }

    /** The first checkpoint is written while clients can still write. So the second one, of the shutdown, is short. */
    private static Optional<Decision> go(Situation s, FailoverRequest request, NodeName candidate) {
        Optional<Upstream> address = s.cluster().member(candidate).flatMap(MemberView::asUpstream);
        if (request.isSwitchover()
                && address.isPresent()
                && s.memory().handover().progress().isEmpty()) {
            return s.start(
                    new Action.AskUpstream(address.get()),
                    "%s: checking that standbys can connect to %s".formatted(request.words(), candidate),
                    at(s, Phase.CONNECT).withoutFailure(TaskKind.ASK_UPSTREAM));
        }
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
        if (end.isEmpty()
                && !stopping
                && isFailover(s)
                && !s.paused()
                && s.order().orElseThrow().version().equals(handover.get().version())) {
            return s.then(new Action.Wait(), "manual failover: PostgreSQL did not end cleanly", calledOff(s));
        }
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
        boolean checkpointing = s.postgres()
                        .control()
                        .filter(c -> c.state().equals("shutting down"))
                        .isPresent()
                && s.memory()
                        .failure(TaskKind.STOP)
                        .filter(failure -> failure.times() < STOPS_MAX)
                        .isPresent();
        if (checkpointing && !isFailover(s)) {
            return s.start(new Action.StopPostgres(false), "handing over: waiting for the shutdown checkpoint");
        }
        // PostgreSQL cannot be told to give up a shutdown. A switchover starts it again, and a failover goes on.
        return s.start(
                new Action.StopPostgres(true),
                "handing over: " + why + ": ending it at once",
                isFailover(s) && !s.paused() ? calledOff(s) : at(s, Phase.TAKE_BACK));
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
