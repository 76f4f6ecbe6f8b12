package org.pgregent.core.race;

import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.WalEnd;

/**
 * Counts the votes that a candidate needs under quorum commit. Example: n1 waited for either n2 or n3 to confirm each
 * commit, and failed. Either may be the only node with the last commit, so n2 may be promoted only if n3 reports that
 * it is not ahead. The quorum in the /sync key applies, even if the configured mode has changed since.
 */
final class Votes {

    private Votes() {}

    static int needed(Situation s) {
        return s.sync()
                .map(sync -> Math.max(sync.votesNeededBy(s.me()), patroniLedSince(s) ? sync.quorum() : 0))
                .orElse(0);
    }

    /**
     * Returns whether a Patroni node was promoted after this one. In quorum mode, Patroni promotes before it updates
     * the /sync key, so this node may lack commits, and needs votes, even if the key names it as leader.
     */
    private static boolean patroniLedSince(Situation s) {
        Optional<Timeline> ours =
                s.cluster().status().flatMap(status -> status.value().timeline());
        return s.behindTheClusterTimeline() && !ours.equals(s.cluster().highestReservedTimeline());
    }

    /** Returns whether enough standbys in the /sync key respond for one of them to win a quorum election. */
    static boolean isQuorumReachable(Situation s, SyncView sync) {
        long voters = s.node().peers().answers().stream()
                .filter(answer -> sync.isVoter(answer.name()) && answer.reachable() && !answer.abstains())
                .count();
        return voters >= sync.quorum();
    }

    static Optional<String> checkQuorum(Situation s) {
        List<NodeName> ahead = s.node().peers().answers().stream()
                .filter(answer -> s.syncAdmits(answer.name()) && hasWalBeyondMyPromotion(s, answer))
                .map(PeerAnswer::name)
                .toList();
        List<NodeName> votes = s.node().peers().answers().stream()
                .filter(answer ->
                        Race.others(s).contains(answer.name()) && isComparable(s) && isVote(s, answer, s.walEnd()))
                .map(PeerAnswer::name)
                .filter(name -> !ahead.contains(name))
                .toList();
        return s.sync()
                .filter(sync -> votes.size() < needed(s))
                .map(sync -> "Quorum requirement %d can not be reached, I have the votes of %s%s"
                        .formatted(needed(s), votes, ahead.isEmpty() ? remedy(sync) : remedyAfterPromotion(ahead)));
    }

    /**
     * Returns whether this node's WAL position can be compared with those of the standbys in the /sync key. If this
     * node is not in that key and the DCS has no matching record of its timeline, it may appear to be ahead although it
     * lacks their commits. It then gets no votes.
     */
    private static boolean isComparable(Situation s) {
        boolean unrecorded = s.walEnd()
                .flatMap(mine -> s.cluster().highestReservedTimeline().filter(last -> last.isBefore(mine.timeline())))
                .isPresent();
        if (s.syncAdmits(s.me())) {
            return true;
        }
        return !unrecorded && s.conflictingSwitchPoint().isEmpty();
    }

    /**
     * Returns whether this node left the cluster's timeline without a record in the DCS, and the voter has more of that
     * timeline. A standby that was promoted with pg_ctl is still in the /sync key, but no election has checked its WAL.
     */
    private static boolean hasWalBeyondMyPromotion(Situation s, PeerAnswer voter) {
        Timeline recorded = s.cluster().highestReservedTimeline().orElse(new Timeline(1));
        return s.postgres().history().stream()
                .filter(line ->
                        !line.timeline().isBefore(recorded) && voter.timeline().equals(Optional.of(line.timeline())))
                .anyMatch(line -> voter.position().orElse(Lsn.ZERO).isAfter(line.switchPoint()));
    }

    /** Returns whether the candidate would get enough votes if this leader released the leader key. */
    static boolean wouldElect(Situation s, PeerAnswer candidate, boolean leaderVotes) {
        Optional<WalEnd> candidateEnd = candidate.walEnd();
        long votes = s.node().peers().answers().stream()
                .filter(answer -> !answer.name().equals(candidate.name()) && isVote(s, answer, candidateEnd))
                .count();
        boolean mine = leaderVotes && s.syncAdmits(s.me());
        return votes + (mine ? 1 : 0)
                >= s.sync().map(sync -> sync.votesNeededBy(candidate.name())).orElse(0);
    }

    private static boolean isVote(Situation s, PeerAnswer answer, Optional<WalEnd> candidate) {
        return s.syncAdmits(answer.name())
                && !answer.writable()
                && !answer.abstains()
                && WalEnd.of(answer.timeline(), answer.position().filter(lsn -> !lsn.isZero()))
                        .flatMap(theirs -> candidate.filter(candidateEnd -> !theirs.isAheadOf(candidateEnd)))
                        .isPresent();
    }

    private static String remedyAfterPromotion(List<NodeName> ahead) {
        return (", so I may lack acknowledged commits. I was promoted without an election;"
                        + " run 'regentctl failover' to the one of %s with the most WAL")
                .formatted(ahead);
    }

    static String remedy(SyncView sync) {
        return (", so I may lack acknowledged commits."
                        + " Start the members in the /sync key (%s), or run 'regentctl failover' to accept the loss")
                .formatted(sync);
    }
}
