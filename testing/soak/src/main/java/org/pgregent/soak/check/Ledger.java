package org.pgregent.soak.check;

import java.time.Instant;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Predicate;

/** Knows every insert that a client has sent, and so which rows a database must have and must not have. Thread-safe. */
public final class Ledger {
    private final List<Commit> commits = new ArrayList<>();
    private final List<History> histories = new ArrayList<>(List.of(new History(Optional.empty())));

    /** The send time of each unacknowledged insert, by row number. Such a row may or may not exist in the database. */
    private final Map<Integer, Instant> inDoubt = new HashMap<>();

    private int lastRow;

    /** Returns the number of a row that is about to be sent. */
    public synchronized int begin(Instant now) {
        inDoubt.put(++lastRow, now);
        return lastRow;
    }

    public synchronized void acknowledge(Commit commit) {
        inDoubt.remove(commit.row());
        commits.add(commit);
        current().own.add(commit);
    }

    /** Returns the commits of all histories, in the order of their acknowledgement. */
    public synchronized List<Commit> commits() {
        return List.copyOf(commits);
    }

    public synchronized Commit last() {
        return commits.get(commits.size() - 1);
    }

    public synchronized History current() {
        return histories.get(histories.size() - 1);
    }

    public synchronized History historyOf(Commit commit) {
        return histories.stream()
                .filter(each -> each.own.contains(commit))
                .findFirst()
                .orElseThrow();
    }

    /**
     * Records that the operator has returned the cluster to an earlier point. Only then may acknowledged rows be lost.
     *
     * @param onNewData selects the commits made on the restored data. The exact time of the switch is unknown, so the
     *     caller may write a marker into the old data beforehand, and select the commits that did not see it
     */
    public synchronized void branch(History.Cut origin, Predicate<Commit> onNewData) {
        History next = new History(Optional.of(origin));
        current().own.stream().filter(onNewData).forEach(next.own::add);
        current().own.removeIf(onNewData);
        histories.add(next);
    }

    /**
     * Throws if {@code rows} lacks a row that must exist at {@code point}, or has one that must not. {@code subject}
     * names the database in the error message.
     */
    public synchronized void check(String subject, BitSet rows, History.Cut point) {
        List<Commit> lost = point.required().stream()
                .filter(commit -> !rows.get(commit.row()))
                .toList();
        if (!lost.isEmpty()) {
            throw new Violation("%s lacks %d rows that were acknowledged before %s. The first is %s, and the last %s"
                    .formatted(subject, lost.size(), point.complete(), lost.get(0), lost.get(lost.size() - 1)));
        }
        BitSet surplus = (BitSet) rows.clone();
        point.permitted().forEach(commit -> surplus.clear(commit.row()));
        inDoubt.forEach((row, sent) -> {
            if (!sent.isAfter(point.end())) {
                surplus.clear(row);
            }
        });
        if (!surplus.isEmpty()) {
            throw new Violation("%s has %d rows that are not in its history up to %s, such as the row %d"
                    .formatted(subject, surplus.cardinality(), point.end(), surplus.nextSetBit(0)));
        }
    }
}
