package org.pgregent.core.race;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import org.pgregent.core.decide.RaceMemory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;

/**
 * Signs that a former primary may still write, or may come back with WAL that others lack. Each is the reason to wait, or empty.
 *
 * <p>As a rule the leader key and the member key of a node hang on one lease and end together, and its guard has ended PostgreSQL by then.
 * The cases here are those in which only the leader key is gone.
 */
public final class FormerPrimary {

    private FormerPrimary() {}

    /** A member answers that it is a primary. */
    public static Optional<String> isAlive(Situation s) {
        return s.node().peers().answers().stream()
                .filter(PeerAnswer::writable)
                .findFirst()
                .map(primary -> "Primary (%s) is still alive".formatted(primary.name()));
    }

    /**
     * A member does not answer, and by its record it is a primary or was about to be one. Example: a person deletes the leader key of n1,
     * whose agent hangs. n1 writes until its guard's deadline, and its member key is there until then.
     */
    public static Optional<String> isSilent(Situation s) {
        Set<NodeName> heard = s.node().peers().answers().stream()
                .filter(a -> a.reachable() || a.down())
                .map(PeerAnswer::name)
                .collect(Collectors.toSet());
        List<MemberView> others = s.cluster().members().stream()
                .filter(m -> !m.name().equals(s.me()) && m.leaseId().isPresent())
                .toList();
        Optional<String> promoted = others.stream()
                .filter(MemberView::mayBecomePrimary)
                .findFirst()
                .map(m ->
                        "%s was about to be promoted: not racing before it says what became of that, or its lease is over"
                                .formatted(m.name()));
        if (promoted.isPresent()) {
            return promoted;
        }
        return others.stream()
                .filter(m -> !heard.contains(m.name()))
                .filter(m -> m.saysPrimary() && !m.saysDown() && !handsOver(m) || mayHaveBeenPromoted(s, m))
                .findFirst()
                .map(m ->
                        "not racing: %s was primary or last leader and does not answer; waiting for its lease to expire"
                                .formatted(m.name()));
    }

    /** A Patroni gives up the key when all is written, and calls itself a primary until its postmaster has ended. */
    private static boolean handsOver(MemberView member) {
        return !member.isOfThisProgram() && member.state().equals("stopping");
    }

    /** It had the leader key, and may have become primary after it wrote its member key. One lease later that is over. */
    private static boolean mayHaveBeenPromoted(Situation s, MemberView member) {
        return s.memory().store().lastLeader().equals(Optional.of(member.name()))
                && !member.saysDown()
                && !member.state().equals("stopping")
                && leaderlessFor(s).compareTo(s.settings().ttl()) < 0;
    }

    /** A Patroni that hands over gives up the key first, and writes a moment later that it is no primary any more. */
    static Duration untilItMayHaveSaidMore(Situation s) {
        return leaderlessFor(s).compareTo(Race.SOON.multipliedBy(2)) < 0 ? Duration.ofMillis(200) : Race.SOON;
    }

    static Duration leaderlessFor(Situation s) {
        return s.now().since(s.memory().store().leaderlessSince().orElse(s.now().monotonicNanos()));
    }

    /**
     * The store has lost its data, and with it who led. That node may write for as long as its lease would have lasted, and its agent, which
     * would say so, may be gone.
     */
    static Optional<String> isForgottenByTheStore(Situation s) {
        if (s.cluster().status().isPresent()) {
            return Optional.empty();
        }
        Optional<String> outside = isInAnotherStore(s);
        Duration left = s.settings().ttl().minus(leaderlessFor(s));
        boolean waited = s.memory().store().ledWithoutStatus() || left.isZero() || left.isNegative();
        return outside.isPresent() || waited
                ? outside
                : Optional.of(
                        "no status key tells of a former one: not racing before a lease of it would be over, %d s more"
                                .formatted(left.toSeconds()));
    }

    /** Example: n3 streams from n2, and n2 from n1, which leads in another store. Only n2's record tells n3 of n1. */
    public static Optional<String> isInAnotherStore(Situation s) {
        return s.cluster().members().stream()
                .filter(MemberView::followsOutside)
                .findFirst()
                .map(m -> "%s follows %s, which is there and no member in this store"
                        .formatted(m.name(), m.fields().get(MemberView.OUTSIDE)));
    }

    /**
     * All nodes or the store were down, and this node is back early. The former leader may be back in a moment, with the WAL it wrote last.
     */
    static Optional<String> mayComeBack(Situation s) {
        return s.memory().store().lastLeader().isPresent() ? mayReturnAfterAnOutage(s) : afterTheStart(s);
    }

    private static Optional<String> afterTheStart(Situation s) {
        Duration up = s.now().since(s.memory().startedNanos());
        Duration left = s.settings().ttl().minus(up);
        return s.memory()
                .race()
                .followed()
                .filter(name -> !name.equals(s.me()) && !left.isNegative())
                .filter(name ->
                        s.cluster().member(name).map(m -> !m.isRunning()).orElse(true))
                .map(name -> "this agent has just begun: giving %s, that was followed before, %d s to come back"
                        .formatted(name, left.toSeconds()));
    }

    /**
     * All leases have ended, and with them the members' keys. Example: in pause n1 is primary and needs no lease. Then the store is away for long, and
     * the pause ends. Only n1 itself can tell that it still writes.
     */
    static Optional<String> mayReturnAfterAnOutage(Situation s) {
        // By then every agent that lives has woken up, or has given up a call that hung, and has read the DCS again.
        Duration enough = Collections.max(
                        List.of(s.settings().loopWait(), s.settings().retryTimeout()))
                .plusSeconds(2);
        boolean justBack = s.memory()
                .store()
                .backNanos()
                .map(back -> s.now().since(back).compareTo(enough) <= 0)
                .orElse(false);
        return s.memory()
                .store()
                .lastLeader()
                .filter(name -> justBack
                        && !name.equals(s.me())
                        && s.cluster().member(name).flatMap(MemberView::leaseId).isEmpty())
                .map(name -> "the store was away until a moment ago: giving %s, that led before, time to come back"
                        .formatted(name));
    }

    /** {@code primary_race_backoff}: wait for the last WAL of a primary that lost only its key. */
    static Optional<String> stillSendsWal(Situation s) {
        Duration backoff = s.settings().primaryRaceBackoff();
        Duration passed = leaderlessFor(s);
        Optional<RaceMemory.Received> received = s.memory().race().received();
        boolean moved = s.postgres().isStreaming()
                && received.map(r -> s.now()
                                        .since(r.sinceNanos())
                                        .compareTo(s.settings().loopWait())
                                <= 0)
                        .orElse(false);
        boolean firstLoop = passed.compareTo(s.settings().loopWait()) < 0;
        return passed.compareTo(backoff) < 0
                        && received.isPresent()
                        && s.order().isEmpty()
                        && (firstLoop || moved)
                ? Optional.of("My (%s) wal position moved since last heart beat loop, %d seconds until leader race"
                        .formatted(s.me(), backoff.minus(passed).toSeconds()))
                : Optional.empty();
    }
}
