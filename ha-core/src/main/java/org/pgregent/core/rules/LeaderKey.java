package org.pgregent.core.rules;

import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeSet;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Action.HistoryUpdate;
import org.pgregent.core.decide.Action.StatusUpdate;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.HistoryEntry;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.StatusView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Versioned;

/** The leader key: kept on a lease that is renewed, and moved to a new lease after a restart of the agent or a change of ttl. */
final class LeaderKey {

    private LeaderKey() {}

    /**
     * One write replaces the key, so that no other node can take it in between. Not with an empty data folder, and not with one
     * that was copied from another machine: the PostgreSQL there may write until the former lease ends.
     */
    static Optional<Decision> formerSelf(Situation s) {
        if (!s.myFormerSelfLeads()
                || !s.hasData()
                || !s.leaseHasTime()
                || s.node().shutdownRequested()) {
            return Optional.empty();
        }
        if (s.node().membership().copied()) {
            return s.postgres().isStopped()
                    ? s.waitBecause(
                            "this node's data is a backup or a copy from another machine, and the leader key may be that of the original: waiting for its lease to end",
                            Duration.ofSeconds(1))
                    : Optional.empty();
        }
        return s.then(
                new Action.TakeOverLeadership(s.cluster().leader().orElseThrow().version()),
                "I am the leader but not owner of the lease: moving the key from my former lease to the present one");
    }

    /**
     * The leader goes on as after a restart of the agent: the guard keeps the deadline of the former lease until {@link #formerSelf} has
     * moved the key. That takes several requests, so it begins only after a recent renewal, which a slow DCS does not allow.
     */
    static Optional<Decision> ttlChanged(Situation s) {
        if (!s.iLead()
                || !s.lease().outdated()
                || !s.postgres().isPrimary()
                || !s.guardCovers()
                || s.failsafe().outage().isPresent()
                || s.order().isPresent()) {
            return Optional.empty();
        }
        Duration sinceRenewal = s.now().since(s.lease().renewedNanos().orElseThrow());
        return sinceRenewal
                                .multipliedBy(8)
                                .compareTo(s.lease().writeRight().leftAt(s.now().monotonicNanos()))
                        > 0
                ? Optional.empty()
                : s.then(
                        new Action.ReplaceLease(),
                        "ttl is %d s now: getting another lease for the leader key"
                                .formatted(s.settings().ttl().toSeconds()),
                        s.memory().with(s.memory().leader().adopting()));
    }

    static Optional<Decision> keepTheKey(Situation s) {
        if (!s.iLead() || endedLeading(s) || s.memory().leader().letsLeaseEnd()) {
            return Optional.empty();
        }
        boolean due = s.memory()
                .leader()
                .lastKept()
                .map(kept -> s.now().isAtOrAfter(kept + s.longestSleep().toNanos()))
                .orElse(true);
        Optional<HistoryUpdate> history = history(s);
        boolean arm = (!s.paused() || s.guardedInPause()) && s.node().guard().alive();
        boolean armed = !arm || s.guardCovers();
        // Each pass begins with a renewal if that is due. If passes are slow, such as with a silent PostgreSQL, this
        // would be due in every one of them, and no other rule would ever decide.
        boolean othersFirst = s.memory().leader().keptLast() && s.leaseHasTime();
        // The same holds if a failsafe round precedes every renewal. The members are bound until that round's deadline,
        // so the guard may keep it for one more cycle.
        boolean armedByRound = othersFirst
                && s.failsafe().key().settled()
                && s.node().guard().outlives(s.lease().writeRight());
        if ((!due || othersFirst) && history.isEmpty() && (armed || armedByRound)) {
            return Optional.empty();
        }
        Memory kept = s.memory().with(s.memory().leader().keptAt(s.now().monotonicNanos()));
        Action keep = new Action.KeepLeadership(arm, status(s), history);
        // The next pass follows at once: this renewal used the time until the next one is due.
        return s.then(keep, sentence(s), kept);
    }

    /** PostgreSQL is stopped and the agent ends: to keep the key would only delay the next leader. */
    private static boolean endedLeading(Situation s) {
        return s.node().shutdownRequested() && s.postgres().isStopped() && !s.busy();
    }

    private static String sentence(Situation s) {
        if (s.busy()) {
            return "updated leader lock during "
                    + s.node().runningTask().orElseThrow().kind().words();
        }
        return s.isInLeadersRole()
                ? "no action. I am (%s), the leader with the lock".formatted(s.me())
                : "updated leader lock while PostgreSQL is not known to be primary";
    }

    private static Optional<StatusUpdate> status(Situation s) {
        if (!s.isInLeadersRole()) {
            return Optional.empty();
        }
        Optional<Lsn> optime = s.postgres().wal().written();
        Map<String, Lsn> slots = new LinkedHashMap<>();
        SortedSet<String> retain = new TreeSet<>();
        if (s.postgres().rejectsAgent()) {
            // The slots cannot be read now, so they stay as last published.
            s.cluster().status().map(Versioned::value).ifPresent(last -> {
                slots.putAll(last.slots());
                retain.addAll(last.retainSlots());
            });
        } else if (s.settings().useSlots()) {
            SortedSet<String> permanent = s.settings().permanentSlots().physical();
            SortedSet<String> published = new TreeSet<>(permanent);
            if (!s.settings().memberSlotsTtl().isZero()) {
                retain.addAll(s.memory().leader().slotsSeen().keySet());
                published.addAll(retain);
                published.add(s.me().slotName());
                retain.removeAll(permanent);
            }
            s.postgres().slots().stream()
                    .filter(slot -> slot.physical() && published.contains(slot.name()))
                    .forEach(slot -> slot.restartLsn().ifPresent(lsn -> slots.put(slot.name(), lsn)));
            // The leader has no slot of its own name, and the others have one.
            optime.filter(lsn -> published.contains(s.me().slotName()))
                    .ifPresent(lsn -> slots.put(s.me().slotName(), lsn));
        }
        StatusUpdate update = new StatusUpdate(
                optime, slots, List.copyOf(retain), s.cluster().status().map(Versioned::version));
        return alreadyThere(s, update) ? Optional.empty() : Optional.of(update);
    }

    private static boolean alreadyThere(Situation s, StatusUpdate update) {
        Optional<StatusView> now = s.cluster().status().map(Versioned::value);
        return now.isPresent()
                && now.get().optime().equals(update.optime())
                && now.get().slots().equals(update.slots())
                && now.get().retainSlots().equals(update.retainSlots());
    }

    /** Number and position must match: a former leader may have written a line of the same number. */
    private static boolean endsWith(List<HistoryEntry> onRecord, List<HistoryLine> lines) {
        if (onRecord.isEmpty()) {
            return false;
        }
        HistoryEntry recorded = onRecord.get(onRecord.size() - 1);
        HistoryLine last = lines.get(lines.size() - 1);
        return recorded.timeline().equals(last.timeline())
                && recorded.switchPoint().equals(last.switchPoint());
    }

    /**
     * Readers of the history key take the last line's number plus one for the present timeline. Example: number 14 was taken by a promotion
     * that came to nothing, and this primary went from 13 to 15. Then 14 gets a line, too.
     */
    private static List<HistoryLine> withSkippedNumbers(List<HistoryLine> history, long present) {
        List<HistoryLine> lines = new ArrayList<>();
        for (int i = 0; i < history.size(); i++) {
            HistoryLine line = history.get(i);
            lines.add(line);
            long next = i + 1 < history.size() ? history.get(i + 1).timeline().number() : present;
            for (long skipped = line.timeline().number() + 1; skipped < next; skipped++) {
                lines.add(new HistoryLine(new Timeline(skipped), line.switchPoint(), "number not used"));
            }
        }
        return lines;
    }

    /**
     * Written as soon as there is a new line, because other nodes compare their timeline with this key. Times and leaders of
     * former lines are kept; the new line gets this node's name.
     */
    private static Optional<HistoryUpdate> history(Situation s) {
        PostgresView pg = s.postgres();
        if (!pg.isPrimary() || pg.wal().timeline().isEmpty()) {
            return Optional.empty();
        }
        List<HistoryEntry> onRecord =
                s.cluster().history().map(Versioned::value).orElse(List.of());
        long timeline = pg.wal().timeline().get().number();
        List<HistoryLine> lines = withSkippedNumbers(pg.history(), timeline);
        if (timeline == 1 || lines.isEmpty() || endsWith(onRecord, lines)) {
            return Optional.empty();
        }
        List<HistoryEntry> entries = new ArrayList<>();
        for (HistoryLine line : lines) {
            Optional<HistoryEntry> known = onRecord.stream()
                    .filter(e -> e.timeline().equals(line.timeline())
                            && e.switchPoint().equals(line.switchPoint()))
                    .findFirst();
            boolean last = line.equals(lines.get(lines.size() - 1));
            entries.add(known.orElseGet(() -> new HistoryEntry(
                    line.timeline(),
                    line.switchPoint(),
                    line.reason(),
                    last ? Optional.of(PythonTime.iso(s.now().wall())) : Optional.empty(),
                    last ? Optional.of(s.me().value()) : Optional.empty())));
        }
        int most = s.settings().maxTimelinesHistory();
        if (most > 0 && entries.size() > most) {
            entries = entries.subList(entries.size() - most, entries.size());
        }
        return Optional.of(new HistoryUpdate(entries, s.cluster().history().map(Versioned::version)));
    }
}
