package org.pgregent.core.race;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.core.decide.RaceMemory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.Upstream;

/**
 * Detects a former primary that may still accept writes or return with newer WAL; each check returns the reason to
 * delay the election. Normally a node's leader key and member key expire together, after its guard process has killed
 * PostgreSQL. These checks cover the cases in which only the leader key is gone.
 */
public final class FormerPrimary {

    private static final Duration ABSENT_INTERVAL = Duration.ofMinutes(5);

    private FormerPrimary() {}

    public static Optional<String> checkStillPrimary(Situation s) {
        List<NodeName> queried = Race.nodesToQuery(s);
        return s.node().peers().answers().stream()
                .filter(answer -> answer.writable() && queried.contains(answer.name()))
                .findFirst()
                .map(primary -> "Primary (%s) is still alive".formatted(primary.name()));
    }

    /** Returns the known members that have no member key. Any of them may be a primary that uses another DCS. */
    private static List<NodeName> withoutMemberKey(Situation s) {
        return s.cluster().evidence().members().keySet().stream()
                .map(NodeName::new)
                .filter(name -> !name.equals(s.me()) && s.cluster().member(name).isEmpty() && !s.inStandbyCluster())
                .toList();
    }

    /**
     * Returns the members without a member key that the election must query. A member that has recently failed to
     * answer is skipped, because it would delay the election by a timeout. While there is no leader, it is queried
     * anyway if it may still be sending WAL to this standby, or if the cluster is paused.
     */
    static List<NodeName> toQueryWithoutMemberKey(Situation s) {
        Duration ttl = s.settings().ttl();
        return withoutMemberKey(s).stream()
                .filter(name -> {
                    boolean led = s.memory().dcs().lastLeader().equals(Optional.of(name));
                    Duration valid = led || leaderlessFor(s).compareTo(ttl) > 0 ? ttl : ABSENT_INTERVAL.multipliedBy(2);
                    boolean maySendWal = streamsFrom(s, name) && !isSilentSinceItsLastWal(s, name);
                    boolean mayBeWritable = s.nobodyLeads() && (maySendWal || s.paused());
                    return mayBeWritable
                            || asked(s, name, valid)
                                    .filter(RaceMemory.Asked::silent)
                                    .isEmpty();
                })
                .toList();
    }

    /** Returns the members that a standby queries while there is a leader, so that no election has to wait for them. */
    public static List<NodeName> toQueryInAdvance(Situation s) {
        Stream<NodeName> lostLeader = s
                .postgres()
                .upstream()
                .map(Upstream::name)
                .filter(name -> s.cluster().isLeader(name) && !s.inStandbyCluster())
                .filter(name ->
                        s.postgres().isStreaming() ? hasStoppedSending(s, name) : isUnaskedSinceDisconnection(s, name))
                .stream();
        return Stream.concat(lostLeader, withoutMemberKey(s).stream().filter(name -> asked(s, name, ABSENT_INTERVAL)
                        .isEmpty()))
                .filter(name -> s.cluster().evidence().members().containsKey(name.value()))
                .distinct()
                .toList();
    }

    private static boolean isUnaskedSinceDisconnection(Situation s, NodeName leader) {
        return asked(s, leader, s.settings().ttl().dividedBy(2)).isEmpty()
                && asked(s, leader, ABSENT_INTERVAL)
                        .filter(last -> !last.silent())
                        .isEmpty();
    }

    /**
     * Whether to query a leader whose WAL has stopped arriving. One answer shows that it is merely idle. Without an
     * answer, the query is repeated until its key would have expired.
     */
    private static boolean hasStoppedSending(Situation s, NodeName leader) {
        Duration ttl = s.settings().ttl();
        Duration quiet = withoutWal(s);
        boolean mayExpireSoon = quiet.compareTo(ttl.dividedBy(2)) > 0 && quiet.compareTo(ttl.multipliedBy(2)) < 0;
        boolean hasAnswered = asked(s, leader, quiet.minus(ttl.dividedBy(2)))
                .filter(last -> !last.silent())
                .isPresent();
        return RaceMemory.streamOutlastsLease(s)
                && mayExpireSoon
                && !hasAnswered
                && asked(s, leader, s.settings().memberTimeout()).isEmpty();
    }

    /** Whether the member has just left a query unanswered, and has sent no WAL since that query. */
    private static boolean isSilentSinceItsLastWal(Situation s, NodeName name) {
        Duration recent = s.settings().memberTimeout().plus(PeerAnswers.MAX_AGE);
        return asked(s, name, Collections.min(List.of(recent, withoutWal(s))))
                .filter(RaceMemory.Asked::silent)
                .isPresent();
    }

    private static Duration withoutWal(Situation s) {
        return s.memory()
                .race()
                .received()
                .map(last -> s.now().since(last.sinceNanos()))
                .orElse(Duration.ZERO);
    }

    private static boolean streamsFrom(Situation s, NodeName name) {
        return s.postgres().isStreaming()
                && s.postgres().upstream().map(Upstream::name).equals(Optional.of(name));
    }

    private static Optional<RaceMemory.Asked> asked(Situation s, NodeName name, Duration within) {
        return Optional.ofNullable(s.memory().race().asked().get(name))
                .filter(last -> s.now().since(last.nanos()).compareTo(within) < 0);
    }

    /**
     * Delays the election while an unreachable member's key says that it is, or is becoming, a primary. If its agent
     * hangs and an operator deletes the leader key, its PostgreSQL may accept writes until that member key expires.
     */
    public static Optional<String> checkUnreachable(Situation s) {
        Set<NodeName> responded = s.node().peers().answers().stream()
                .filter(a -> a.reachable() || a.down())
                .map(PeerAnswer::name)
                .collect(Collectors.toSet());
        List<MemberView> others = s.cluster().members().stream()
                .filter(m -> !m.name().equals(s.me()) && m.leaseId().isPresent())
                .toList();
        Optional<String> promoted = others.stream()
                .filter(MemberView::mayBecomePrimary)
                .findFirst()
                .map(m -> ("%s was about to be promoted:"
                                + " delaying the election until it reports the outcome or its lease expires")
                        .formatted(m.name()));
        if (promoted.isPresent()) {
            return promoted;
        }
        return others.stream()
                .filter(m -> !responded.contains(m.name()))
                .filter(m ->
                        (m.reportsPrimary() && !m.reportsDown() && !isStoppingPatroni(m)) || mayHaveBeenPromoted(s, m))
                .findFirst()
                .map(m -> ("delaying the election: %s was primary or last leader and does not respond;"
                                + " waiting for its lease to expire")
                        .formatted(m.name()));
    }

    /** A stopping Patroni node still reports "primary", but writes no more WAL after releasing the leader key. */
    private static boolean isStoppingPatroni(MemberView member) {
        return !member.runsPgregent() && member.state().equals("stopping");
    }

    /** For one ttl, assume that the last leader may have been promoted after it last wrote its member key. */
    private static boolean mayHaveBeenPromoted(Situation s, MemberView member) {
        return s.memory().dcs().lastLeader().equals(Optional.of(member.name()))
                && !member.reportsDown()
                && !member.state().equals("stopping")
                && leaderlessFor(s).compareTo(s.settings().ttl()) < 0;
    }

    /** Polls quickly at first, because a Patroni node still reports "primary" for a moment after a switchover. */
    static Duration recheckDelay(Situation s) {
        return leaderlessFor(s).compareTo(Race.SOON.multipliedBy(2)) < 0 ? Duration.ofMillis(200) : Race.SOON;
    }

    public static Duration leaderlessFor(Situation s) {
        return s.now().since(s.memory().dcs().leaderlessSince().orElse(s.now().monotonicNanos()));
    }

    /**
     * Delays the election after the DCS has lost its data, including the name of the leader. That leader may accept
     * writes until its lease would have expired, and its agent may no longer be running to report this.
     */
    public static Optional<String> checkDcsDataLoss(Situation s) {
        boolean isNewStandbyCluster =
                s.inStandbyCluster() && s.memory().dcs().lastLeader().isEmpty();
        if (!s.cluster().mayHaveLostData() || isNewStandbyCluster) {
            return Optional.empty();
        }
        Optional<String> outside = checkOtherDcs(s);
        Duration left = s.settings().ttl().minus(leaderlessFor(s));
        boolean waited = s.memory().dcs().ledWithoutStatus() || left.isZero() || left.isNegative();
        return outside.isPresent() || waited
                ? outside
                : Optional.of(("the DCS %s and may have lost its data:"
                                + " delaying the election for %d s, until a former leader's lease would have expired")
                        .formatted(describeLoss(s), left.toSeconds()));
    }

    /**
     * Delays the election while a member is starting, if the DCS has lost its data. The /sync key and the last leader's
     * position are then gone, so only a comparison can bar a standby that is far behind, and such a standby is often
     * the first to accept connections. The wait lasts for primary_start_timeout after that of {@link
     * #checkDcsDataLoss}.
     */
    static Optional<String> checkStartingMembers(Situation s) {
        Duration limit = s.settings().ttl().plus(s.settings().startTimeout());
        if (!s.cluster().mayHaveLostData()
                || s.inStandbyCluster()
                || leaderlessFor(s).compareTo(limit) > 0) {
            return Optional.empty();
        }
        return s.cluster().members().stream()
                .filter(m ->
                        !m.name().equals(s.me()) && m.hasData() && !m.tags().noFailover())
                .filter(m -> Set.of("starting", "stopped", "crashed").contains(m.state()))
                .findFirst()
                .map(m -> ("the DCS %s, and %s is starting and may have more WAL: delaying the election"
                                + " for up to primary_start_timeout; 'regentctl failover' promotes a node at once")
                        .formatted(describeLoss(s), m.name()));
    }

    private static String describeLoss(Situation s) {
        return s.cluster().outdated() ? "has an outdated /status key" : "has no /status key";
    }

    /**
     * Detects a member that follows a primary outside this DCS. Example: n3 streams from n2, and n2 from n1, which is
     * the leader in another DCS. n3 learns of n1 only from the member key of n2.
     */
    public static Optional<String> checkOtherDcs(Situation s) {
        return s.cluster().members().stream()
                .filter(m -> m.followsOutside() && !s.inStandbyCluster())
                .findFirst()
                .map(m -> "%s follows %s, which is running but is not a member in this DCS"
                        .formatted(m.name(), m.fields().get(MemberView.OUTSIDE)));
    }

    /**
     * Delays the election after an outage of the DCS or a start of this agent. The former leader may be about to
     * return, and may have WAL that this node lacks.
     */
    static Optional<String> mayComeBack(Situation s) {
        return s.memory().dcs().lastLeader().isPresent() ? mayReturnAfterAnOutage(s) : mayReturnAfterAgentStart(s);
    }

    private static Optional<String> mayReturnAfterAgentStart(Situation s) {
        Duration up = s.now().since(s.memory().startedNanos());
        Duration left = s.settings().ttl().minus(up);
        return s.memory()
                .race()
                .followed()
                .filter(name -> !name.equals(s.me()) && !left.isNegative())
                .filter(name ->
                        s.cluster().member(name).map(m -> !m.isRunning()).orElse(true))
                .map(name -> ("this agent has just started:"
                                + " delaying the election so that the former upstream %s can return (%d s left)")
                        .formatted(name, left.toSeconds()));
    }

    /**
     * Waits for the former leader after a DCS outage in which all member keys expired. If the cluster was paused, that
     * node needed no lease to stay primary, and only it can report that it still accepts writes.
     */
    static Optional<String> mayReturnAfterAnOutage(Situation s) {
        // Wait long enough for every running agent to finish its sleep or DCS call and to read the DCS again.
        Duration waitTime = Collections.max(
                        List.of(s.settings().loopWait(), s.settings().retryTimeout()))
                .plusSeconds(2);
        boolean dcsJustRecovered = s.memory()
                .dcs()
                .backNanos()
                .map(back -> s.now().since(back).compareTo(waitTime) <= 0)
                .orElse(false);
        return s.memory()
                .dcs()
                .lastLeader()
                .filter(name -> dcsJustRecovered
                        && !name.equals(s.me())
                        && s.cluster().member(name).flatMap(MemberView::leaseId).isEmpty())
                .map(name -> "the DCS has just become reachable again: waiting for the former leader %s to return"
                        .formatted(name));
    }

    /** Implements primary_race_backoff: waits for the last WAL of a primary that has lost only its leader key. */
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
                        && s.dueRequest().isEmpty()
                        && (firstLoop || moved)
                ? Optional.of("My (%s) wal position moved since last heart beat loop, %d seconds until leader race"
                        .formatted(s.me(), backoff.minus(passed).toSeconds()))
                : Optional.empty();
    }
}
