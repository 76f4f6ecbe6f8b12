package org.pgregent.core.race;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.function.Supplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.Timeline;

/**
 * The leader election. It decides whether this node may acquire the leader key, and is repeated with fresh responses from the members before the promotion. Each method runs a list of checks, and the first verdict decides.
 */
public final class Race {

    static final Duration SOON = Duration.ofSeconds(1);

    private Race() {}

    /** Evaluates an automatic election: there is no leader, and no operator has named a candidate. */
    public static Verdict evaluate(Situation s) {
        // A standby leader discards no WAL, so its election need not wait for a former leader's last WAL.
        boolean promotes = !s.inStandbyCluster();
        return firstVerdict(
                () -> lost(Eligibility.objection(me(s), s.cluster(), s.settings())),
                () -> wait(FormerPrimary.checkDcsDataLoss(s), SOON),
                () -> wait(FormerPrimary.checkStartingMembers(s), SOON),
                () -> wait(FormerPrimary.mayComeBack(s).filter(why -> promotes), SOON),
                () -> wait(FormerPrimary.stillSendsWal(s).filter(why -> promotes), SOON),
                () -> requireResponses(s, leaderlessSince(s), Duration.ofMillis(200)),
                () -> wait(FormerPrimary.checkUnreachable(s), FormerPrimary.recheckDelay(s)),
                () -> lostTo(FormerPrimary.checkStillPrimary(s)),
                () -> lostTo(reasonToYield(s, name -> false)),
                () -> lostTo(Votes.checkQuorum(s)));
    }

    /** Evaluates the election for a requested switchover or failover, on every node including the candidate. */
    public static Verdict evaluateRequest(Situation s) {
        return firstVerdict(
                () -> lost(Eligibility.checkTimeline(me(s), s.cluster(), s.settings())),
                () -> wait(FormerPrimary.checkDcsDataLoss(s), SOON),
                () -> wait(FormerPrimary.checkStartingMembers(s).filter(why -> !s.isFailoverCandidate()), SOON),
                () -> wait(FormerPrimary.mayReturnAfterAnOutage(s), SOON),
                () -> requireResponses(s, leaderlessSince(s), Duration.ofMillis(100)),
                () -> lostTo(FormerPrimary.checkStillPrimary(s)),
                () -> wait(FormerPrimary.checkUnreachable(s), FormerPrimary.recheckDelay(s)),
                () -> s.isFailoverCandidate() ? Optional.empty() : mayLackCommits(s));
    }

    /**
     * Checks whether this node may write itself into the /sync key as leader. Only votes received after it acquired the
     * leader key count, because until then another primary may have acknowledged more commits.
     */
    public static Verdict checkBeforeSyncClaim(Situation s) {
        long since = s.memory().sync().leadsSince().orElseThrow();
        return firstVerdict(
                () -> Votes.needed(s) > 0 ? requireResponses(s, since, Duration.ofMillis(100)) : Optional.empty(),
                () -> mayLackCommits(s));
    }

    private static Optional<Verdict> mayLackCommits(Situation s) {
        return lost(Eligibility.checkSynchronous(me(s), s.cluster(), s.settings()))
                .or(() -> lostTo(Votes.checkQuorum(s)));
    }

    /**
     * Repeats the election before the promotion: this process may have been frozen while another node was leader.
     * {@code except} matches a switchover's former leader, whose WAL position is ignored unless it is still primary.
     */
    public static Verdict recheck(Situation s, Predicate<NodeName> except) {
        return firstVerdict(
                () -> lost(Eligibility.objection(me(s), s.cluster(), s.settings())),
                () -> requireResponses(s, s.memory().startedNanos(), Duration.ofMillis(200)),
                () -> lostTo(FormerPrimary.checkUnreachable(s)),
                () -> lostTo(reasonToYield(s, except)));
    }

    /** Repeats the checks before promoting a candidate named by an operator. Other nodes may have more WAL. */
    public static Verdict recheckRequest(Situation s) {
        Optional<Verdict> badTimeline = lost(Eligibility.checkTimeline(me(s), s.cluster(), s.settings()));
        return badTimeline.orElseGet(() -> checkNoOtherPrimary(s));
    }

    /** Checks only that no other primary runs. LSNs are not compared: a restarted standby's LSN is too low. */
    public static Verdict checkNoOtherPrimary(Situation s) {
        return firstVerdict(
                () -> requireResponses(s, s.memory().startedNanos(), Duration.ofMillis(200)),
                () -> lostTo(FormerPrimary.checkStillPrimary(s)),
                () -> lostTo(FormerPrimary.checkUnreachable(s)));
    }

    /** Returns {@link Verdict.Lost} if another member would win the election after this leader stepped down. */
    public static Verdict checkForSuccessor(Situation s) {
        long since = s.memory().leader().brokenSince().orElse(s.memory().startedNanos());
        // This node's vote counts if it can start again as a standby, as a hanging primary does after it is killed.
        // A standby abstains while it rejects the agent.
        boolean mayVote = s.hasData()
                && (s.postgres().standbySignal() && !s.postgres().rejectsAgent()
                        || s.postgres().runsAsPrimary());
        return firstVerdict(
                () -> lostTo(s.node().peers().since(since, s.now(), s.settings().ttl()).stream()
                        .filter(answer -> others(s).contains(answer.name()) && !answer.writable())
                        .filter(answer -> Eligibility.objection(Candidate.of(answer), s.cluster(), s.settings())
                                .isEmpty())
                        .filter(answer -> !lagsAfterRelease(s, Candidate.of(answer)))
                        .filter(answer -> Votes.wouldElect(s, answer, mayVote))
                        .findFirst()
                        .map(answer -> answer.name() + " can become the leader")),
                () -> requireResponses(s, since, Duration.ofMillis(200)));
    }

    /**
     * A leader publishes its shutdown checkpoint when it releases the key, and that position may be far beyond the one
     * in the DCS. A standby cluster is exempt, because its members then catch up from the source.
     */
    private static boolean lagsAfterRelease(Situation s, Candidate candidate) {
        return !s.inStandbyCluster()
                && s.postgres()
                        .shutdownCheckpoint()
                        .flatMap(end -> candidate.position().map(own -> own.behind(end)))
                        .flatMap(lag -> Eligibility.checkLag(candidate, lag, s.cluster(), s.settings()))
                        .isPresent();
    }

    /** Returns whether the member is known to have every synchronous commit; true in asynchronous mode. */
    public static boolean hasAllCommits(Situation s, PeerAnswer member) {
        return s.sync().isEmpty()
                || s.syncAdmits(member.name()) && !member.abstains() && Votes.wouldElect(s, member, false);
    }

    /** Returns whether the member would get enough votes for a quorum election, including this node's. */
    public static boolean wouldGetVotes(Situation s, PeerAnswer member) {
        return Votes.wouldElect(s, member, true);
    }

    @SafeVarargs
    private static Verdict firstVerdict(Supplier<Optional<Verdict>>... checks) {
        for (Supplier<Optional<Verdict>> check : checks) {
            Optional<Verdict> answer = check.get();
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
        return objection.map(o -> new Verdict.Lost(o.ownMessage()));
    }

    private static Optional<Verdict> lostTo(Optional<String> reason) {
        return reason.map(Verdict.Lost::new);
    }

    private static Optional<Verdict> wait(Optional<String> reason, Duration atMost) {
        return reason.map(why -> new Verdict.Wait(why, atMost));
    }

    private static long leaderlessSince(Situation s) {
        return s.memory().dcs().leaderlessSince().orElse(s.now().monotonicNanos());
    }

    /** Returns all other members with a REST API URL, even ineligible ones, since any may be the primary. */
    public static List<NodeName> others(Situation s) {
        return s.cluster().members().stream()
                .filter(m -> !m.name().equals(s.me()) && m.apiUrl().isPresent())
                .map(MemberView::name)
                .toList();
    }

    static List<NodeName> nodesToQuery(Situation s) {
        return Stream.concat(others(s).stream(), FormerPrimary.withoutMemberKey(s).stream())
                .toList();
    }

    /**
     * Defers the verdict until all other members have been queried after {@code since} and at most 2 s ago. A failed
     * connection counts as a response.
     */
    private static Optional<Verdict> requireResponses(Situation s, long since, Duration atMost) {
        List<NodeName> nodes = nodesToQuery(s);
        Set<NodeName> responded =
                s.node().peers().answers().stream().map(PeerAnswer::name).collect(Collectors.toSet());
        if (nodes.isEmpty() || s.node().peers().areFresh(since, s.now()) && responded.containsAll(others(s))) {
            return Optional.empty();
        }
        return Optional.of(
                s.node().peers().pending()
                        ? new Verdict.Wait("waiting for the other members' answers to the status query", atMost)
                        : new Verdict.QueryMembers(nodes));
    }

    private static Optional<String> reasonToYield(Situation s, Predicate<NodeName> except) {
        List<NodeName> others = others(s);
        return s.node().peers().answers().stream()
                .filter(a -> others.contains(a.name()) && !(except.test(a.name()) && !a.writable()))
                .map(a -> reasonToYield(s, a))
                .flatMap(Optional::stream)
                .findFirst();
    }

    /**
     * Returns whether the peer competes with this node in the election. In synchronous mode, only standbys in the /sync key compete. Even the leader named in that key can have less WAL than they do, after a restore from a snapshot. That leader yields only if enough standbys are reachable to elect the peer.
     */
    public static boolean isRival(Situation s, PeerAnswer peer) {
        return Eligibility.checkAvailability(Candidate.of(peer)).isEmpty()
                && s.sync()
                        .map(sync -> sync.isVoter(peer.name())
                                && !peer.abstains()
                                && (!sync.isLeader(s.me()) || s.nobodyLeads() && Votes.isQuorumReachable(s, sync)))
                        .orElse(true);
    }

    public static Optional<String> reasonToYield(Situation s, PeerAnswer peer) {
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
                // Do not yield to the last leader's priority: it released the leader key and may fail again.
                && !s.memory().dcs().lastLeader().equals(Optional.of(peer.name()))
                // When a standby cluster is promoted, its standby leader becomes the primary whatever its priority.
                && !(s.iLead() && s.cluster().lastLeaderWasStandby());
        return preferred ? Optional.of(describePriority(s, peer.name(), peer.tags())) : Optional.empty();
    }

    public static String describePriority(Situation s, NodeName other, Tags tags) {
        return "%s has equally tolerable WAL position and priority %d, while this node has priority %d"
                .formatted(other, tags.failoverPriority(), s.node().tags().failoverPriority());
    }
}
