package org.pgregent.soak.check;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.NavigableSet;
import java.util.Set;
import java.util.TreeSet;

/** Checks the state in each health report, such as OK or DOWN, against whether clients could commit at that time. */
public final class HealthAgreement {

    /** An agent may take this long to notice a change. */
    private static final Duration DELAY = Duration.ofSeconds(15);

    /** The longest gap between two commits that still counts as uninterrupted service. */
    private static final Duration PAUSE_MAX = Duration.ofSeconds(1);

    /** A node's health report. {@code request} is the period from sending the request to receiving the response. */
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
     * @param splits the periods of network partitions, during which a node may correctly report no primary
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
