package org.pgregent.core.race;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.pgregent.core.decide.PromotionMemory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.Floors;
import org.pgregent.core.model.Floors.Floor;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.WalEnd;

/**
 * Decides whether a node may become the primary. It asks three questions: can the node be promoted, is the former
 * primary stopped, and does the node have the acknowledged commits? A request for a failover waives the last, and
 * nothing waives the others. The same check runs in the election, again before the promotion, and for the members that
 * a leader considers as its successors.
 */
public final class PromotionCheck {

    private static final Duration ANSWERS_SOON = Duration.ofMillis(100);

    private PromotionCheck() {}

    /**
     * Checks this standby, before or after it has acquired the leader key. The check is repeated then, because this
     * process may have been frozen while another node was the leader.
     *
     * @param requested whether a request chooses among the standbys, instead of their WAL positions
     */
    public static Verdict evaluate(Situation s, boolean requested) {
        Candidate me = me(s);
        boolean waived = requested && s.isFailoverCandidate();
        return firstVerdict(
                () -> lost(Eligibility.checkPromotable(me)),
                () -> waived ? Optional.empty() : lost(checkCommits(s, me, requested)),
                () -> s.iLead() ? Optional.empty() : awaitFormerPrimary(s, requested, waived),
                () -> Race.requireResponses(s, answersSince(s), ANSWERS_SOON),
                () -> FormerPrimary.checkStillPrimary(s).map(Verdict.Lost::new),
                () -> FormerPrimary.checkUnreachable(s)
                        .map(why -> s.iLead()
                                ? new Verdict.Lost(why)
                                : new Verdict.Wait(why, FormerPrimary.recheckDelay(s))),
                () -> requested
                        ? Optional.empty()
                        : Race.reasonToYield(s, me.walEnd().orElseThrow()).map(Verdict.Lost::new),
                () -> waived ? betterCandidate(s, me) : Votes.checkQuorum(s).map(Verdict.Lost::new));
    }

    /**
     * Describes this node as a candidate. If an earlier check has recorded the end of its WAL, that position is used,
     * because a standby that exited during its promotion reports too little WAL after it restarts.
     */
    private static Candidate me(Situation s) {
        return s.memory()
                .promotion()
                .check()
                .flatMap(PromotionMemory.Check::walEnd)
                .map(end -> Candidate.of(s.node(), Optional.of(end.timeline()), Optional.of(end.position())))
                .orElseGet(() -> Candidate.of(s.node()));
    }

    /**
     * Checks that this node has the required commits. If the promotion was requested, the limit on the lag is ignored,
     * because a switchover requires all WAL anyway.
     */
    private static Optional<Objection> checkCommits(Situation s, Candidate me, boolean requested) {
        return Eligibility.checkCommits(me, s.cluster(), s.settings())
                .filter(objection -> !requested || objection.clause() != Objection.Clause.LAGGING);
    }

    private static Optional<Verdict> awaitFormerPrimary(Situation s, boolean requested, boolean waived) {
        Optional<String> reason = FormerPrimary.checkDcsDataLoss(s);
        if (reason.isEmpty() && !waived) {
            reason = FormerPrimary.checkStartingMembers(s);
        }
        if (reason.isEmpty()) {
            reason = formerPrimaryMayReturn(s, requested);
        }
        return reason.map(why -> new Verdict.Wait(why, Race.SOON));
    }

    private static Optional<String> formerPrimaryMayReturn(Situation s, boolean requested) {
        if (requested) {
            return FormerPrimary.mayReturnAfterAnOutage(s);
        }
        // A standby leader discards no WAL, so its election need not wait for a former leader's last WAL.
        if (s.inStandbyCluster()) {
            return Optional.empty();
        }
        return FormerPrimary.mayComeBack(s).or(() -> FormerPrimary.stillSendsWal(s));
    }

    /**
     * Returns the time from which the other members' answers count. If this node has the leader key and needs votes,
     * only answers since it acquired the key count, because until then another primary could still commit.
     */
    private static long answersSince(Situation s) {
        if (!s.iLead()) {
            return s.memory().dcs().leaderlessSince().orElse(s.now().monotonicNanos());
        }
        Optional<Long> leadsSince = s.memory().sync().leadsSince();
        if (leadsSince.isPresent() && Votes.needed(s) > 0) {
            return leadsSince.get();
        }
        return s.memory().startedNanos();
    }

    /**
     * Whether this node may lack synchronous commits, so that it can win only through a failover request. Call this
     * only after {@link #evaluate} has reached a verdict.
     */
    public static boolean mayLackCommits(Situation s) {
        if (!s.settings().sync().isOn()) {
            return false;
        }
        return Eligibility.checkCommits(me(s), s.cluster(), s.settings()).isPresent()
                || Votes.checkQuorum(s).isPresent();
    }

    /**
     * Rejects the candidate of a failover if another standby has acknowledged commits that the candidate lacks. The
     * verdict names the standby to promote instead.
     */
    private static Optional<Verdict> betterCandidate(Situation s, Candidate me) {
        if (s.isForcedCandidate() || !mayLackCommits(s)) {
            return Optional.empty();
        }
        return standbyWithMoreCommits(s, me)
                .map(better -> new Verdict.Lost(
                        "%s has acknowledged commits that %s lacks".formatted(better, me.name()), Optional.of(better)));
    }

    /** Returns the standby that a failover to the candidate must promote instead, according to the members' answers. */
    private static Optional<NodeName> standbyWithMoreCommits(Situation s, Candidate candidate) {
        boolean belowFloor =
                Eligibility.checkFloor(candidate, s.cluster(), s.settings()).isPresent();
        return s.node().peers().answers().stream()
                .filter(answer -> Race.others(s).contains(answer.name()) && !answer.writable())
                .filter(answer -> belowFloor || !wasPromotedWithoutElection(s, answer, candidate))
                .map(Candidate::of)
                .filter(other -> Eligibility.checkPromotable(other).isEmpty() && isAhead(other, candidate))
                .filter(other ->
                        Eligibility.checkFloor(other, s.cluster(), s.settings()).isEmpty())
                .filter(other -> s.syncAdmits(other.name()) || belowFloor)
                .reduce((one, other) ->
                        other.walEnd().orElseThrow().isAheadOf(one.walEnd().orElseThrow()) ? other : one)
                .map(Candidate::name);
    }

    private static boolean isAhead(Candidate other, Candidate candidate) {
        WalEnd reach = candidate.reach().or(candidate::walEnd).orElseThrow();
        return other.walEnd().orElseThrow().isAheadOf(reach);
    }

    /**
     * A standby that was promoted with pg_ctl has a later timeline, but that timeline may have branched off before
     * the cluster's last commits.
     */
    private static boolean wasPromotedWithoutElection(Situation s, PeerAnswer other, Candidate candidate) {
        Timeline recorded = s.cluster().highestReservedTimeline().orElse(new Timeline(1));
        return s.sync().filter(key -> key.isLeader(other.name())).isEmpty()
                && other.timeline()
                        .filter(recorded::isBefore)
                        .filter(candidate.walEnd().orElseThrow().timeline()::isBefore)
                        .isPresent();
    }

    /**
     * Checks this leader before its stopped primary starts again. The leader key rules out another primary, but this
     * node's disk may have been reverted, to a snapshot for example. To detect that, the members are queried once after
     * the agent has started.
     */
    public static Verdict beforeRestart(Situation s) {
        Optional<WalEnd> end = s.postgres().wal().disk().end();
        if (end.isEmpty()) {
            return new Verdict.Won();
        }
        boolean queryHasFinished =
                s.node().peers().queriedNanos().isPresent() && !s.node().peers().pending();
        boolean asked = s.memory().race().elected() || queryHasFinished;
        return firstVerdict(
                () -> belowPublished(s, end.get())
                        .or(() -> memberAhead(s, end.get()))
                        .or(() -> laterPrimary(s, end.get()))
                        .map(Verdict.Lost::new),
                () -> asked
                        ? Optional.empty()
                        : Race.requireResponses(s, s.memory().startedNanos(), ANSWERS_SOON));
    }

    /**
     * Looks for evidence that another node became the primary after this one. Holding the leader key does not rule that
     * out, because the DCS may have been restored to a time when this node was the leader.
     */
    private static Optional<String> laterPrimary(Situation s, WalEnd end) {
        Optional<Timeline> known = s.cluster().timeline();
        if (s.cluster().outdated() && known.isPresent() && end.timeline().isBefore(known.get())) {
            return Optional.of(
                    "this node's WAL ends at %s, but the cluster was on timeline %s".formatted(end, known.get()));
        }
        if (!s.node().peers().areFresh(s.memory().startedNanos(), s.now())) {
            return Optional.empty();
        }
        return s.node().peers().answers().stream()
                .filter(answer -> answer.writable() || isOnLaterTimeline(s, answer, end))
                .findFirst()
                .map(answer -> "this node's WAL ends at %s, but %s is a primary or on a later timeline"
                        .formatted(end, answer.name()));
    }

    /**
     * Whether the member is on a later timeline than this node. A machine that {@code regent recover} has removed does
     * not count, because the cluster has abandoned that machine's timelines.
     */
    private static boolean isOnLaterTimeline(Situation s, PeerAnswer answer, WalEnd end) {
        boolean removed = s.node().membership().recovery().returned().containsKey(answer.name())
                && s.cluster().member(answer.name()).isEmpty();
        return !removed && answer.timeline().filter(end.timeline()::isBefore).isPresent();
    }

    /**
     * Checks that this running primary still has the WAL up to the position that it published in the DCS. If not,
     * returns a description of the loss.
     */
    public static Optional<String> checkRunningPrimary(Situation s) {
        if (s.walEnd().isEmpty() || !s.postgres().isPrimary()) {
            return Optional.empty();
        }
        WalEnd end = s.walEnd().orElseThrow();
        Optional<String> below = belowPublished(s, end);
        if (below.isPresent()) {
            return below;
        }
        Optional<Lsn> written = published(s, end);
        if (written.isPresent() && end.position().isBefore(written.get())) {
            return memberAhead(s, end);
        }
        return Optional.empty();
    }

    private static Optional<Lsn> published(Situation s, WalEnd end) {
        return s.cluster()
                .floors()
                .flatMap(Floors::last)
                .filter(floor -> floor.timeline().equals(end.timeline()))
                .map(Floor::written);
    }

    private static Optional<String> belowPublished(Situation s, WalEnd end) {
        return missingFloor(s, end)
                .or(() -> publishedBeyondMaximumLag(s, end))
                .map(known -> "this node's WAL ends at %s, but the cluster was at %s".formatted(end, known));
    }

    private static Optional<WalEnd> missingFloor(Situation s, WalEnd end) {
        Candidate me = Candidate.of(s.node(), Optional.of(end.timeline()), Optional.of(end.position()));
        return s.cluster()
                .floor(s.settings())
                // A floor is a WAL position that a primary must have reached. Once this timeline has its own floor,
                // those of earlier timelines are ignored: they were checked before it was published.
                .filter(floor -> published(s, end).isEmpty() || floor.timeline().equals(end.timeline()))
                .filter(floor -> me.lacks(floor, s.cluster()));
    }

    /**
     * In asynchronous mode, returns the WAL position that this primary has published, if its WAL now ends more than
     * maximum_lag_on_failover before that position. The same limit applies to a standby.
     */
    private static Optional<WalEnd> publishedBeyondMaximumLag(Situation s, WalEnd end) {
        if (s.settings().sync().isOn()) {
            return Optional.empty();
        }
        return published(s, end)
                .filter(written -> end.position().behind(written) > s.settings().maximumLagOnFailover())
                .map(written -> new WalEnd(end.timeline(), written));
    }

    private static Optional<String> memberAhead(Situation s, WalEnd end) {
        return Stream.concat(
                        s.cluster().members().stream().map(Candidate::of),
                        s.node().peers().answers().stream().map(Candidate::of))
                .filter(member -> Race.others(s).contains(member.name())
                        && member.timeline().equals(Optional.of(end.timeline()))
                        && member.position().filter(end.position()::isBefore).isPresent())
                .findFirst()
                .map(member -> "this node's WAL ends at %s, but %s has received it up to %s"
                        .formatted(end, member.name(), member.position().orElseThrow()));
    }

    /** Returns {@link Verdict.Lost} if another member would pass the check after this leader has stepped down. */
    public static Verdict forSuccessor(Situation s) {
        long since = s.memory().leader().brokenSince().orElse(s.memory().startedNanos());
        // This node's vote counts if it can start again as a standby, as a hanging primary does after it is killed.
        // A standby abstains while it rejects the agent.
        boolean isUsableStandby = s.postgres().standbySignal() && !s.postgres().rejectsAgent();
        boolean canRunAsStandby = isUsableStandby || s.postgres().runsAsPrimary();
        boolean mayVote = s.hasData() && canRunAsStandby;
        return firstVerdict(
                () -> s.node().peers().since(since, s.now(), s.settings().ttl()).stream()
                        .filter(answer -> Race.others(s).contains(answer.name()) && wouldPass(s, answer, mayVote))
                        .filter(answer -> !lagsAfterRelease(s, Candidate.of(answer)))
                        .findFirst()
                        .map(answer -> new Verdict.Lost(answer.name() + " can become the leader")),
                () -> Race.requireResponses(s, since, Duration.ofMillis(200)));
    }

    /**
     * Predicts whether another member would pass the check. {@code leaderVotes} says whether this node will vote for
     * that member.
     */
    public static boolean wouldPass(Situation s, PeerAnswer member, boolean leaderVotes) {
        return !member.writable()
                && Eligibility.objection(Candidate.of(member), s.cluster(), s.settings())
                        .isEmpty()
                && Votes.wouldElect(s, member, leaderVotes);
    }

    /**
     * A leader publishes its shutdown checkpoint when it releases the key, and that position may be far beyond the one
     * in the DCS. A standby cluster is exempt, because its members then catch up from the source.
     */
    public static boolean lagsAfterRelease(Situation s, Candidate candidate) {
        return !s.inStandbyCluster()
                && s.postgres()
                        .shutdownCheckpoint()
                        .flatMap(end -> candidate.position().map(own -> own.behind(end)))
                        .flatMap(lag -> Eligibility.checkLag(candidate, lag, s.cluster(), s.settings()))
                        .isPresent();
    }

    /**
     * Returns the floors (the WAL positions that a new primary must have reached) to publish with this node's
     * promotion. If an operator has accepted a loss of commits, the result records that.
     */
    public static Floors floorsFor(Situation s, Timeline next) {
        Candidate me = me(s);
        if (s.cluster().wasLedWithoutFloors()) {
            return Floors.NONE.accepting(
                    s.isFailoverCandidate() ? next : me.timeline().orElse(next));
        }
        Floors floors = s.cluster()
                .floors()
                .orElse(new Floors(List.of(), s.cluster().evidence().floors().acceptedBefore()));
        boolean loses = floors.last().isEmpty()
                || floors.synchronous().stream().anyMatch(floor -> me.lacks(floor, s.cluster()))
                || floors.last()
                        .filter(floor -> !floor.position().isZero() && me.lacks(floor.end(), s.cluster()))
                        .isPresent();
        // An operator also accepts a loss by turning synchronous mode off, or by raising maximum_lag_on_failover.
        boolean allowed = !s.settings().sync().isOn()
                && !s.cluster().outdated()
                && floors.last()
                        .filter(floor -> me.timeline().equals(Optional.of(floor.timeline())))
                        .filter(floor -> me.position().orElse(Lsn.ZERO).behind(floor.written())
                                <= s.settings().maximumLagOnFailover())
                        .isPresent();
        if (s.isForcedCandidate()) {
            return floors.accepting(next);
        }
        boolean lossIsAccepted = s.isFailoverCandidate() || allowed;
        return loses && lossIsAccepted ? floors.accepting(next) : floors;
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

    private static Optional<Verdict> lost(Optional<Objection> objection) {
        return objection.map(found -> new Verdict.Lost(found.ownMessage()));
    }
}
