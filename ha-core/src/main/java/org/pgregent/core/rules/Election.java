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
import org.pgregent.core.race.Race;
import org.pgregent.core.race.Verdict;

/** No node leads, and none was named by hand. */
final class Election {

    private static final Duration SOON = Duration.ofSeconds(1);

    private Election() {}

    /**
     * A running primary takes the free key before any replica may race, for it has every acknowledged write. Exception: the cluster's
     * history has a later timeline.
     */
    static Optional<Decision> primaryWithoutLeader(Situation s) {
        if (!s.isInLeadersRole() || s.busy()) {
            return Optional.empty();
        }
        if (s.behindTheClusterTimeline() || anotherClaimedSync(s)) {
            String why = "My timeline %s is behind last known cluster timeline %s"
                    .formatted(
                            s.postgres().wal().timeline().orElseThrow(),
                            (s.behindTheClusterTimeline()
                                            ? s.cluster().timeline()
                                            : s.cluster().lastTimelineTaken())
                                    .orElseThrow());
            return s.paused() ? s.waitBecause(why) : s.start(new Action.StopPostgres(true), "demoting self: " + why);
        }
        if (!s.leaseHasTime()) {
            return s.waitBecause("running as primary without a leader; waiting for a lease", Duration.ofMillis(200));
        }
        Optional<Decision> barred = s.paused() ? Optional.empty() : barred(s);
        if (barred.isPresent()) {
            return s.start(
                    new Action.StopPostgres(false),
                    "demoting self: " + barred.get().because());
        }
        return s.then(new Action.AcquireLeadership(), "acquired session lock as a leader");
    }

    /** Example: n2 was promoted, acknowledged commits, and died before it wrote the history key. A person starts n1 as primary. */
    private static boolean anotherClaimedSync(Situation s) {
        return s.sync().filter(sync -> !sync.isLeader(s.me())).isPresent()
                && s.place()
                        .flatMap(mine -> s.cluster().lastTimelineTaken().filter(mine.timeline()::isBefore))
                        .isPresent();
    }

    static Optional<Decision> notAllowed(Situation s) {
        if (!s.postgres().isReplica()) {
            return Optional.empty();
        }
        if (s.paused() && !s.isAskedToLead()) {
            return s.waitBecause("no leader, and nothing is promoted in pause");
        }
        return barred(s);
    }

    private static Optional<Decision> barred(Situation s) {
        if (!s.settings().unsupported().isEmpty() && !s.memory().leader().ledBeforeTheMode()) {
            return s.waitBecause(
                    "not racing for leadership: %s in the dynamic configuration cannot be honoured by this version"
                            .formatted(String.join(", ", s.settings().unsupported())));
        }
        boolean modeUnknown = s.cluster().syncMode() != SyncSettings.Mode.OFF
                && s.cluster().activeSync().isPresent()
                && s.sync().isEmpty();
        if (modeUnknown && !s.postgres().isPrimary()) {
            return s.waitBecause(
                    "not racing for leadership: the cluster's configuration has synchronous_mode, and cannot be used here: correct it as the log says");
        }
        if (s.node().tags().noFailover() && !s.postgres().isPrimary()) {
            return s.waitBecause("following a different leader because I am not allowed to promote");
        }
        if (s.cluster().systemId().isEmpty()) {
            return s.waitBecause(
                    "not racing for leadership before the initialize key holds the system identifier", SOON);
        }
        boolean resting = s.memory()
                .race()
                .noRaceUntil()
                .map(until -> !s.now().isAtOrAfter(until))
                .orElse(false);
        boolean forbidden = s.memory().failure(TaskKind.PRE_PROMOTE).isPresent();
        if (resting && forbidden && !s.isAskedToLead()) {
            return s.waitBecause(
                    "backoff: skip leader race after pre_promote script failure and releasing the lock voluntarily",
                    SOON);
        }
        // A node that a person named may race: the others wait for it.
        if (resting && (anotherIsEligible(s) || justGaveUp(s)) && !s.isAskedToLead()) {
            return s.waitBecause("not racing for leadership: this node gave it up a moment ago", SOON);
        }
        if (!s.leaseHasTime()) {
            return s.waitBecause("not racing for leadership without a lease", Duration.ofMillis(200));
        }
        if (s.node().guard().watchdogFailed()) {
            return s.waitBecause("not racing for leadership: " + RequiredWatchdog.UNUSABLE, SOON);
        }
        if (!s.node().guard().alive()) {
            return s.memory()
                            .fencing()
                            .guardTried()
                            .map(t -> s.now().since(t).compareTo(SOON) < 0)
                            .orElse(false)
                    ? s.waitBecause("not racing for leadership without a guard", SOON)
                    : s.then(
                            new Action.RestartGuard(false),
                            "not racing for leadership without a guard: starting one",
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

    /** If no other member can lead, this node tries again after retry_timeout instead of after one ttl. */
    private static boolean justGaveUp(Situation s) {
        Duration left = s.now().until(s.memory().race().noRaceUntil().orElseThrow());
        return s.settings().ttl().minus(left).compareTo(s.settings().retryTimeout()) < 0;
    }

    static Optional<Decision> race(Situation s) {
        if (!s.postgres().isReplica()) {
            return Optional.empty();
        }
        Verdict verdict = Race.election(s);
        if (verdict instanceof Verdict.Ask ask) {
            return s.then(
                    new Action.AskPeers(ask.members()),
                    "no leader, and no answers of the members that count yet: asking " + ask.members());
        } else if (verdict instanceof Verdict.Wait wait) {
            return s.waitBecause(wait.reason(), wait.atMost());
        } else if (verdict instanceof Verdict.Lost lost) {
            // Patroni's sentence, which monitoring looks for. No node leads at this moment.
            return s.waitBecause(
                    "following a different leader because i am not the healthiest node: " + lost.reason(), SOON);
        }
        return s.then(
                new Action.AcquireLeadership(),
                winning(s, Race.others(s)),
                // An order that no candidate could follow in time counts as done when another node takes the key.
                s.memory()
                        .withoutFailure(TaskKind.PROMOTE)
                        .with(s.memory()
                                .race()
                                .tookFor(s.order()
                                        .filter(o -> !o.value().names(s.me()))
                                        .map(Versioned::version))));
    }

    private static String winning(Situation s, List<NodeName> others) {
        // A member that answered may have gone since.
        long answered = s.node().peers().answers().stream()
                .filter(a -> a.reachable() && others.contains(a.name()))
                .count();
        return "acquiring the leader key: I am (%s), the most advanced that may lead; %d members answer of %d"
                .formatted(s.me(), answered + 1, others.size() + 1);
    }
}
