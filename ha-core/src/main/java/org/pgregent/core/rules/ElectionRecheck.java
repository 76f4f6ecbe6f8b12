package org.pgregent.core.rules;

import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.PromotionMemory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.race.Race;
import org.pgregent.core.race.Verdict;

/** Evaluates the election again after this node has acquired the leader key and before PostgreSQL is promoted. */
final class ElectionRecheck {

    private ElectionRecheck() {}

    /** Releases the leader key if this node would no longer win, for example after it was suspended for a while. */
    static Optional<Decision> releaseUnlessStillWinner(Situation s) {
        Optional<PromotionMemory.Check> check = s.memory().promotion().check();
        // This node passed the recheck earlier, but PostgreSQL restarted before the promotion and now reports too
        // little WAL. So compare the other members with the position saved at that recheck.
        if (check.isPresent()) {
            return blockUnlessWon(s, Race.checkNoOtherPrimary(s)).or(() -> check.get()
                    .walEnd()
                    .flatMap(savedEnd -> findMemberAhead(s, savedEnd))
                    .flatMap(reason -> releaseLeaderKey(s, reason)));
        }
        Optional<Versioned<FailoverRequest>> pending = s.dueRequest();
        boolean acquiredForRequest =
                pending.isPresent() && s.memory().race().acquiredForRequest().equals(pending.map(Versioned::version));
        boolean hasAllWal = RequestedElection.hasAllWal(s, RequestedElection.position(s));
        if (!s.isRequestedCandidate() || pending.get().value().isSwitchover() && !acquiredForRequest) {
            // In a switchover, the old leader's WAL position does not prevent the promotion once this node has all WAL
            // that the old leader published in the DCS.
            return blockUnlessWon(
                    s,
                    Race.recheck(
                            s,
                            name -> acquiredForRequest
                                    && hasAllWal
                                    && pending.get().value().isFrom(name)));
        }
        return pending.get().value().isSwitchover() && !hasAllWal
                ? releaseLeaderKey(s, RequestedElection.describeMissingWal(s))
                : blockUnlessWon(s, Race.recheckRequest(s));
    }

    static Optional<Decision> blockUnlessWon(Situation s, Verdict verdict) {
        if (verdict instanceof Verdict.QueryMembers query) {
            return s.then(
                    new Action.ProbeMembers(query.members()),
                    "not promoting yet: the members' answers about their WAL positions are too old; querying "
                            + query.members());
        } else if (verdict instanceof Verdict.Wait wait) {
            return s.waitBecause("not promoting yet: " + wait.reason(), wait.atMost());
        }
        return verdict instanceof Verdict.Lost lost ? releaseLeaderKey(s, lost.reason()) : Optional.empty();
    }

    /** Saves the WAL position at which this node won, for use if PostgreSQL restarts before the promotion. */
    static PromotionMemory.Check promotionCheck(Situation s) {
        return s.memory()
                .promotion()
                .check()
                .orElseGet(() ->
                        new PromotionMemory.Check(s.isRequestedCandidate() ? Optional.empty() : s.walEnd(), false));
    }

    /** Finds a member with more WAL than this node. Such a member may have been unreachable during the election. */
    private static Optional<String> findMemberAhead(Situation s, PromotionMemory.WalEnd mine) {
        return s.node().peers().answers().stream()
                .filter(a -> Race.isRival(s, a))
                .filter(a -> PromotionMemory.WalEnd.of(a.timeline(), a.position())
                        .filter(theirs -> theirs.isAheadOf(mine))
                        .isPresent())
                .findFirst()
                .map(a -> "%s has more WAL than this node had before its restart".formatted(a.name()));
    }

    private static Optional<Decision> releaseLeaderKey(Situation s, String reason) {
        return s.then(
                new Action.ReleaseLeadership(Optional.empty()),
                "released the leader key, i am no longer the healthiest node: " + reason);
    }
}
