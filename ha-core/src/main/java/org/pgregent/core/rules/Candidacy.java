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
import org.pgregent.core.race.Objection;
import org.pgregent.core.race.Race;
import org.pgregent.core.race.Verdict;

/**
 * No node leads, and a person ordered a switchover or failover. For one ttl the order counts, not the race: then a candidate that
 * could not take the key has had its time.
 */
final class Candidacy {

    private static final Duration SOON = Duration.ofSeconds(1);

    private Candidacy() {}

    static Optional<Decision> ordered(Situation s) {
        Optional<Versioned<FailoverRequest>> order = s.order();
        if (s.request().isPresent() && order.isEmpty() && timeIsUp(s)) {
            // An agent of Patroni waits for the candidate even before the scheduled time, and the candidate may wait
            // for that agent.
            return s.then(
                    new Action.ClearFailover(s.request().get().version()),
                    "the leader is gone that was to hand over later: the scheduled switchover is void");
        }
        if (!s.postgres().isReplica() || order.isEmpty() || timeIsUp(s)) {
            return Optional.empty();
        }
        FailoverRequest request = order.get().value();
        if (s.paused() && !request.names(s.me())) {
            return Optional.empty();
        }
        Verdict verdict = Race.byOrder(s);
        if (verdict instanceof Verdict.Ask ask) {
            return s.then(
                    new Action.AskPeers(ask.members()),
                    "%s: no leader, asking the members: %s".formatted(request.words(), ask.members()));
        } else if (verdict instanceof Verdict.Wait wait) {
            return s.waitBecause(request.words() + ": " + wait.reason(), wait.atMost());
        } else if (verdict instanceof Verdict.Lost lost) {
            return wait(request, s, lost.reason());
        }
        return request.names(s.me()) ? asCandidate(s, order.get()) : asOther(s, order.get());
    }

    /** An order must not leave the cluster without a leader. In pause it may, for a person watches. */
    private static boolean timeIsUp(Situation s) {
        long now = s.now().monotonicNanos();
        Duration ordered = s.now()
                .since(s.memory()
                        .handover()
                        .request()
                        .map(HandoverMemory.SeenRequest::sinceNanos)
                        .orElse(now));
        // A person may give the order long after the leader is gone, as the way out.
        return !s.paused()
                && isLeaderlessForLong(s)
                && ordered.compareTo(s.settings().ttl()) > 0;
    }

    private static boolean isLeaderlessForLong(Situation s) {
        return s.now()
                        .since(s.memory()
                                .store()
                                .leaderlessSince()
                                .orElse(s.now().monotonicNanos()))
                        .compareTo(s.settings().ttl())
                > 0;
    }

    private static Optional<Decision> asCandidate(Situation s, Versioned<FailoverRequest> order) {
        FailoverRequest request = order.value();
        // A failover to a named node takes the WAL that this node has. A switchover needs all that the old leader
        // published, which after a clean stop is everything.
        if (request.isSwitchover() && !hasAll(s, position(s))) {
            return wait(request, s, lacking(s));
        }
        Optional<String> doubt = s.paused() ? formerLeaderMayRun(s, request) : Optional.empty();
        return doubt.isPresent()
                ? wait(request, s, doubt.get())
                : take(s, order, "I am (%s), the candidate".formatted(s.me()));
    }

    private static Optional<Decision> asOther(Situation s, Versioned<FailoverRequest> order) {
        FailoverRequest request = order.value();
        String prefix = "";
        if (request.candidate().isPresent()) {
            String candidate = request.candidate().get();
            Optional<PeerAnswer> asked = s.node().peers().answers().stream()
                    .filter(a -> a.name().value().equals(candidate))
                    .findFirst();
            Optional<String> limitation = asked.map(Candidacy::limitation).orElse(Optional.of("not reachable"));
            if (limitation.isEmpty()) {
                return s.waitBecause("%s: to %s, i am %s".formatted(request.words(), candidate, s.me()), SOON);
            }
            prefix = "member %s is %s; ".formatted(candidate, limitation.get());
        }
        if (!hasAll(s, position(s))) {
            return wait(request, s, prefix + lacking(s));
        }
        if (request.isFrom(s.me())) {
            Optional<PeerAnswer> fit = s.node().peers().answers().stream()
                    .filter(a -> limitation(a).isEmpty()
                            && !request.names(a.name())
                            && s.syncAdmits(a.name())
                            && a.timeline().equals(s.postgres().wal().timeline())
                            && hasAll(s, a.position()))
                    .findFirst();
            return fit.isPresent()
                    ? wait(
                            request,
                            s,
                            prefix
                                    + "I am the former leader, and %s is fit"
                                            .formatted(fit.get().name()))
                    : take(
                            s,
                            order,
                            prefix + "I am (%s), the former leader, and no other member is fit".formatted(s.me()));
        }
        Optional<String> better = s.node().peers().answers().stream()
                .filter(a -> !request.isFrom(a.name()))
                .map(a -> Race.better(s, a))
                .flatMap(Optional::stream)
                .findFirst();
        return better.isPresent()
                ? wait(request, s, prefix + better.get())
                : take(s, order, prefix + "I am (%s), the most advanced".formatted(s.me()));
    }

    private static Optional<String> limitation(PeerAnswer peer) {
        return Eligibility.unavailable(Candidate.of(peer)).map(Objection::ofMember);
    }

    private static Optional<Decision> take(Situation s, Versioned<FailoverRequest> order, String why) {
        return s.then(
                new Action.AcquireLeadership(),
                "acquiring the leader key: %s: %s".formatted(order.value().words(), why),
                // A promotion that failed under a former leader key does not count.
                s.memory()
                        .withoutFailure(TaskKind.PROMOTE)
                        .with(s.memory().race().tookFor(Optional.of(order.version()))));
    }

    private static Optional<Decision> wait(FailoverRequest request, Situation s, String why) {
        return wait(request, s, why, SOON);
    }

    private static Optional<Decision> wait(FailoverRequest request, Situation s, String why, Duration atMost) {
        return s.waitBecause(
                "%s: following a different leader because i am not the healthiest node: %s"
                        .formatted(request.words(), why),
                atMost);
    }

    static Optional<Lsn> position(Situation s) {
        return s.postgres().wal().position();
    }

    /** Whether this is all that the last leader published; after a hand-over it published everything. */
    static boolean hasAll(Situation s, Optional<Lsn> position) {
        return s.cluster()
                .optime()
                .map(last -> position.map(p -> !last.isAfter(p)).orElse(false))
                .orElse(true);
    }

    static String lacking(Situation s) {
        return "I have no more than %s, and the last leader had %s"
                .formatted(
                        position(s).map(Lsn::toString).orElse("nothing"),
                        s.cluster().optime().map(Lsn::toString).orElse("an unknown position"));
    }

    /**
     * In pause no guard stops a primary that has lost its key. So either the person gave the order when there was no leader, or
     * the former leader must be known to be down.
     */
    private static Optional<String> formerLeaderMayRun(Situation s, FailoverRequest request) {
        Optional<NodeName> ledThen = s.memory().handover().request().flatMap(r -> r.leader());
        boolean orderedWithoutLeader = ledThen.isEmpty()
                && s.memory()
                        .handover()
                        .request()
                        .map(r -> r.sinceNanos()
                                        - s.memory().store().leaderlessSince().orElse(r.sinceNanos())
                                > 0)
                        .orElse(false);
        if (orderedWithoutLeader && !request.isSwitchover()) {
            return Optional.empty();
        }
        Optional<String> former = request.leader().or(() -> ledThen.map(NodeName::value));
        if (former.isEmpty()) {
            return Optional.of("in pause, and who led before is not known here: order it once more");
        }
        boolean answersAsReplica = s.node().peers().answers().stream()
                .anyMatch(a -> a.name().value().equals(former.get()) && a.reachable() && !a.writable());
        boolean saysDown =
                s.cluster().members().stream().anyMatch(m -> m.name().value().equals(former.get()) && m.saysDown());
        return answersAsReplica || saysDown
                ? Optional.empty()
                : Optional.of("in pause, and the former leader %s is not known to be down".formatted(former.get()));
    }
}
