package org.pgregent.soak.check;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableSet;
import java.util.Set;
import java.util.TreeSet;

/** Checks the first word of each health report against what the clients saw at that time. */
public final class HealthAgreement {

    /** An agent may take this long to notice a change. */
    private static final Duration DELAY = Duration.ofSeconds(15);

    /** Commits with no longer pause than this count as uninterrupted. */
    private static final Duration PAUSE_MAX = Duration.ofSeconds(1);

    /** @param request from the question to the answer */
    public record Report(String node, Period request, Health health) {

        @Override
        public String toString() {
            return node + "'s report \"" + health.state() + ": " + health.summary() + "\"";
        }
    }

    private HealthAgreement() {}

    /**
     * Returns a sentence for each report that was wrong.
     *
     * @param splits when some nodes could not see others, and were therefore right to know of no primary
     */
    public static List<String> falsehoods(List<Report> reports, List<Commit> commits, List<Period> splits) {
        NavigableSet<Instant> times = new TreeSet<>();
        commits.forEach(commit -> times.add(commit.acknowledged()));
        List<String> found = new ArrayList<>();
        for (Report report : reports) {
            Period around = report.request().widenedBy(DELAY);
            Set<Instant> seen = times.subSet(around.from(), around.until());
            if (report.health().state() != Health.State.DOWN) {
                if (seen.isEmpty()) {
                    found.add("No client committed " + around + ", despite " + report);
                }
            } else if (isUninterrupted(seen, around) && splits.stream().noneMatch(around::overlaps)) {
                found.add("The clients committed all the time " + around + ", despite " + report);
            }
        }
        return found;
    }

    private static boolean isUninterrupted(Set<Instant> sortedCommits, Period period) {
        Instant due = period.from().plus(PAUSE_MAX);
        for (Instant commit : sortedCommits) {
            if (commit.isAfter(due)) {
                return false;
            }
            due = commit.plus(PAUSE_MAX);
        }
        return due.isAfter(period.until());
    }
}
