package org.pgregent.core.rules;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.HandoverMemory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.race.Candidate;
import org.pgregent.core.race.Eligibility;
import org.pgregent.core.race.FormerPrimary;
import org.pgregent.core.race.Objection;
import org.pgregent.core.race.PromotionCheck;
import org.pgregent.core.race.Race;
import org.pgregent.core.race.Verdict;

/** The leader election for a requested switchover or failover. After one ttl, the normal election takes over. */
final class RequestedElection {

    private static final Duration SOON = Duration.ofSeconds(1);

    private RequestedElection() {}

    static Optional<Decision> handleRequest(Situation s) {
        Optional<Versioned<FailoverRequest>> pending = s.dueRequest();
        if (s.request().isPresent() && pending.isEmpty() && hasRequestExpired(s)) {
            // Delete a scheduled switchover if there is no leader. Otherwise the election could deadlock: a Patroni
            // node waits for the candidate even before the scheduled time, and the candidate may wait for that node.
            return s.then(
                    new Action.ClearFailover(s.request().get().version()),
                    "canceling the scheduled switchover, because the cluster no longer has a leader");
        }
        if (!s.postgres().isReplica() || pending.isEmpty() || hasRequestExpired(s)) {
            return Optional.empty();
        }
        FailoverRequest request = pending.get().value();
        if (s.paused() && !request.names(s.me())) {
            return Optional.empty();
        }
        Verdict verdict = PromotionCheck.evaluate(s, true);
        if (verdict instanceof Verdict.QueryMembers query) {
            return s.then(
                    new Action.ProbeMembers(query.members()),
                    "%s: there is no leader; querying the WAL positions of %s"
                            .formatted(request.description(), query.members()));
        } else if (verdict instanceof Verdict.Wait wait) {
            return s.waitBecause(request.description() + ": " + wait.reason(), wait.atMost());
        } else if (verdict instanceof Verdict.Lost lost) {
            return lost.instead()
                    .flatMap(better -> s.then(
                            new Action.RewriteFailover(
                                    request.to(better), pending.get().version()),
                            "%s: %s, so %s becomes the candidate"
                                    .formatted(request.description(), lost.reason(), better)))
                    .or(() -> wait(request, s, lost.reason()));
        }
        return request.names(s.me()) ? asCandidate(s, pending.get()) : asNonCandidate(s, pending.get());
    }

    /** A switchover or failover request expires after one ttl without a leader, except in maintenance mode. */
    private static boolean hasRequestExpired(Situation s) {
        long now = s.now().monotonicNanos();
        Duration requestAge = s.now()
                .since(s.memory()
                        .handover()
                        .request()
                        .map(HandoverMemory.SeenRequest::sinceNanos)
                        .orElse(now));
        // The request must also be one ttl old: an operator may request a failover long after the leader failed, and
        // that request must not expire at once.
        return !s.paused()
                && isLeaderlessForLong(s)
                && requestAge.compareTo(s.settings().ttl()) > 0;
    }

    /** After the DCS has lost its data, no node may be elected during the first ttl, so that time does not count. */
    private static boolean isLeaderlessForLong(Situation s) {
        int ttls = s.cluster().mayHaveLostData() ? 2 : 1;
        return FormerPrimary.leaderlessFor(s).compareTo(s.settings().ttl().multipliedBy(ttls)) > 0;
    }

    private static Optional<Decision> asCandidate(Situation s, Versioned<FailoverRequest> pending) {
        FailoverRequest request = pending.value();
        // A failover promotes the candidate with whatever WAL it has. A switchover requires all WAL up to the position
        // that the old leader published, which after a clean shutdown is the end of its WAL.
        if (request.isSwitchover() && !hasAllWal(s, position(s))) {
            return wait(request, s, describeMissingWal(s));
        }
        Optional<String> doubt = s.paused() ? formerLeaderMayRun(s, request) : Optional.empty();
        return doubt.isPresent()
                ? wait(request, s, doubt.get())
                : acquireLeaderKey(s, pending, "I am (%s), the candidate".formatted(s.me()));
    }

    private static Optional<Decision> asNonCandidate(Situation s, Versioned<FailoverRequest> pending) {
        FailoverRequest request = pending.value();
        String prefix = "";
        if (request.candidate().isPresent()) {
            String candidate = request.candidate().get();
            Optional<PeerAnswer> response = s.node().peers().answers().stream()
                    .filter(a -> a.name().value().equals(candidate))
                    .findFirst();
            Optional<String> limitation =
                    response.map(a -> limitation(s, request, a)).orElse(Optional.of("not reachable"));
            if (limitation.isEmpty()) {
                return s.waitBecause("%s: to %s, i am %s".formatted(request.description(), candidate, s.me()), SOON);
            }
            prefix = "member %s is %s; ".formatted(candidate, limitation.get());
        }
        if (!hasAllWal(s, position(s))) {
            return wait(request, s, prefix + describeMissingWal(s));
        }
        if (request.isFrom(s.me())) {
            Optional<PeerAnswer> successor = s.node().peers().answers().stream()
                    .filter(a -> limitation(s, request, a).isEmpty()
                            && !request.names(a.name())
                            && s.syncAdmits(a.name())
                            && a.timeline().equals(s.postgres().wal().timeline())
                            && hasAllWal(s, a.position()))
                    .findFirst();
            return successor.isPresent()
                    ? wait(
                            request,
                            s,
                            prefix
                                    + "I am the former leader, and %s can take over"
                                            .formatted(successor.get().name()))
                    : acquireLeaderKey(
                            s,
                            pending,
                            prefix
                                    + "I am (%s), the former leader, and no other member can take over"
                                            .formatted(s.me()));
        }
        Optional<String> better = s.node().peers().answers().stream()
                .filter(a -> !request.isFrom(a.name()))
                .map(a -> Race.reasonToYield(s, s.walEnd().orElseThrow(), a))
                .flatMap(Optional::stream)
                .findFirst();
        return better.isPresent()
                ? wait(request, s, prefix + better.get())
                : acquireLeaderKey(s, pending, prefix + "I am (%s), the member with the most WAL".formatted(s.me()));
    }

    /** If voters have failed during a switchover, only the former leader can be elected, because it needs no votes. */
    private static Optional<String> limitation(Situation s, FailoverRequest request, PeerAnswer peer) {
        return Eligibility.checkAvailability(Candidate.of(peer))
                .map(Objection::memberPhrase)
                .or(() -> request.isFrom(s.me()) && !Race.wouldGetVotes(s, peer)
                        ? Optional.of("unable to reach the quorum")
                        : Optional.empty());
    }

    private static Optional<Decision> acquireLeaderKey(Situation s, Versioned<FailoverRequest> pending, String why) {
        return s.then(
                new Action.AcquireLeadership(),
                "acquiring the leader key: %s: %s".formatted(pending.value().description(), why),
                s.memory()
                        .withoutFailure(TaskKind.PROMOTE)
                        .with(s.memory().race().acquiredForRequest(Optional.of(pending.version()))));
    }

    private static Optional<Decision> wait(FailoverRequest request, Situation s, String why) {
        return wait(request, s, why, SOON);
    }

    private static Optional<Decision> wait(FailoverRequest request, Situation s, String why, Duration atMost) {
        return s.waitBecause(
                "%s: following a different leader because i am not the healthiest node: %s"
                        .formatted(request.description(), why),
                atMost);
    }

    static Optional<Lsn> position(Situation s) {
        return s.postgres().wal().position();
    }

    /** Returns whether the position has reached the last WAL position that the former leader wrote to the DCS. */
    static boolean hasAllWal(Situation s, Optional<Lsn> position) {
        return s.cluster()
                .optime()
                .map(last -> position.map(p -> !last.isAfter(p)).orElse(false))
                .orElse(true);
    }

    static String describeMissingWal(Situation s) {
        return "my WAL position is %s, but the last leader was at %s"
                .formatted(
                        position(s).map(Lsn::toString).orElse("unknown"),
                        s.cluster().optime().map(Lsn::toString).orElse("an unknown position"));
    }

    /**
     * In maintenance mode the guard does not stop a primary that has lost the leader key. So the former leader must be
     * known to be down, unless the operator requested the failover when there was no leader.
     */
    private static Optional<String> formerLeaderMayRun(Situation s, FailoverRequest request) {
        Optional<NodeName> leaderAtRequest = s.memory().handover().request().flatMap(r -> r.leader());
        if (s.wasRequestedWithoutLeader() && !request.isSwitchover()) {
            return Optional.empty();
        }
        Optional<String> former = request.leader().or(() -> leaderAtRequest.map(NodeName::value));
        if (former.isEmpty()) {
            return Optional.of(
                    "the cluster is paused, and this node does not know the former leader; repeat the request");
        }
        // Only the member key shows a promotion that is under way, so the answer of a node without one proves nothing.
        boolean respondsAsStandby = s.node().peers().answers().stream()
                .filter(a -> Race.others(s).contains(a.name()))
                .anyMatch(a -> a.name().value().equals(former.get()) && a.reachable() && !a.writable());
        boolean reportsDown =
                s.cluster().members().stream().anyMatch(m -> m.name().value().equals(former.get()) && m.reportsDown());
        return respondsAsStandby || reportsDown
                ? Optional.empty()
                : Optional.of(
                        "the cluster is paused, and the former leader %s may still be running".formatted(former.get()));
    }
}
