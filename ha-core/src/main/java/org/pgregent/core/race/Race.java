package org.pgregent.core.race;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.Timeline;

/**
 * Whether this node may take the leader key, and whether it may keep it for its promotion. Each case is a list of questions; the first one
 * with an answer decides. Example: n1 led and is gone. n2 and n3 ask each other how far they are. n2 has more WAL, so n3 loses, n2 wins and
 * creates the leader key. Before n2 is promoted, the race is judged once more, on answers that are at most 2 s old.
 */
public final class Race {

    static final Duration SOON = Duration.ofSeconds(1);

    private Race() {}

    /** No node leads, and none was named by hand. */
    public static Verdict election(Situation s) {
        return first(
                () -> lost(Eligibility.objection(me(s), s.cluster(), s.settings())),
                () -> wait(FormerPrimary.isForgottenByTheStore(s), SOON),
                () -> wait(FormerPrimary.mayComeBack(s), SOON),
                () -> wait(FormerPrimary.stillSendsWal(s), SOON),
                () -> unanswered(s, leaderlessSince(s), Duration.ofMillis(200)),
                () -> wait(FormerPrimary.isSilent(s), FormerPrimary.untilItMayHaveSaidMore(s)),
                () -> lostTo(better(s, name -> false)),
                () -> lostTo(Votes.lacking(s)));
    }

    /** No node leads, and a person ordered a switchover or failover. Every node asks this, also the candidate that the order names. */
    public static Verdict byOrder(Situation s) {
        return first(
                () -> lost(Eligibility.misplaced(me(s), s.cluster(), s.settings())),
                () -> wait(FormerPrimary.isForgottenByTheStore(s), SOON),
                () -> wait(FormerPrimary.mayReturnAfterAnOutage(s), SOON),
                () -> unanswered(s, leaderlessSince(s), Duration.ofMillis(100)),
                () -> lostTo(FormerPrimary.isAlive(s)),
                () -> wait(FormerPrimary.isSilent(s), FormerPrimary.untilItMayHaveSaidMore(s)),
                () -> s.isForcedToLead() ? Optional.empty() : mayLackCommits(s));
    }

    /**
     * This node has the leader key and is about to put its name into the key sync. Votes count only if they were given since it has the
     * leader key: before that, another primary may have acknowledged more.
     */
    public static Verdict beforeClaim(Situation s) {
        long since = s.memory().sync().leadsSince().orElseThrow();
        return first(
                () -> Votes.needed(s) > 0 ? unanswered(s, since, Duration.ofMillis(100)) : Optional.empty(),
                () -> mayLackCommits(s));
    }

    private static Optional<Verdict> mayLackCommits(Situation s) {
        return lost(Eligibility.asynchronous(me(s), s.cluster(), s.settings())).or(() -> lostTo(Votes.lacking(s)));
    }

    /**
     * This node has the leader key and is about to be promoted. It may have slept since the race, and another node may have led and gone.
     *
     * @param except a node that handed over: its position does not count, but that it is a primary does
     */
    public static Verdict again(Situation s, Predicate<NodeName> except) {
        return first(
                () -> lost(Eligibility.objection(me(s), s.cluster(), s.settings())),
                () -> unanswered(s, s.memory().startedNanos(), Duration.ofMillis(200)),
                () -> lostTo(FormerPrimary.isSilent(s)),
                () -> lostTo(better(s, except)));
    }

    /** The same for a node that a person named: others may have more WAL than it. */
    public static Verdict againByOrder(Situation s) {
        Optional<Verdict> misplaced = lost(Eligibility.misplaced(me(s), s.cluster(), s.settings()));
        return misplaced.orElseGet(() -> noPrimary(s));
    }

    /** After a restart PostgreSQL reports less WAL than it has, so this only checks that no other node is primary. */
    public static Verdict noPrimary(Situation s) {
        return first(
                () -> unanswered(s, s.memory().startedNanos(), Duration.ofMillis(200)),
                () -> lostTo(FormerPrimary.isAlive(s)),
                () -> lostTo(FormerPrimary.isSilent(s)));
    }

    /** This node leads and considers stepping down. It has lost if another member would win the election that follows. */
    public static Verdict successor(Situation s) {
        long since = s.memory().leader().brokenSince().orElse(s.memory().startedNanos());
        // A primary that hangs is killed first. If its vote is then missing, it is started again instead of being
        // replaced.
        boolean mayVote = s.postgres().standbySignal() || s.postgres().runsAsPrimary();
        return first(
                () -> lostTo(s.node().peers().since(since, s.now(), s.settings().ttl()).stream()
                        .filter(answer -> others(s).contains(answer.name()) && !answer.writable())
                        .filter(answer -> Eligibility.objection(Candidate.of(answer), s.cluster(), s.settings())
                                .isEmpty())
                        .filter(answer -> Votes.wouldElect(s, answer, mayVote))
                        .findFirst()
                        .map(answer -> answer.name() + " can lead")),
                () -> unanswered(s, since, Duration.ofMillis(200)));
    }

    /** Whether the members' answers show that this one has every synchronous commit; true in asynchronous mode. */
    public static boolean hasAllCommits(Situation s, PeerAnswer member) {
        return s.sync().isEmpty()
                || s.syncAdmits(member.name()) && !member.abstains() && Votes.wouldElect(s, member, false);
    }

    @SafeVarargs
    private static Verdict first(Supplier<Optional<Verdict>>... questions) {
        for (Supplier<Optional<Verdict>> question : questions) {
            Optional<Verdict> answer = question.get();
            if (answer.isPresent()) {
                return answer.get();
            }
        }
        return new Verdict.Won();
    }

    private static Candidate me(Situation s) {
        return Candidate.of(s.node());
    }

    private static Optional<Verdict> lost(Optional<Objection> objection) {
        return objection.map(o -> new Verdict.Lost(o.byItself()));
    }

    private static Optional<Verdict> lostTo(Optional<String> reason) {
        return reason.map(Verdict.Lost::new);
    }

    private static Optional<Verdict> wait(Optional<String> reason, Duration atMost) {
        return reason.map(why -> new Verdict.Wait(why, atMost));
    }

    private static long leaderlessSince(Situation s) {
        return s.memory().store().leaderlessSince().orElse(s.now().monotonicNanos());
    }

    // --- the members' answers -------------------------------------------------------------------------------------

    /** All members with a REST interface. Also those that may not lead themselves: one of them may be the primary. */
    public static List<NodeName> others(Situation s) {
        return s.cluster().members().stream()
                .filter(m -> !m.name().equals(s.me()) && m.apiUrl().isPresent())
                .map(MemberView::name)
                .toList();
    }

    /** Each of them must have been asked after that moment and at most 2 s ago. That it could not be reached is an answer, too. */
    private static Optional<Verdict> unanswered(Situation s, long since, Duration atMost) {
        List<NodeName> others = others(s);
        Set<NodeName> heard =
                s.node().peers().answers().stream().map(PeerAnswer::name).collect(Collectors.toSet());
        if (others.isEmpty() || s.node().peers().countFor(since, s.now()) && heard.containsAll(others)) {
            return Optional.empty();
        }
        return Optional.of(
                s.node().peers().pending()
                        ? new Verdict.Wait("waiting for the members' answers", atMost)
                        : new Verdict.Ask(others));
    }

    private static Optional<String> better(Situation s, Predicate<NodeName> except) {
        List<NodeName> others = others(s);
        return s.node().peers().answers().stream()
                .filter(a -> others.contains(a.name()) && !(except.test(a.name()) && !a.writable()))
                .map(a -> better(s, a))
                .flatMap(Optional::stream)
                .findFirst();
    }

    /**
     * Whether this node stands back if that member is ahead. In synchronous mode only for voters. The leader in the key sync needs
     * no votes, so it stands back only if the other one can get them: its own disk may have been set back to a snapshot.
     */
    public static boolean isRival(Situation s, PeerAnswer peer) {
        return Eligibility.unavailable(Candidate.of(peer)).isEmpty()
                && s.sync()
                        .map(sync -> sync.isVoter(peer.name())
                                && !peer.abstains()
                                && (!sync.isLeader(s.me()) || s.nobodyLeads() && Votes.canBeHad(s, sync)))
                        .orElse(true);
    }

    /** Why this member should rather lead than this node, if it should. */
    public static Optional<String> better(Situation s, PeerAnswer peer) {
        if (peer.reachable() && peer.writable()) {
            return Optional.of("Primary (%s) is still alive".formatted(peer.name()));
        }
        if (!isRival(s, peer)) {
            return Optional.empty();
        }
        Timeline mine = s.postgres().wal().timeline().orElseThrow();
        Timeline theirs = peer.timeline().orElse(mine);
        if (mine.isBefore(theirs)) {
            return Optional.of("Timeline %s of %s is ahead of my timeline %s".formatted(theirs, peer.name(), mine));
        }
        Lsn myPosition = s.postgres().wal().position().orElseThrow();
        Lsn theirPosition = peer.position().orElse(Lsn.ZERO);
        if (theirs.equals(mine) && theirPosition.isAfter(myPosition)) {
            return Optional.of("Wal position of %s is ahead of my wal position".formatted(peer.name()));
        }
        boolean preferred = theirs.equals(mine)
                && !theirPosition.isZero()
                && theirPosition.equals(myPosition)
                && peer.tags().failoverPriority() > s.node().tags().failoverPriority()
                // It had the key and gave it up, perhaps because its pre_promote fails each time.
                && !s.memory().store().lastLeader().equals(Optional.of(peer.name()));
        return preferred
                ? Optional.of("%s has equally tolerable WAL position and priority %d, while this node has priority %d"
                        .formatted(
                                peer.name(),
                                peer.tags().failoverPriority(),
                                s.node().tags().failoverPriority()))
                : Optional.empty();
    }
}
