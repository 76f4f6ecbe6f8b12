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

/** The second look at a race that was won, or at an order that was followed: with the key in hand, before PostgreSQL is promoted. */
final class BeforePromotion {

    private BeforePromotion() {}

    /**
     * Checks that this node would still win the race. Example: it slept after the race, and another node led and was lost
     * meanwhile.
     */
    static Optional<Decision> giveUpUnlessStillWon(Situation s) {
        Optional<PromotionMemory.Check> check = s.memory().promotion().check();
        // PostgreSQL was started again since, before it was primary.
        if (check.isPresent()) {
            return unless(s, Race.noPrimary(s)).or(() -> check.get()
                    .place()
                    .flatMap(place -> ahead(s, place))
                    .flatMap(reason -> released(s, reason)));
        }
        Optional<Versioned<FailoverRequest>> order = s.order();
        boolean tookKeyForOrder =
                order.isPresent() && s.memory().race().tookFor().equals(order.map(Versioned::version));
        boolean hasAllWal = Candidacy.hasAll(s, Candidacy.position(s));
        if (!s.isAskedToLead() || order.get().value().isSwitchover() && !tookKeyForOrder) {
            // In a switchover the old leader's position does not count once everything it published is here.
            return unless(
                    s,
                    Race.again(
                            s,
                            name -> tookKeyForOrder
                                    && hasAllWal
                                    && order.get().value().isFrom(name)));
        }
        return order.get().value().isSwitchover() && !hasAllWal
                ? released(s, Candidacy.lacking(s))
                : unless(s, Race.againByOrder(s));
    }

    /** Empty if the race is won, still. */
    static Optional<Decision> unless(Situation s, Verdict verdict) {
        if (verdict instanceof Verdict.Ask ask) {
            return s.then(
                    new Action.AskPeers(ask.members()),
                    "not promoting on old answers of the members: asking again " + ask.members());
        } else if (verdict instanceof Verdict.Wait wait) {
            return s.waitBecause("not promoting yet: " + wait.reason(), wait.atMost());
        }
        return verdict instanceof Verdict.Lost lost ? released(s, lost.reason()) : Optional.empty();
    }

    /**
     * The outcome of this check. It stands until this node is primary or has given up the key, also if PostgreSQL is restarted
     * before its promotion.
     */
    static PromotionMemory.Check promotionCheck(Situation s) {
        return s.memory()
                .promotion()
                .check()
                .orElseGet(() -> new PromotionMemory.Check(s.isAskedToLead() ? Optional.empty() : s.place(), false));
    }

    /** A member that did not answer during the race may be back by now. */
    private static Optional<String> ahead(Situation s, PromotionMemory.Place mine) {
        return s.node().peers().answers().stream()
                .filter(a -> Race.isRival(s, a))
                .filter(a -> PromotionMemory.Place.of(a.timeline(), a.position())
                        .filter(theirs -> theirs.isAheadOf(mine))
                        .isPresent())
                .findFirst()
                .map(a -> "%s is further than I was before the restart".formatted(a.name()));
    }

    private static Optional<Decision> released(Situation s, String reason) {
        return s.then(
                new Action.ReleaseLeadership(Optional.empty()),
                "released the leader key, i am no longer the healthiest node: " + reason);
    }
}
