package org.pgregent.core.rules;

import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.FailsafeKeyMemory;
import org.pgregent.core.decide.FailsafeMemory;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.FailsafeMap;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.race.Race;

/** Failsafe mode on the primary: maintains the /failsafe key, and calls the listed members during a DCS outage. */
final class FailsafeLeader {

    private static final String CONTINUE_AS_LEADER =
            "continue to run as a leader because failsafe mode is enabled and all members are accessible";
    private static final Duration SOON = Duration.ofSeconds(1);
    private static final Duration BETWEEN_ROUNDS_MIN = Duration.ofMillis(250);

    private FailsafeLeader() {}

    static Optional<Decision> updateFailsafeKey(Situation s) {
        FailsafeKeyMemory key = s.failsafe().key();
        // Do not change the /failsafe key while this primary relies on the members' promises not to promote instead of
        // its DCS lease. A newly listed member would have made no such promise.
        boolean byLease = s.failsafe().outage().isEmpty() && (s.paused() || s.guardCovers() || !s.needsGuard());
        // Limit retries, so that a write that keeps failing does not starve the later rules.
        boolean justTried =
                s.isRecent(key.triedNanos(), s.settings().retryTimeout().plus(SOON));
        boolean mayWrite = s.isInLeadersRole() || restartsWithUnlistedMember(s);
        if (!s.iLead() || !mayWrite || key.version().isEmpty() || !byLease || justTried) {
            return Optional.empty();
        }
        Optional<String> version = s.cluster().failsafe().map(Versioned::version);
        if (!s.settings().failsafeMode()) {
            return version.flatMap(seen -> s.then(
                    new Action.DeleteFailsafe(seen),
                    "failsafe_mode is off: deleting the /failsafe key",
                    writing(s, FailsafeMap.EMPTY)));
        }
        FailsafeMap wanted = wanted(s);
        boolean upToDate =
                wanted.equals(s.cluster().failsafeMap()) && key.triedNanos().isEmpty() && (key.settled() || s.paused());
        // Create /failsafe only when it can list all /sync members: an unlisted member cannot be promoted.
        boolean lacksVoter = version.isEmpty()
                && ((s.sync().isPresent() && !s.memory().sync().isSettled(s))
                        || !StandbyNames.setOf(wanted.apiUrls().keySet().stream())
                                .containsAll(membersOfSync(s)));
        return upToDate || lacksVoter || !wanted.names(s.me())
                ? Optional.empty()
                : s.then(
                        new Action.WriteFailsafe(wanted, version),
                        "writing the /failsafe key with the members "
                                + wanted.apiUrls().keySet(),
                        writing(s, wanted));
    }

    /**
     * Adds this node to the /failsafe key if it is the candidate of a manual failover and is not listed there. This
     * happens just before it takes over the /sync key, after which no other node can be elected. Being listed keeps
     * this node eligible even if its promotion fails.
     */
    static Optional<Decision> addCandidate(Situation s) {
        Optional<String> url = s.cluster().member(s.me()).flatMap(MemberView::apiUrl);
        if (url.isEmpty() || !s.isFailoverCandidate() || !s.failsafe().excludes(s.me(), s.cluster(), s.settings())) {
            return Optional.empty();
        }
        SortedMap<String, String> urls = new TreeMap<>(s.cluster().failsafeMap().apiUrls());
        urls.put(s.me().value(), url.get());
        return s.then(
                new Action.WriteFailsafe(
                        new FailsafeMap(urls), s.cluster().failsafe().map(Versioned::version)),
                "manual failover: adding this node to the /failsafe key");
    }

    /** A member that joins during a long crash recovery must be listed too, or it could not take over. */
    private static boolean restartsWithUnlistedMember(Situation s) {
        return s.settings().failsafeMode()
                && s.cluster().failsafe().isPresent()
                && s.postgres().control().filter(Control::wasPrimary).isPresent()
                && !s.postgres().standbySignal()
                && Race.others(s).stream()
                        .anyMatch(name -> !s.cluster().failsafeMap().names(name));
    }

    private static Memory writing(Situation s, FailsafeMap map) {
        return remember(
                s, s.failsafe().with(s.failsafe().key().writing(map, s.now().monotonicNanos())));
    }

    private static FailsafeMap wanted(Situation s) {
        // Keep all members in /failsafe for one cycle after a DCS outage: they may not have registered again yet.
        Duration oneCycle = s.settings().loopWait().plus(s.settings().retryTimeout());
        boolean dcsJustRecovered = s.isRecent(s.memory().dcs().backNanos(), oneCycle);
        SortedMap<String, String> urls = new TreeMap<>(s.cluster().failsafeMap().apiUrls());
        // Also keep all members in /failsafe while the primary is down, because any of them may have to take over, and
        // while a delayed write could still add one of them to /sync.
        boolean keepAll = dcsJustRecovered
                || !s.isInLeadersRole()
                || (s.sync().isPresent() && !s.memory().sync().isSettled(s));
        Set<String> inSync = membersOfSync(s);
        urls.keySet().removeIf(name -> !keepAll && !inSync.contains(name));
        s.cluster().members().forEach(m -> m.apiUrl()
                .ifPresent(url -> urls.put(m.name().value(), url)));
        return new FailsafeMap(urls);
    }

    /** Returns the members of /sync. They must stay in /failsafe, as one may be the only node with all commits. */
    private static Set<String> membersOfSync(Situation s) {
        return StandbyNames.setOf(s.cluster().activeSync().stream()
                .flatMap(sync -> Stream.concat(sync.leader().stream(), sync.voters().stream())));
    }

    static Optional<Decision> sendRequests(Situation s) {
        FailsafeMemory failsafe = s.failsafe();
        // Moving the leader key to a new lease is no outage, and POST /failsafe would block promotions for a ttl.
        boolean moving = s.holdsKeyOnFormerLease()
                && failsafe.outage().isEmpty()
                && !s.node()
                        .guard()
                        .isNear(
                                s.times().stopMargin().plus(s.settings().retryTimeout()),
                                s.now().monotonicNanos());
        boolean dcsWorks = (s.iLead() || moving) && s.lease().error().isEmpty();
        if (dcsWorks
                || !failsafe.key().settled()
                || !s.postgres().runsAsPrimary()
                || s.node().isRunning(TaskKind.STOP)
                || !failsafe.outage().map(o -> isDue(s, o)).orElse(!s.nobodyLeads())) {
            return Optional.empty();
        }
        long now = s.now().monotonicNanos();
        FailsafeMap others = failsafe.key().members().without(s.me());
        return s.thenSleep(
                new Action.SendFailsafeRequests(others, SlotPlanner.positions(s, name -> true), now),
                allAccepted(s)
                        ? CONTINUE_AS_LEADER
                        : "DCS is not accessible; failsafe mode: asking these members to accept this primary: "
                                + others.apiUrls().keySet(),
                remember(s, failsafe.startingRoundAt(now)));
    }

    /**
     * Returns whether the failsafe requests to all members must be sent again. They are never resent in the HA cycle in
     * which the previous ones finish, because cycles are slow without the DCS and the later rules would never run.
     */
    private static boolean isDue(Situation s, FailsafeMemory.Outage outage) {
        Duration since = s.now().since(outage.roundStartNanos());
        Duration left = outage.right().leftAt(s.now().monotonicNanos());
        return outage.phase() == FailsafeMemory.Phase.ENDED
                && since.compareTo(BETWEEN_ROUNDS_MIN) >= 0
                && (since.compareTo(s.settings().loopWait()) >= 0 || since.compareTo(left.dividedBy(2)) >= 0);
    }

    static Optional<Decision> continueAsLeader(Situation s) {
        return allAccepted(s) ? advanceSlots(s).or(() -> s.waitBecause(CONTINUE_AS_LEADER, SOON)) : Optional.empty();
    }

    /**
     * Advances the slots of cascading standbys, which would otherwise retain WAL throughout a DCS outage. This is
     * attempted once after each round of POST /failsafe requests.
     */
    private static Optional<Decision> advanceSlots(Situation s) {
        return s.node()
                .failsafe()
                .round()
                .filter(round -> s.settings().useSlots() && s.failsafe().isIn(FailsafeMemory.Phase.JUST_ENDED))
                .map(round -> SlotPlanner.advanceCascading(s, round))
                .filter(plan -> !plan.isEmpty())
                .flatMap(plan -> s.thenSoon(new Action.SyncSlots(plan), CONTINUE_AS_LEADER, SOON));
    }

    private static boolean allAccepted(Situation s) {
        return s.failsafe()
                .outage()
                .filter(o -> o.right().exists() && o.missing().isEmpty())
                .isPresent();
    }

    private static Memory remember(Situation s, FailsafeMemory next) {
        return s.memory().with(s.memory().fencing().with(next));
    }
}
