package org.pgregent.soak.check;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Checks that no two servers have acknowledged commits at the same time. */
public final class OnePrimary {

    private OnePrimary() {}

    /**
     * Throws if two servers were primaries at the same time. A server counts as a primary from its first
     * acknowledgement until its last acknowledged insert was sent, because it cannot become a standby without a
     * restart.
     *
     * @param thaws the periods just after a frozen machine resumed; they are ignored, as docs/safety.md allows
     */
    public static void check(List<Commit> commits, List<Period> thaws) {
        Map<Commit.Server, Period> terms = new LinkedHashMap<>();
        for (Commit commit : commits) {
            if (thaws.stream().noneMatch(thaw -> thaw.contains(commit.acknowledged()))) {
                terms.merge(commit.server(), new Period(commit.acknowledged(), commit.sent()), OnePrimary::extended);
            }
        }
        terms.forEach((one, term) -> terms.forEach((other, otherTerm) -> {
            if (!one.equals(other) && term.overlaps(otherTerm)) {
                throw new Violation(
                        "There were two primaries: %s %s, and %s %s".formatted(one, term, other, otherTerm));
            }
        }));
    }

    private static Period extended(Period term, Period next) {
        return next.until().isAfter(term.until()) ? new Period(term.from(), next.until()) : term;
    }
}
