package org.pgregent.core.race;

import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.PromotionMemory.Place;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.Timeline;

/**
 * Quorum commit. Example: n1 waited for one of n2 and n3, and died. n2 may lead only if n3 answers that it is not ahead, because
 * each of them may be the only one with the last commit. The quorum in the key sync counts, whatever mode is configured by now.
 */
final class Votes {

    private Votes() {}

    static int needed(Situation s) {
        return s.sync()
                .map(sync -> Math.max(sync.votesNeededBy(s.me()), patroniLedSince(s) ? sync.quorum() : 0))
                .orElse(0);
    }

    /** In quorum mode Patroni promotes before it writes the key sync, so the leader named there may lack commits. */
    private static boolean patroniLedSince(Situation s) {
        Optional<Timeline> ours =
                s.cluster().status().flatMap(status -> status.value().timeline());
        return s.behindTheClusterTimeline() && !ours.equals(s.cluster().lastTimelineTaken());
    }

    /** Enough voters answer to elect one of them, together with this node. */
    static boolean canBeHad(Situation s, SyncView sync) {
        long voters = s.node().peers().answers().stream()
                .filter(answer -> sync.isVoter(answer.name()) && answer.reachable() && !answer.abstains())
                .count();
        return voters >= sync.quorum();
    }

    /** Why the members' answers are not enough; empty if they are. */
    static Optional<String> lacking(Situation s) {
        List<NodeName> votes = s.node().peers().answers().stream()
                .filter(answer ->
                        Race.others(s).contains(answer.name()) && isComparable(s) && isVote(s, answer, s.place()))
                .map(PeerAnswer::name)
                .toList();
        return s.sync()
                .filter(sync -> votes.size() < needed(s))
                .map(sync -> "Quorum requirement %d can not be reached, I have the votes of %s%s"
                        .formatted(needed(s), votes, remedy(sync)));
    }

    /**
     * A node outside of the {@code /sync} key may be on a timeline that the cluster has not known since the DCS lost its data. Its
     * position then looks later than that of the voters, although it lacks their commits.
     */
    private static boolean isComparable(Situation s) {
        boolean unrecorded = s.place()
                .flatMap(mine -> s.cluster().lastTimelineTaken().filter(last -> last.isBefore(mine.timeline())))
                .isPresent();
        return s.syncAdmits(s.me()) || !unrecorded && s.switchPointOfTwin().isEmpty();
    }

    /** Whether that member would get its votes if this leader released the key. */
    static boolean wouldElect(Situation s, PeerAnswer candidate, boolean leaderVotes) {
        Optional<Place> place = Place.of(candidate.timeline(), candidate.position());
        long votes = s.node().peers().answers().stream()
                .filter(answer -> !answer.name().equals(candidate.name()) && isVote(s, answer, place))
                .count();
        boolean mine = leaderVotes && s.syncAdmits(s.me());
        return votes + (mine ? 1 : 0)
                >= s.sync().map(sync -> sync.votesNeededBy(candidate.name())).orElse(0);
    }

    private static boolean isVote(Situation s, PeerAnswer answer, Optional<Place> candidate) {
        return s.syncAdmits(answer.name())
                && !answer.writable()
                && !answer.abstains()
                && Place.of(answer.timeline(), answer.position().filter(lsn -> !lsn.isZero()))
                        .flatMap(theirs -> candidate.filter(place -> !theirs.isAheadOf(place)))
                        .isPresent();
    }

    static String remedy(SyncView sync) {
        return ", so I may lack acknowledged commits. Start the members of the key sync (%s), or accept the loss: regentctl failover"
                .formatted(sync);
    }
}
