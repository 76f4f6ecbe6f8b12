package org.pgregent.core.race;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.model.WalEnd;

/** Queries the other members for an election, and compares their WAL with that of this node. */
public final class Race {

    static final Duration SOON = Duration.ofSeconds(1);

    private Race() {}

    /** Returns whether the member would get enough votes for a quorum election, including this node's. */
    public static boolean wouldGetVotes(Situation s, PeerAnswer member) {
        return Votes.wouldElect(s, member, true);
    }

    /** Returns all other members with a REST API URL, even ineligible ones, since any may be the primary. */
    public static List<NodeName> others(Situation s) {
        return s.cluster().members().stream()
                .filter(m -> !m.name().equals(s.me()) && m.apiUrl().isPresent())
                .map(MemberView::name)
                .toList();
    }

    static List<NodeName> nodesToQuery(Situation s) {
        return Stream.concat(others(s).stream(), FormerPrimary.toQueryWithoutMemberKey(s).stream())
                .toList();
    }

    /**
     * Defers the verdict until all other members have been queried after {@code since} and at most 2 s ago. A failed
     * connection counts as a response.
     */
    static Optional<Verdict> requireResponses(Situation s, long since, Duration atMost) {
        List<NodeName> nodes = nodesToQuery(s);
        Set<NodeName> responded =
                s.node().peers().answers().stream().map(PeerAnswer::name).collect(Collectors.toSet());
        boolean allResponded = s.node().peers().areFresh(since, s.now()) && responded.containsAll(nodes);
        if (nodes.isEmpty() || allResponded) {
            return Optional.empty();
        }
        // A pending query is awaited only if it was sent at or after 'since', because older answers do not count.
        return Optional.of(
                s.node().peers().pending() && s.node().peers().queriedNanos().orElseThrow() - since >= 0
                        ? new Verdict.Wait("waiting for the other members' answers to the status query", atMost)
                        : new Verdict.QueryMembers(nodes));
    }

    /**
     * Returns why this node must leave the promotion to another member, if it must. In a switchover, the former leader
     * is ignored once this node has reached the WAL position which that leader published.
     */
    static Optional<String> reasonToYield(Situation s, WalEnd own) {
        List<NodeName> others = others(s);
        Optional<FailoverRequest> switchover = s.dueRequest()
                .filter(request -> s.iLead()
                        && s.leadsByRequest()
                        && s.cluster().optime().filter(own.position()::isBefore).isEmpty())
                .map(Versioned::value);
        return s.node().peers().answers().stream()
                .filter(a -> others.contains(a.name())
                        && switchover
                                .filter(request -> request.isFrom(a.name()))
                                .isEmpty())
                .map(a -> reasonToYield(s, own, a))
                .flatMap(Optional::stream)
                .findFirst();
    }

    /**
     * Returns whether the peer competes with this node in the election. In synchronous mode, only standbys in the /sync
     * key compete. Even the leader named in that key can have less WAL than they do, after a restore from a snapshot.
     * That leader yields only if enough standbys are reachable to elect the peer.
     */
    private static boolean isRival(Situation s, PeerAnswer peer) {
        return Eligibility.checkAvailability(Candidate.of(peer)).isEmpty()
                && Eligibility.checkFloor(Candidate.of(peer), s.cluster(), s.settings())
                        .isEmpty()
                && s.sync()
                        .map(sync -> sync.isVoter(peer.name())
                                && !peer.abstains()
                                && (!sync.isLeader(s.me()) || (s.nobodyLeads() && Votes.isQuorumReachable(s, sync))))
                        .orElse(true);
    }

    public static Optional<String> reasonToYield(Situation s, WalEnd own, PeerAnswer peer) {
        if (peer.reachable() && peer.writable()) {
            return Optional.of("Primary (%s) is still alive".formatted(peer.name()));
        }
        if (!isRival(s, peer)) {
            return Optional.empty();
        }
        Timeline mine = own.timeline();
        Timeline theirs = peer.timeline().orElse(mine);
        if (mine.isBefore(theirs)) {
            return Optional.of("Timeline %s of %s is ahead of my timeline %s".formatted(theirs, peer.name(), mine));
        }
        Lsn myPosition = own.position();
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
