package org.pgregent.soak.check;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Checks that no two servers have acknowledged commits at the same time. */
public final class OnePrimary {

    private OnePrimary() {}

    /**
     * PostgreSQL cannot become a standby without a restart, so a server was a primary from its first acknowledgement
     * until its last acknowledged insert was sent.
     *
     * @param thaws the moments after a frozen machine has resumed, for which docs/safety.md makes an exception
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
