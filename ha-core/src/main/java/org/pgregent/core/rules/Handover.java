package org.pgregent.core.rules;

import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.HandoverMemory;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.decide.Situation;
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
import org.pgregent.core.stop.Interruption;
import org.pgregent.core.stop.Interruption.Response;
import org.pgregent.core.stop.Phase;
import org.pgregent.core.stop.PlannedStop;
import org.pgregent.core.stop.Purpose;

/**
 * The leader's part of a switchover or manual failover: it checks the request and the candidates, and then orders a
 * {@link PlannedStop}. Until the leader key is released, that can be rolled back.
 */
final class Handover {

    /** How long the old leader waits for a new leader, so that PostgreSQL can start with the new upstream. */
    private static final Duration NEW_LEADER_TIMEOUT = Duration.ofSeconds(2);

    /** One WAL segment, which a standby replays in well under a second. */
    private static final long REPLAY_BACKLOG_MAX = 16 << 20;

    private Handover() {}

    static Optional<Decision> requested(Situation s) {
        Optional<Versioned<FailoverRequest>> pending = s.request();
        boolean primaryRejectsAgent =
                s.postgres().rejectsAgent() && s.postgres().runsAsPrimary();
        boolean primary = s.isInLeadersRole() || primaryRejectsAgent;
        if (!primary || pending.isEmpty()) {
            return Optional.empty();
        }
        FailoverRequest request = pending.get().value();
        if (request.scheduledAt().isPresent()) {
            return scheduled(s, request, pending.get().version());
        }
        Optional<String> refusal = refusal(s, request);
        if (refusal.isPresent()) {
            return deleteRequest(s, refusal.get());
        }
        List<NodeName> candidates = Successor.candidates(s, request);
        if (candidates.isEmpty()) {
            return deleteRequest(s, notPossible(request, "no member is eligible to become the leader"));
        }
        if (FailoverWithoutPrimary.isForced(s)) {
            return Optional.empty();
        }
        if (s.isInPhase(Phase.CONNECT)
                && s.memory().failure(TaskKind.PROBE_UPSTREAM).isPresent()) {
            return deleteRequest(
                    s,
                    notPossible(
                            request,
                            "no standby could follow the candidate;"
                                    + " check its postgresql.connect_address and pg_hba.conf"
                                    + s.lastFailure(TaskKind.PROBE_UPSTREAM)));
        }
        if (s.requestedPurpose().checkpoint() == Purpose.Checkpoint.REQUIRED
                && s.isInPhase(Phase.CHECKPOINT)
                && s.memory().failure(TaskKind.CHECKPOINT).isPresent()) {
            return deleteRequest(
                    s, request.description() + ": the checkpoint failed" + s.lastFailure(TaskKind.CHECKPOINT));
        }
        if (!hasRecentResponses(s) || !Successor.haveAnswered(s, candidates)) {
            return queryMembers(s, request, candidates);
        }
        int quorum =
                request.candidate().isEmpty() ? s.sync().map(SyncView::quorum).orElse(0) : 0;
        List<NodeName> eligible = candidates.stream()
                .filter(name ->
                        Successor.checkCandidate(s, Successor.answer(s, name)).isEmpty())
                .toList();
        Optional<NodeName> ready =
                eligible.stream().filter(name -> Successor.streams(s, name)).findFirst();
        if (ready.isPresent() && eligible.size() > quorum) {
            return s.inStandbyCluster()
                    ? StandbyLeader.handOver(s, request, ready.get())
                    : preferReadyCandidate(s, request, eligible).or(() -> runNextStep(s, request, ready.get()));
        }
        String why = quorum > 0 && eligible.size() <= quorum
                ? "Quorum requirement %d can not be reached".formatted(quorum)
                : candidates.stream()
                        .map(name -> Successor.checkCandidate(s, Successor.answer(s, name))
                                .orElse("member %s does not stream from this primary".formatted(name)))
                        .collect(Collectors.joining(", "));
        boolean mayCatchUp = candidates.stream()
                        .filter(name -> Eligibility.checkAvailability(Candidate.of(Successor.answer(s, name)))
                                .isEmpty())
                        .count()
                > quorum;
        if (!mayCatchUp || !isInGracePeriod(s)) {
            return deleteRequest(s, notPossible(request, why));
        }
        return Successor.wereJustQueried(s)
                ? s.thenSoon(request.description() + ": waiting, because " + why, s.memory(), StopSteps.SOON)
                : queryMembers(s, request, candidates);
    }

    /** The election compares only the received WAL, of which all standbys have the same after a clean shutdown. */
    private static Optional<Decision> preferReadyCandidate(
            Situation s, FailoverRequest request, List<NodeName> eligible) {
        return prefer(
                        s,
                        request,
                        eligible,
                        member -> s.logicalSlots()
                                .withThoseOf(s.postgres())
                                .notReadyOn(member)
                                .isEmpty(),
                        "its logical slots are ready")
                .or(() -> prefer(
                        s,
                        request,
                        eligible,
                        member -> member.replayBacklog() <= REPLAY_BACKLOG_MAX,
                        "another standby would have to replay WAL first"));
    }

    /** Names a candidate that is ready, if the request names none and another candidate is not ready. */
    private static Optional<Decision> prefer(
            Situation s, FailoverRequest request, List<NodeName> eligible, Predicate<MemberView> isReady, String why) {
        List<MemberView> ready = eligible.stream()
                .flatMap(name -> s.cluster().member(name).stream())
                .filter(isReady)
                .toList();
        if (request.candidate().isPresent()
                || ready.size() == eligible.size()
                || s.plannedStop().isPresent()) {
            return Optional.empty();
        }
        return ready.stream()
                .filter(member -> Successor.streams(s, member.name()))
                .max(Comparator.comparing(member -> member.tags().failoverPriority()))
                .flatMap(member -> s.then(
                        new Action.RewriteFailover(
                                request.to(member.name()),
                                s.request().orElseThrow().version()),
                        "%s: choosing %s, because %s".formatted(request.description(), member.name(), why)));
    }

    /** Whether to keep waiting for a candidate. The switchover request starts the timer; the CHECKPOINT resets it. */
    private static boolean isInGracePeriod(Situation s) {
        Optional<Long> checkpointed = s.node()
                .task()
                .filter(task -> s.isInPhase(Phase.CHECKPOINT) && task.kind() == TaskKind.CHECKPOINT)
                .flatMap(TaskView::endedNanos);
        return s.isRecent(
                checkpointed.or(() -> s.memory().handover().request().map(HandoverMemory.SeenRequest::sinceNanos)),
                Successor.RECONNECT_TIME);
    }

    private static Optional<Decision> scheduled(Situation s, FailoverRequest request, String version) {
        String at = request.scheduledAt().orElseThrow();
        if (s.paused()) {
            return Optional.empty();
        }
        Optional<Instant> due = request.dueAt();
        if (due.isEmpty()) {
            return deleteRequest(s, "Found a scheduled switchover with an invalid time, cleaning up: " + at);
        }
        return switch (ScheduleStatus.of(s, due.get())) {
            case AHEAD -> Optional.empty();
            case MISSED -> deleteRequest(s, "Found a stale switchover value, cleaning up: " + at);
            case NOW ->
                s.then(
                        new Action.RewriteFailover(request.withoutSchedule(), version),
                        "Manual scheduled switchover at " + at);
        };
    }

    static Optional<Decision> awaitScheduled(Situation s) {
        Optional<FailoverRequest> request =
                s.request().map(Versioned::value).filter(r -> r.scheduledAt().isPresent());
        Optional<Instant> due = request.flatMap(FailoverRequest::dueAt);
        if (!s.iLead() || s.paused() || !s.isInLeadersRole() || due.isEmpty()) {
            return Optional.empty();
        }
        return ScheduleStatus.await(s, "switchover", request.get().scheduledAt().orElseThrow(), due.get());
    }

    static Optional<String> refusal(Situation s, FailoverRequest request) {
        String operation = request.description();
        if (s.memory().race().acquiredForRequest().equals(s.request().map(Versioned::version))) {
            return Optional.of("%s: finished, I am (%s), the leader".formatted(operation, s.me()));
        }
        if (request.leader().isPresent() && !request.isFrom(s.me())) {
            return Optional.of("%s: leader name does not match: %s != %s"
                    .formatted(operation, request.leader().get(), s.me()));
        }
        if (request.names(s.me())) {
            return Optional.of("%s: I am already the leader, no need to %s".formatted(operation, request.verb()));
        }
        if (s.paused() && request.candidate().isEmpty()) {
            return Optional.of(operation + ": is possible only to a specific candidate in a paused state");
        }
        return Optional.empty();
    }

    static String notPossible(FailoverRequest request, String why) {
        return "%s: no healthy members found, %s is not possible: %s"
                .formatted(request.description(), request.verb(), why);
    }

    static Optional<Decision> deleteRequest(Situation s, String why) {
        return s.then(
                new Action.ClearFailover(s.request().orElseThrow().version()),
                why,
                s.isInPhase(Phase.TAKE_BACK) ? s.memory() : s.abandoningStop());
    }

    static Optional<Decision> queryMembers(Situation s, FailoverRequest request, List<NodeName> members) {
        return s.node().peers().pending()
                ? s.waitBecause(
                        request.description() + ": waiting for the other members' answers to the status query",
                        StopSteps.SOON)
                : s.then(
                        new Action.ProbeMembers(members),
                        request.description() + ": querying the WAL positions of " + members);
    }

    private static Optional<Decision> runNextStep(Situation s, FailoverRequest request, NodeName candidate) {
        Purpose purpose = s.requestedPurpose();
        String operation = request.description();
        Optional<Upstream> address = s.cluster().member(candidate).flatMap(MemberView::asUpstream);
        if (purpose == Purpose.SWITCHOVER
                && address.isPresent()
                && s.plannedStop().isEmpty()) {
            return s.start(
                    new Action.ProbeUpstream(address.get()),
                    "%s: checking that standbys can connect to %s".formatted(operation, candidate),
                    StopSteps.entering(s, purpose, Phase.CONNECT).withoutFailure(TaskKind.PROBE_UPSTREAM));
        }
        // Reset the failure counts, so that a rollback gets the full number of attempts to start the primary.
        Memory stopping =
                StopSteps.entering(s, purpose, Phase.STOP).withoutFailure(TaskKind.STOP, TaskKind.START_PRIMARY);
        return StopSteps.advance(
                s,
                new StopSteps.Order(
                        purpose,
                        operation,
                        request.drain(),
                        s.memory(),
                        why -> deleteRequest(s, operation + ": " + why),
                        () -> s.start(new Action.StopPostgres(false), operation + ": demoting myself", stopping)),
                s.plannedStop().map(PlannedStop::phase));
    }

    /**
     * Releases the leader key, or rolls the handover back. Once pg_control shows "shut down", no more WAL is written,
     * so the key can be released even while the postmaster is still sending and archiving WAL.
     */
    static Optional<Decision> afterShutdown(Situation s) {
        boolean isInOtherPhase = !s.isInPhase(Phase.STOP) && !s.isInPhase(Phase.CONFIRM);
        if (isInOtherPhase || !s.iLead()) {
            return Optional.empty();
        }
        PlannedStop stop = s.plannedStop().orElseThrow();
        boolean stopping = s.node().isRunning(TaskKind.STOP);
        if (!stopping && !s.postgres().isStopped()) {
            return notStopping(s, stop);
        }
        Optional<Control> control = Successor.cleanShutdown(s);
        Optional<String> rollback = rollsBack(s, stop, Interruption.WITHDRAWN)
                ? Optional.of("the request was withdrawn")
                : Optional.of("the cluster has been paused, and a switchover then requires a named candidate")
                        .filter(why -> rollsBack(s, stop, Interruption.PAUSE));
        if (control.isEmpty() || rollback.isPresent()) {
            return stopping
                    ? Optional.empty()
                    : control.isEmpty() ? afterCrash(s, stop) : StopSteps.rollBack(s, rollback.get());
        }
        FailoverRequest request = s.dueRequest().orElseThrow().value();
        return StopSteps.confirm(
                s,
                stop.purpose(),
                request.description(),
                Successor.candidates(s, request),
                control.get(),
                s.memory().handover().request().map(HandoverMemory.SeenRequest::sinceNanos),
                waited -> waited.compareTo(Successor.CONFIRM_TIMEOUT) > 0
                        ? StopSteps.rollBack(
                                s,
                                "no member confirmed within %d s that it has received the shutdown checkpoint at %s"
                                        .formatted(
                                                Successor.CONFIRM_TIMEOUT.toSeconds(),
                                                control.get().checkpoint()))
                        : Optional.empty());
    }

    private static boolean rollsBack(Situation s, PlannedStop stop, Interruption interruption) {
        return HandoverMemory.interrupts(s, stop, interruption) && stop.responseTo(interruption) == Response.ROLL_BACK;
    }

    /**
     * Whether the planned stop is abandoned, rather than rolled back, after PostgreSQL has crashed. In maintenance mode
     * it is never abandoned, because no other rule would then start PostgreSQL or fail over.
     */
    private static boolean isAbandonedAfterCrash(Situation s, PlannedStop stop) {
        return stop.responseTo(Interruption.CRASH) == Response.ABANDON && !s.paused();
    }

    private static Optional<Decision> afterCrash(Situation s, PlannedStop stop) {
        String why = "PostgreSQL did not shut down cleanly";
        if (isAbandonedAfterCrash(s, stop) && !rollsBack(s, stop, Interruption.WITHDRAWN)) {
            return s.then(new Action.Wait(), "manual failover: " + why, s.abandoningStop());
        }
        // The candidate of a failover need not be a synchronous standby, so it may lack acknowledged commits.
        return Successor.afterStopTimeout(s)
                .filter(release -> stop.purpose() == Purpose.SWITCHOVER)
                .or(() -> StopSteps.rollBack(s, why));
    }

    private static boolean hasRecentResponses(Situation s) {
        return s.memory()
                .handover()
                .request()
                .map(r -> s.node().peers().areFresh(r.sinceNanos(), s.now()))
                .orElse(false);
    }

    private static Optional<Decision> notStopping(Situation s, PlannedStop stop) {
        String why = "PostgreSQL did not stop" + s.lastFailure(TaskKind.STOP);
        if (s.postgres().isPrimary()) {
            return s.request().isPresent()
                    ? deleteRequest(s, s.request().get().value().description() + ": " + why)
                    : s.thenSoon(
                            "canceling the handover: " + why + ", and the request was withdrawn",
                            s.abandoningStop(),
                            StopSteps.SOON);
        }
        int failed = s.failures(TaskKind.STOP);
        boolean checkpointing = s.postgres()
                .control()
                .filter(c -> c.state().equals("shutting down"))
                .isPresent();
        if (checkpointing && failed > 0 && failed < stop.purpose().stopAttempts()) {
            return s.start(
                    new Action.StopPostgres(false), "switchover: waiting for the shutdown checkpoint to complete");
        }
        // PostgreSQL cannot cancel a shutdown, so finish it in immediate mode, which counts as a crash.
        return s.start(
                new Action.StopPostgres(true),
                "handover: " + why + ": forcing an immediate shutdown",
                isAbandonedAfterCrash(s, stop)
                        ? s.abandoningStop()
                        : StopSteps.entering(s, stop.purpose(), Phase.TAKE_BACK));
    }

    static Optional<Decision> awaitNewLeader(Situation s) {
        // The leader key is watched, so there is no need to poll.
        return s.memory()
                .handover()
                .doneNanos()
                .map(at -> NEW_LEADER_TIMEOUT.minus(s.now().since(at)))
                .filter(left ->
                        left.toMillis() > 0 && s.nobodyLeads() && s.postgres().isStopped())
                .flatMap(left ->
                        s.waitBecause("released the leader key: waiting for the new leader to acquire it", left));
    }
}
