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
 * The leader's part of a switchover or manual failover: a checkpoint, a drain, a fast shutdown, and the release of the leader
 * key once another member has received the shutdown checkpoint. Until the release, it can be rolled back.
 */
final class Handover {

    private static final Duration SOON = Duration.ofMillis(50);

    /** How long the old leader waits for a new leader, so that PostgreSQL can start with the new upstream. */
    private static final Duration NEW_LEADER_TIMEOUT = Duration.ofSeconds(2);

    /** The number of attempts to restart the old primary after a failed switchover before another node may lead. */
    private static final int STARTS_MAX = 3;

    /** The maximum number of one-minute stop attempts while a switchover waits for the shutdown checkpoint. */
    private static final int STOPS_MAX = 10;

    /** One WAL segment, which a standby replays in well under a second. */
    private static final long REPLAY_BACKLOG_MAX = 16 << 20;

    private Handover() {}

    static Optional<Decision> requested(Situation s) {
        Optional<Versioned<FailoverRequest>> pending = s.request();
        boolean primary = s.isInLeadersRole()
                || s.postgres().rejectsAgent() && s.postgres().runsAsPrimary();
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
        if (s.isHandingOver(Phase.CONNECT)
                && s.memory().failure(TaskKind.PROBE_UPSTREAM).isPresent()) {
            return deleteRequest(
                    s,
                    notPossible(
                            request,
                            "no standby could follow the candidate; check its postgresql.connect_address and pg_hba.conf"
                                    + s.lastFailure(TaskKind.PROBE_UPSTREAM)));
        }
        // Cancel the switchover if its CHECKPOINT failed: the shutdown checkpoint would fail too, risking WAL loss.
        if (request.isSwitchover()
                && s.isHandingOver(Phase.CHECKPOINT)
                && s.memory().failure(TaskKind.CHECKPOINT).isPresent()) {
            return deleteRequest(
                    s, request.description() + ": the checkpoint failed" + s.lastFailure(TaskKind.CHECKPOINT));
        }
        if (!hasRecentResponses(s) || !Successor.haveAnswered(s, candidates)) {
            return queryMembers(s, request, candidates, s.memory());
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
                ? s.thenSoon(request.description() + ": waiting, because " + why, s.memory(), SOON)
                : queryMembers(s, request, candidates, s.memory());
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
                || s.memory().handover().progress().isPresent()) {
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
                .filter(task -> s.isHandingOver(Phase.CHECKPOINT) && task.kind() == TaskKind.CHECKPOINT)
                .flatMap(TaskView::endedNanos);
        return checkpointed
                .or(() -> s.memory().handover().request().map(HandoverMemory.SeenRequest::sinceNanos))
                .filter(since -> s.now().since(since).compareTo(Successor.RECONNECT_TIME) < 0)
                .isPresent();
    }

    static boolean isFailover(Situation s) {
        return s.dueRequest().filter(request -> !request.value().isSwitchover()).isPresent();
    }

    /** Abandons a handover or its rollback, so that the rules for a leader whose PostgreSQL is down take over. */
    static Memory abandon(Situation s) {
        return s.memory().with(s.memory().handover().cancelled());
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
                s.isHandingOver(Phase.TAKE_BACK) ? s.memory() : abandon(s));
    }

    static Optional<Decision> queryMembers(Situation s, FailoverRequest request, List<NodeName> members, Memory next) {
        if (s.node().peers().pending()) {
            return s.thenSoon(
                    request.description() + ": waiting for the other members' answers to the status query", next, SOON);
        }
        return s.then(
                new Action.ProbeMembers(members),
                request.description() + ": querying the WAL positions of " + members,
                next);
    }

    /** Starts the next switchover step: test the connection to the candidate, run CHECKPOINT, drain, stop PostgreSQL. */
    private static Optional<Decision> runNextStep(Situation s, FailoverRequest request, NodeName candidate) {
        Optional<Upstream> address = s.cluster().member(candidate).flatMap(MemberView::asUpstream);
        if (request.isSwitchover()
                && address.isPresent()
                && s.memory().handover().progress().isEmpty()) {
            return s.start(
                    new Action.ProbeUpstream(address.get()),
                    "%s: checking that standbys can connect to %s".formatted(request.description(), candidate),
                    enterPhase(s, Phase.CONNECT).withoutFailure(TaskKind.PROBE_UPSTREAM));
        }
        if (!s.isHandingOver(Phase.CHECKPOINT) && !s.isHandingOver(Phase.DRAIN)) {
            return s.start(
                    new Action.Checkpoint(),
                    request.description() + ": running a checkpoint before stopping PostgreSQL",
                    enterPhase(s, Phase.CHECKPOINT).withoutFailure(TaskKind.CHECKPOINT));
        }
        Optional<Decision> draining = request.isSwitchover() && request.drain()
                ? Drain.awaitClients(
                        s,
                        "switchover",
                        enterPhase(s, Phase.DRAIN),
                        why -> deleteRequest(s, "switchover: " + why + Drain.REMEDY))
                : Optional.empty();
        return draining.or(() -> s.start(
                new Action.StopPostgres(false),
                request.description() + ": demoting myself",
                // Reset the failure counts, so that a failed switchover has all attempts to restart the primary.
                enterPhase(s, Phase.STOP).withoutFailure(TaskKind.STOP, TaskKind.START_PRIMARY)));
    }

    private static Memory enterPhase(Situation s, Phase phase) {
        return s.memory()
                .with(s.memory()
                        .handover()
                        .at(Successor.phase(s, phase, s.request().map(Versioned::version))));
    }

    /**
     * Releases the leader key, or rolls the handover back. Once pg_control shows "shut down", no more WAL is written,
     * so the key can be released even while the postmaster is still sending and archiving WAL.
     */
    static Optional<Decision> afterShutdown(Situation s) {
        Optional<HandoverMemory.Progress> handover =
                s.memory().handover().progress().filter(h -> h.phase() == Phase.STOP || h.phase() == Phase.CONFIRM);
        if (handover.isEmpty() || !s.iLead() || s.node().shutdownRequested()) {
            return Optional.empty();
        }
        boolean stopping = s.node().isRunning(TaskKind.STOP);
        if (!stopping && !s.postgres().isStopped()) {
            return notStopping(s);
        }
        Optional<Control> control = Successor.cleanShutdown(s, handover);
        if (control.isEmpty()
                && !stopping
                && isFailover(s)
                && !s.paused()
                && s.dueRequest().orElseThrow().version().equals(handover.get().version())) {
            return s.then(new Action.Wait(), "manual failover: PostgreSQL did not shut down cleanly", abandon(s));
        }
        if (control.isEmpty()) {
            // The candidate of a failover need not be a synchronous standby, so it may lack acknowledged commits.
            return stopping
                    ? Optional.empty()
                    : Successor.afterStopTimeout(s)
                            .filter(release -> !isFailover(s))
                            .or(() -> beginRollback(s, "PostgreSQL did not shut down cleanly"));
        }
        Optional<FailoverRequest> request = s.dueRequest()
                .filter(r -> r.version().equals(handover.get().version()))
                .map(Versioned::value);
        if (request.isEmpty()) {
            return stopping ? Optional.empty() : beginRollback(s, "the request was withdrawn");
        }
        if (s.paused() && request.get().candidate().isEmpty()) {
            return stopping
                    ? Optional.empty()
                    : beginRollback(s, "the cluster has been paused, and a switchover then requires a named candidate");
        }
        return confirm(s, handover.get(), request.get(), control.get());
    }

    private static Optional<Decision> confirm(
            Situation s, HandoverMemory.Progress handover, FailoverRequest request, Control control) {
        List<NodeName> candidates = Successor.candidates(s, request);
        Optional<NodeName> successor =
                hasRecentResponses(s) ? Successor.firstWithAllWal(s, candidates, control) : Optional.empty();
        if (successor.isPresent()) {
            return s.releaseKeyAfter(
                    control,
                    "%s: %s has received all WAL up to the shutdown checkpoint at %s: releasing the leader key"
                            .formatted(request.description(), successor.get(), control.checkpoint()),
                    s.memory().with(s.memory().handover().doneAt(s.now().monotonicNanos())));
        }
        if (handover.phase() == Phase.CONFIRM
                && s.now().since(handover.sinceNanos()).compareTo(Successor.CONFIRM_TIMEOUT) > 0) {
            return beginRollback(
                    s,
                    "no member confirmed within %d s that it has received the shutdown checkpoint at %s"
                            .formatted(Successor.CONFIRM_TIMEOUT.toSeconds(), control.checkpoint()));
        }
        Memory next = handover.phase() == Phase.STOP ? enterPhase(s, Phase.CONFIRM) : s.memory();
        return candidates.isEmpty() || s.node().peers().pending() || Successor.wereJustQueried(s) ? s.thenSoon(
                        request.description() + ": waiting until a member has received the shutdown checkpoint", next, SOON) : s.then(new Action.ProbeMembers(candidates), request.description() + ": waiting until a member has received the shutdown checkpoint", next);
    }

    private static boolean hasRecentResponses(Situation s) {
        return s.memory()
                .handover()
                .request()
                .map(r -> s.node().peers().areFresh(r.sinceNanos(), s.now()))
                .orElse(false);
    }

    private static Optional<Decision> notStopping(Situation s) {
        String why = "PostgreSQL did not stop" + s.lastFailure(TaskKind.STOP);
        if (s.postgres().isPrimary()) {
            return s.request().isPresent()
                    ? deleteRequest(s, s.request().get().value().description() + ": " + why)
                    : s.thenSoon(
                            "canceling the handover: " + why + ", and the request was withdrawn", abandon(s), SOON);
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
            return s.start(
                    new Action.StopPostgres(false), "switchover: waiting for the shutdown checkpoint to complete");
        }
        // PostgreSQL cannot cancel a shutdown, so force it to finish. A switchover then restarts the primary; a
        // failover continues.
        return s.start(
                new Action.StopPostgres(true),
                "handover: " + why + ": forcing an immediate shutdown",
                isFailover(s) && !s.paused() ? abandon(s) : enterPhase(s, Phase.TAKE_BACK));
    }

    private static Optional<Decision> beginRollback(Situation s, String why) {
        Memory next = enterPhase(s, Phase.TAKE_BACK);
        String because = "rolling back the handover: " + why;
        return s.postgres().isStopped()
                ? continueRollback(s, next, because)
                : s.start(new Action.StopPostgres(true), because, next);
    }

    /** Restarts the primary after a failed handover. This is safe because the leader key was never released. */
    static Optional<Decision> continueRollback(Situation s) {
        if (!s.isHandingOver(Phase.TAKE_BACK)
                || !s.iLead()
                || s.busy()
                || !s.postgres().isStopped()) {
            return Optional.empty();
        }
        return continueRollback(s, s.memory(), "rolling back the handover");
    }

    private static Optional<Decision> continueRollback(Situation s, Memory next, String why) {
        String version = next.handover().progress().orElseThrow().version();
        boolean stillRequested =
                s.request().map(r -> r.version().equals(version)).orElse(false);
        if (stillRequested) {
            return s.then(new Action.ClearFailover(version), why, next);
        }
        if (s.inStandbyCluster()) {
            return s.then(
                    new Action.Wait(),
                    why + ": the cluster has become a standby cluster",
                    next.with(next.handover().cancelled()));
        }
        int failed = s.memory()
                .failure(TaskKind.START_PRIMARY)
                .map(TaskMemory.Failure::times)
                .orElse(0);
        if (failed < STARTS_MAX && s.backingOff(TaskKind.START_PRIMARY)) {
            return s.thenSoon(
                    why + ": waiting before the next attempt to start PostgreSQL"
                            + s.lastFailure(TaskKind.START_PRIMARY),
                    next,
                    SOON);
        }
        if (failed >= STARTS_MAX) {
            return s.then(
                    new Action.Wait(),
                    why + ": PostgreSQL does not start" + s.lastFailure(TaskKind.START_PRIMARY),
                    next.with(next.handover().cancelled()));
        }
        Optional<Decision> announcing = s.prepareStartAsPrimary(next);
        // Entering the phase again gives each attempt the full time to start.
        return announcing.or(() -> s.start(
                new Action.StartPrimary(), why + ": starting as primary again", enterPhase(s, Phase.TAKE_BACK)));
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
