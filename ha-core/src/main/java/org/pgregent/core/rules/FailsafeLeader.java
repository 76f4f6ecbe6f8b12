package org.pgregent.core.rules;

import java.time.Duration;
import java.util.Map;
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
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Versioned;

/** Failsafe mode on the primary: it keeps the key {@code failsafe}, and asks the members named there when the store is away. */
final class FailsafeLeader {

    private static final String GOES_ON =
            "continue to run as a leader because failsafe mode is enabled and all members are accessible";
    private static final Duration SOON = Duration.ofSeconds(1);
    private static final Duration BETWEEN_ROUNDS_MIN = Duration.ofMillis(250);

    private FailsafeLeader() {}

    static Optional<Decision> keepTheMap(Situation s) {
        FailsafeKeyMemory key = s.failsafe().key();
        // A new member has accepted nothing. So it is added only when agent and guard go by the lease alone.
        boolean byLease = s.failsafe().outage().isEmpty() && (s.paused() || s.guardCovers());
        // A write that keeps failing must leave passes for the rules below.
        boolean justTried = key.triedNanos()
                .map(at ->
                        s.now().since(at).compareTo(s.settings().retryTimeout().plus(SOON)) < 0)
                .orElse(false);
        if (!s.iLead() || !s.isInLeadersRole() || key.version().isEmpty() || !byLease || justTried) {
            return Optional.empty();
        }
        Optional<String> version = s.cluster().failsafe().map(Versioned::version);
        if (!s.settings().failsafeMode()) {
            return version.flatMap(seen -> s.then(
                    new Action.DeleteFailsafe(seen),
                    "failsafe_mode is off: deleting the failsafe key",
                    writing(s, FailsafeMap.EMPTY)));
        }
        FailsafeMap wanted = wanted(s);
        boolean there =
                wanted.equals(s.cluster().failsafeMap()) && key.triedNanos().isEmpty() && (key.settled() || s.paused());
        // The address of an absent voter is not known, and a first key without it would bar it.
        boolean lacksVoter = version.isEmpty()
                && s.sync().isPresent()
                && !(s.memory().sync().isSettled(s)
                        && StandbyNames.setOf(wanted.apiUrls().keySet().stream())
                                .containsAll(membersOfSync(s)));
        return there || lacksVoter || !wanted.names(s.me())
                ? Optional.empty()
                : s.then(
                        new Action.WriteFailsafe(wanted, version),
                        "writing the failsafe key: " + wanted.apiUrls().keySet(),
                        writing(s, wanted));
    }

    private static Memory writing(Situation s, FailsafeMap map) {
        return remember(
                s, s.failsafe().with(s.failsafe().key().writing(map, s.now().monotonicNanos())));
    }

    private static FailsafeMap wanted(Situation s) {
        // After an outage the members' keys have expired, and each agent needs a pass to write its own again.
        Duration aPass = s.settings().loopWait().plus(s.settings().retryTimeout());
        boolean justBack = s.memory()
                .store()
                .backNanos()
                .map(back -> s.now().since(back).compareTo(aPass) < 0)
                .orElse(false);
        SortedMap<String, String> urls = new TreeMap<>(s.cluster().failsafeMap().apiUrls());
        // A write of the key sync that got no answer may still add a member.
        boolean keepAll = justBack || s.sync().isPresent() && !s.memory().sync().isSettled(s);
        Set<String> inSync = membersOfSync(s);
        urls.keySet().removeIf(name -> !keepAll && !inSync.contains(name));
        s.cluster().members().forEach(m -> m.apiUrl()
                .ifPresent(url -> urls.put(m.name().value(), url)));
        return new FailsafeMap(urls);
    }

    /** A member of the key sync may be the only one with every commit, so it must stay able to lead. */
    private static Set<String> membersOfSync(Situation s) {
        return StandbyNames.setOf(s.cluster().activeSync().stream()
                .flatMap(sync -> Stream.concat(sync.leader().stream(), sync.voters().stream())));
    }

    /**
     * The DCS gets one retry_timeout, so that a dead standby and one slow answer of the DCS do not stop a primary. A primary that all
     * members have accepted before uses up that right, because the missing member may only be restarting.
     */
    static Optional<Decision> notAccepted(Situation s) {
        if (s.cluster().reachable()
                || !s.failsafe().isIn(FailsafeMemory.Phase.JUST_ENDED)
                || s.node().isRunning(TaskKind.STOP)) {
            return Optional.empty();
        }
        return s.failsafe()
                .outage()
                .filter(o -> !o.missing().isEmpty() && !o.right().exists())
                .filter(o ->
                        s.now().since(o.sinceNanos()).compareTo(s.settings().retryTimeout()) >= 0)
                .flatMap(o -> s.start(
                        new Action.StopPostgres(false),
                        "demoted self because DCS is not accessible and I was a leader",
                        s.memory().with(s.memory().fencing().stopping(true))));
    }

    static Optional<Decision> askTheMembers(Situation s) {
        FailsafeMemory failsafe = s.failsafe();
        // A round binds all standbys for one ttl, so there is none while the key is only being moved to a new lease.
        boolean moving = s.myFormerSelfLeads()
                && failsafe.outage().isEmpty()
                && !s.node()
                        .guard()
                        .isNear(
                                s.times().stopMargin().plus(s.settings().retryTimeout()),
                                s.now().monotonicNanos());
        boolean storeWorks = (s.iLead() || moving) && s.lease().trouble().isEmpty();
        if (storeWorks
                || !failsafe.key().settled()
                || !s.postgres().runsAsPrimary()
                || s.node().isRunning(TaskKind.STOP)
                || !failsafe.outage().map(o -> isDue(s, o)).orElse(!s.nobodyLeads())) {
            return Optional.empty();
        }
        long now = s.now().monotonicNanos();
        FailsafeMap others = failsafe.key().members().without(s.me());
        return s.thenSleep(
                new Action.AskFailsafe(others, slots(s), now),
                allAccepted(s)
                        ? GOES_ON
                        : "DCS is not accessible; failsafe mode: asking "
                                + others.apiUrls().keySet(),
                remember(s, failsafe.askingAt(now)));
    }

    /** Never in the pass in which a round ends: passes are slow without the store, and the rules below need their turn. */
    private static boolean isDue(Situation s, FailsafeMemory.Outage outage) {
        Duration since = s.now().since(outage.askedNanos());
        Duration left = outage.right().leftAt(s.now().monotonicNanos());
        return outage.phase() == FailsafeMemory.Phase.ENDED
                && since.compareTo(BETWEEN_ROUNDS_MIN) >= 0
                && (since.compareTo(s.settings().loopWait()) >= 0 || since.compareTo(left.dividedBy(2)) >= 0);
    }

    static Optional<Decision> goOn(Situation s) {
        return allAccepted(s) ? s.waitBecause(GOES_ON, SOON) : Optional.empty();
    }

    private static boolean allAccepted(Situation s) {
        return s.failsafe()
                .outage()
                .filter(o -> o.right().exists() && o.missing().isEmpty())
                .isPresent();
    }

    private static Map<String, Lsn> slots(Situation s) {
        Map<String, Lsn> slots = new TreeMap<>();
        s.postgres().slots().stream()
                .filter(slot -> slot.physical() && !slot.temporary())
                .forEach(slot -> slot.restartLsn().ifPresent(lsn -> slots.put(slot.name(), lsn)));
        s.postgres().wal().written().ifPresent(lsn -> slots.put(s.me().slotName(), lsn));
        return slots;
    }

    private static Memory remember(Situation s, FailsafeMemory next) {
        return s.memory().with(s.memory().fencing().with(next));
    }
}
