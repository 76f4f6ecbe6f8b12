package org.pgregent.core.rules;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.race.Candidate;
import org.pgregent.core.race.Eligibility;
import org.pgregent.core.race.PromotionCheck;
import org.pgregent.core.race.Race;
import org.pgregent.core.race.Verdict;

/** The rules for the automatic leader election, which apply when no node holds the leader key. */
final class Election {

    private static final Duration SOON = Duration.ofSeconds(1);

    private Election() {}

    /** Lets a running primary take the free leader key before any standby, because it has every acknowledged write. */
    static Optional<Decision> primaryWithoutLeader(Situation s) {
        if (!s.postgres().isPrimary() || s.busy()) {
            return Optional.empty();
        }
        if (s.behindTheClusterTimeline() || anotherClaimedSync(s)) {
            String why = "My timeline %s is behind last known cluster timeline %s"
                    .formatted(
                            s.postgres().wal().timeline().orElseThrow(),
                            (s.behindTheClusterTimeline()
                                            ? s.cluster().timeline()
                                            : s.cluster().highestReservedTimeline())
                                    .orElseThrow());
            return s.paused() ? s.waitBecause(why) : s.start(new Action.StopPostgres(true), "demoting self: " + why);
        }
        if (!s.leaseHasTime()) {
            return s.waitBecause(
                    "running as primary without the leader key; waiting for a DCS lease to acquire it",
                    Duration.ofMillis(200));
        }
        Optional<Decision> blocked = s.paused() ? Optional.empty() : checkPreconditions(s);
        if (blocked.isPresent()) {
            return s.start(
                    new Action.StopPostgres(false),
                    "demoting self: " + blocked.get().because());
        }
        return s.then(new Action.AcquireLeadership(), "acquired session lock as a leader");
    }

    /**
     * Returns whether the /sync key names another leader and a later timeline is reserved. That node may have
     * acknowledged commits and failed before writing the /history key, so this primary must not lead again.
     */
    private static boolean anotherClaimedSync(Situation s) {
        return s.sync().filter(sync -> !sync.isLeader(s.me())).isPresent()
                && s.walEnd()
                        .flatMap(mine -> s.cluster().highestReservedTimeline().filter(mine.timeline()::isBefore))
                        .isPresent();
    }

    static Optional<Decision> notAllowed(Situation s) {
        if (!s.postgres().isReplica()) {
            return Optional.empty();
        }
        if (s.paused() && !s.isRequestedCandidate()) {
            return s.waitBecause("there is no leader, and automatic failover is disabled while the cluster is paused");
        }
        return checkPreconditions(s);
    }

    private static Optional<Decision> checkPreconditions(Situation s) {
        boolean modeUnknown = s.cluster().syncMode() != SyncSettings.Mode.OFF
                && s.cluster().activeSync().isPresent()
                && s.sync().isEmpty();
        if (modeUnknown && !s.postgres().isPrimary()) {
            return s.waitBecause("not racing for leadership: the dynamic configuration enables synchronous_mode,"
                    + " but this node cannot use that configuration; correct the errors reported in the log");
        }
        if (s.node().tags().noFailover() && !s.postgres().isPrimary()) {
            return s.waitBecause("following a different leader because I am not allowed to promote");
        }
        if (s.cluster().systemId().isEmpty()) {
            return s.waitBecause(
                    "not racing for leadership until the initialize key contains the system identifier", SOON);
        }
        boolean backingOff = s.memory()
                .race()
                .noRaceUntil()
                .map(until -> !s.now().isAtOrAfter(until))
                .orElse(false);
        boolean prePromoteFailed = s.memory().failure(TaskKind.PRE_PROMOTE).isPresent();
        if (backingOff && prePromoteFailed && !s.isRequestedCandidate()) {
            return s.waitBecause(
                    "backoff: skip leader race after pre_promote script failure and releasing the lock voluntarily",
                    SOON);
        }
        // After releasing the leader key, stay out of elections for a while, unless named as the candidate.
        if (backingOff && (anotherIsEligible(s) || justReleasedKey(s)) && !s.isRequestedCandidate()) {
            return s.waitBecause("not racing for leadership: this node has just released the leader key", SOON);
        }
        if (!s.leaseHasTime()) {
            return s.waitBecause("not racing for leadership: this node has no valid DCS lease", Duration.ofMillis(200));
        }
        if (s.node().guard().watchdogFailed()) {
            return s.waitBecause("not racing for leadership: " + RequiredWatchdog.UNUSABLE, SOON);
        }
        if (!s.node().guard().alive()) {
            return s.isRecent(s.memory().fencing().guardTried(), SOON)
                    ? s.waitBecause("not racing for leadership: the guard is not running", SOON)
                    : s.then(
                            new Action.RestartGuard(false),
                            "not racing for leadership yet: starting the guard first",
                            s.memory()
                                    .with(s.memory()
                                            .fencing()
                                            .triedGuardAt(s.now().monotonicNanos())));
        }
        return Optional.empty();
    }

    private static boolean anotherIsEligible(Situation s) {
        return s.cluster().members().stream()
                .filter(m -> !m.name().equals(s.me()))
                .anyMatch(m -> Eligibility.objection(Candidate.of(m), s.cluster(), s.settings())
                        .isEmpty());
    }

    /** A node that released the leader key skips elections for retry_timeout, even if no other is eligible. */
    private static boolean justReleasedKey(Situation s) {
        Duration left = s.now().until(s.memory().race().noRaceUntil().orElseThrow());
        return s.settings().ttl().minus(left).compareTo(s.settings().retryTimeout()) < 0;
    }

    static Optional<Decision> race(Situation s) {
        if (!s.postgres().isReplica()) {
            return Optional.empty();
        }
        Verdict verdict = PromotionCheck.evaluate(s, false);
        if (verdict instanceof Verdict.QueryMembers query) {
            return s.then(
                    new Action.ProbeMembers(query.members()),
                    "there is no leader, and the election needs recent answers about WAL positions: querying "
                            + query.members());
        } else if (verdict instanceof Verdict.Wait wait) {
            return s.waitBecause(wait.reason(), wait.atMost());
        } else if (verdict instanceof Verdict.Lost lost) {
            // Monitoring tools search for this Patroni message, so it is kept although there is no leader yet.
            return s.waitBecause(
                    "following a different leader because i am not the healthiest node: " + lost.reason(), SOON);
        }
        return s.then(
                new Action.AcquireLeadership(),
                describeWin(s, Race.others(s)),
                // Remember a /failover request that does not name this node, to delete it after the promotion.
                s.memory()
                        .withoutFailure(TaskKind.PROMOTE)
                        .with(s.memory()
                                .race()
                                .acquiredForRequest(s.dueRequest()
                                        .filter(o -> !o.value().names(s.me()))
                                        .map(Versioned::version))));
    }

    private static String describeWin(Situation s, List<NodeName> others) {
        long answered = s.node().peers().answers().stream()
                .filter(a -> a.reachable() && others.contains(a.name()))
                .count();
        return "acquiring the leader key: I am (%s), the eligible member with the most WAL; %d of %d members responded"
                .formatted(s.me(), answered + 1, others.size() + 1);
    }
}
