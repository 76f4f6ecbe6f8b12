package org.pgregent.core.rules;

import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.PromotionMemory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.model.WalEnd;
import org.pgregent.core.race.PromotionCheck;
import org.pgregent.core.race.Verdict;

/** Evaluates the election again after this node has acquired the leader key and before PostgreSQL is promoted. */
final class ElectionRecheck {

    private ElectionRecheck() {}

    /** Releases the leader key if this node would no longer win, for example after it was suspended for a while. */
    static Optional<Decision> releaseUnlessStillWinner(Situation s) {
        if (!s.memory().race().elected()) {
            return s.releaseKey("released the leader key: it names this standby, but this agent has not acquired it");
        }
        boolean acquiredForThisRequest = s.isRequestedCandidate()
                && s.memory().race().acquiredForRequest().equals(s.dueRequest().map(Versioned::version));
        boolean named = s.isFailoverCandidate() || acquiredForThisRequest;
        Optional<Lsn> position = promotionCheck(s).walEnd().map(WalEnd::position);
        return named && !s.isFailoverCandidate() && !RequestedElection.hasAllWal(s, position)
                ? releaseLeaderKey(s, RequestedElection.describeMissingWal(s))
                : blockUnlessWon(s, PromotionCheck.evaluate(s, named));
    }

    private static Optional<Decision> blockUnlessWon(Situation s, Verdict verdict) {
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
        return s.memory().promotion().check().orElseGet(() -> new PromotionMemory.Check(s.walEnd(), false));
    }

    private static Optional<Decision> releaseLeaderKey(Situation s, String reason) {
        return s.releaseKey("released the leader key, i am no longer the healthiest node: " + reason);
    }
}
