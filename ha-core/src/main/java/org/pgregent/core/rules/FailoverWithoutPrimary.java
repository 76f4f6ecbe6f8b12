package org.pgregent.core.rules;

import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.HandoverMemory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.race.Candidate;
import org.pgregent.core.race.Eligibility;
import org.pgregent.core.race.Objection;
import org.pgregent.core.race.PromotionCheck;
import org.pgregent.core.race.Race;
import org.pgregent.core.stop.Phase;
import org.pgregent.core.stop.PlannedStop;
import org.pgregent.core.stop.Purpose;

/**
 * Handles a failover request in two cases: the leader's PostgreSQL is down, in crash recovery or hanging; or the
 * request accepts the loss of commits. In both cases, the leader does not wait until the candidate has all WAL.
 */
final class FailoverWithoutPrimary {

    private FailoverWithoutPrimary() {}

    static Optional<Decision> requested(Situation s) {
        Optional<Long> requested = s.memory().handover().request().map(HandoverMemory.SeenRequest::sinceNanos);
        Optional<Long> broken = s.memory().leader().brokenSince().or(() -> requested.filter(any -> isForced(s)));
        if (broken.isEmpty()
                || s.requestedPurpose() != Purpose.FAILOVER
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
        boolean mayRespondSoon = !isForced(s)
                && s.postgres().process() == Process.RUNNING
                && s.now().since(broken.get()).compareTo(s.settings().retryTimeout()) <= 0;
        if (mayRespondSoon
                || candidates.isEmpty()
                || Handover.refusal(s, request).isPresent()) {
            return Optional.empty();
        }
        // Use only WAL positions that the members reported after this primary's last possible commit.
        long since = Stream.of(broken, requested, s.node().task().flatMap(TaskView::endedNanos))
                .flatMap(Optional::stream)
                .reduce((one, other) -> one - other > 0 ? one : other)
                .orElseThrow();
        if (s.node().peers().since(since, s.now(), s.settings().ttl()).isEmpty()
                || !Successor.haveAnswered(s, Race.others(s))) {
            return Handover.queryMembers(s, request, Race.others(s));
        }
        PeerAnswer answer = Successor.answer(s, candidates.get(0));
        // A candidate with commits that the leader lacks keeps PostgreSQL stopped until this request arrives, so give
        // it time to start.
        if (isForced(s)
                && !answer.reachable()
                && s.now().since(requested.orElseThrow()).compareTo(s.settings().startTimeout()) < 0
                && s.cluster()
                        .member(answer.name())
                        .filter(m -> m.fields().containsKey(MemberView.KEEPS_COMMITS))
                        .isPresent()) {
            return s.node().peers().areFresh(since, s.now())
                    ? Optional.empty()
                    : Handover.queryMembers(s, request, Race.others(s));
        }
        Optional<String> objection = Eligibility.checkPromotable(Candidate.of(answer))
                .map(Objection::memberPhrase)
                .or(() -> Optional.of("not known to have all synchronous commits;"
                                + " 'regentctl failover --accept-data-loss' promotes it nevertheless")
                        .filter(why -> !request.acceptsLoss() && mayLoseCommits(s)));
        if (objection.isPresent()) {
            return Handover.deleteRequest(
                    s, Handover.notPossible(request, "member %s is %s".formatted(answer.name(), objection.get())));
        }
        if (s.postgres().isStopped() && !s.node().isRunning(TaskKind.START_PRIMARY)) {
            return s.releaseKey(
                    Optional.empty(),
                    "manual failover: PostgreSQL is down:"
                            + " releasing the leader key without waiting for the candidate to catch up",
                    s.memory().with(s.memory().handover().doneAt(s.now().monotonicNanos())));
        }
        boolean healthy = s.memory().leader().brokenSince().isEmpty();
        return s.memory().failure(TaskKind.STOP).isPresent() && !healthy
                ? Optional.empty()
                : s.start(
                        new Action.StopPostgres(!healthy),
                        request.description()
                                + (healthy
                                        ? ": demoting myself"
                                        : ": PostgreSQL does not accept writes: stopping it in immediate mode"));
    }

    /**
     * Whether this leader must carry out a failover request that accepts the loss of commits. In maintenance mode and
     * in a standby cluster, such a request is treated as an ordinary failover.
     */
    static boolean isForced(Situation s) {
        return s.iLead()
                && !s.paused()
                && !s.inStandbyCluster()
                && s.dueRequest()
                        .filter(request -> !request.value().isSwitchover()
                                && request.value().acceptsLoss())
                        .isPresent();
    }

    /**
     * Whether no standby is known to have all synchronous commits. It need not be the candidate that has them, because
     * a standby with more commits is promoted in the candidate's place.
     */
    private static boolean mayLoseCommits(Situation s) {
        return s.sync().isPresent()
                && s.node().peers().answers().stream()
                        .noneMatch(each -> s.syncAdmits(each.name())
                                && !each.abstains()
                                && PromotionCheck.wouldPass(s, each, false));
    }

    /** Returns whether {@link Handover} has begun to stop PostgreSQL for this request, and so will also answer it. */
    private static boolean isStoppedForThisRequest(Situation s) {
        return s.plannedStop()
                .filter(progress -> !progress.phase().isBefore(Phase.DRAIN))
                .map(PlannedStop::request)
                .equals(s.request().map(Versioned::version));
    }
}
