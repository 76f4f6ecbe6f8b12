package org.pgregent.core.rules;

import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.HandoverMemory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.race.Candidate;
import org.pgregent.core.race.Eligibility;
import org.pgregent.core.race.Objection;
import org.pgregent.core.race.Race;

/** Handles a failover request while the leader's PostgreSQL is down, in crash recovery, or hanging. */
final class FailoverWithoutPrimary {

    private FailoverWithoutPrimary() {}

    static Optional<Decision> requested(Situation s) {
        Optional<Long> broken = s.memory().leader().brokenSince();
        if (broken.isEmpty()
                || !Handover.isFailover(s)
                || isStoppedForThisRequest(s)
                || s.node()
                        .runningTask()
                        .filter(task -> task.kind() != TaskKind.START_PRIMARY
                                && !task.kind().keepsPostgresRunning())
                        .isPresent()) {
            return Optional.empty();
        }
        FailoverRequest request = s.dueRequest().orElseThrow().value();
        List<NodeName> candidates = Successor.candidates(s, request);
        // Wait for retry_timeout, so that a primary that is only slow to respond still gets a clean shutdown.
        boolean mayRespondSoon = s.postgres().process() == Process.RUNNING
                && s.now().since(broken.get()).compareTo(s.settings().retryTimeout()) <= 0;
        if (mayRespondSoon
                || candidates.isEmpty()
                || Handover.refusal(s, request).isPresent()) {
            return Optional.empty();
        }
        // Use only WAL positions that the members reported after this primary's last possible commit.
        long since = Stream.of(
                        broken,
                        s.memory().handover().request().map(HandoverMemory.SeenRequest::sinceNanos),
                        s.node().task().flatMap(TaskView::endedNanos))
                .flatMap(Optional::stream)
                .reduce((one, other) -> one - other > 0 ? one : other)
                .orElseThrow();
        if (s.node().peers().since(since, s.now(), s.settings().ttl()).isEmpty()
                || !Successor.haveAnswered(s, Race.others(s))) {
            return Handover.queryMembers(s, request, Race.others(s), s.memory());
        }
        PeerAnswer answer = Successor.answer(s, candidates.get(0));
        Optional<String> objection = Eligibility.checkAvailability(Candidate.of(answer))
                .or(() -> Eligibility.checkTimeline(Candidate.of(answer), s.cluster(), s.settings()))
                .map(Objection::memberPhrase)
                .or(() -> Optional.of(
                                "not known to have all synchronous commits; to accept their loss, stop the leader's agent and repeat the request")
                        .filter(why -> !Race.hasAllCommits(s, answer)));
        if (objection.isPresent()) {
            return Handover.deleteRequest(
                    s, Handover.notPossible(request, "member %s is %s".formatted(answer.name(), objection.get())));
        }
        if (s.postgres().isStopped() && !s.node().isRunning(TaskKind.START_PRIMARY)) {
            return s.then(
                    new Action.ReleaseLeadership(Optional.empty()),
                    "manual failover: PostgreSQL is down: releasing the leader key without waiting for the candidate to catch up",
                    s.memory().with(s.memory().handover().doneAt(s.now().monotonicNanos())));
        }
        return s.memory().failure(TaskKind.STOP).isPresent()
                ? Optional.empty()
                : s.start(
                        new Action.StopPostgres(true),
                        request.description() + ": PostgreSQL does not accept writes: stopping it in immediate mode");
    }

    /**
     * Deletes a failover request before the leader gives up its key for another reason. Once there is no leader, the
     * candidate would be promoted even if it lacks synchronous commits.
     */
    static Optional<Decision> cancelUnchecked(Situation s) {
        if (!s.iLead() || s.sync().isEmpty() || !Handover.isFailover(s) || s.isRequestedCandidate()) {
            return Optional.empty();
        }
        // An agent shutdown begins to stop PostgreSQL first, in case the DCS refuses this write.
        boolean leaves = s.node().shutdownRequested()
                ? !s.paused() && (s.postgres().isStopped() || s.node().isRunning(TaskKind.STOP))
                : s.paused() && s.postgres().isStopped() && !s.busy() && !isStoppedForThisRequest(s);
        return leaves
                ? s.then(
                        new Action.ClearFailover(s.request().orElseThrow().version()),
                        "manual failover: canceled, because %s and the candidate may lack synchronous commits; repeat the request if no other member becomes the leader"
                                .formatted(s.paused() ? "PostgreSQL is down" : "the leader's agent is shutting down"))
                : Optional.empty();
    }

    /** Returns whether {@link Handover} has begun to stop PostgreSQL for this request, and so will also answer it. */
    private static boolean isStoppedForThisRequest(Situation s) {
        return s.memory()
                .handover()
                .progress()
                .filter(progress -> !progress.phase().precedesDrain())
                .map(HandoverMemory.Progress::version)
                .equals(s.request().map(Versioned::version));
    }
}
