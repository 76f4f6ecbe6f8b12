package org.pgregent.core.rules;

import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Action.HistoryUpdate;
import org.pgregent.core.decide.Action.StatusUpdate;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.Floors;
import org.pgregent.core.model.Floors.Floor;
import org.pgregent.core.model.HistoryEntry;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.StatusView;
import org.pgregent.core.model.SyncState;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.model.WalEnd;

/** The rules that renew the leader key's lease, and move the key to a new lease after a restart or a ttl change. */
final class LeaderKey {

    /** The smallest WAL page size with which PostgreSQL can be built. */
    private static final int WAL_PAGE_MIN = 1024;

    private LeaderKey() {}

    /**
     * Moves the leader key from this node's former lease to the current one in a single write, so that no other node
     * can acquire it in between. This is not done if the data directory is empty or was copied from another machine,
     * because the original PostgreSQL may accept writes until the former lease expires.
     */
    static Optional<Decision> moveToCurrentLease(Situation s) {
        if (!s.holdsKeyOnFormerLease()
                || !s.hasData()
                || !s.leaseHasTime()
                || s.node().shutdownRequested()) {
            return Optional.empty();
        }
        if (s.node().membership().copied()) {
            return s.postgres().isStopped()
                    ? s.waitBecause(
                            "the data directory was restored or copied from another machine, which may"
                                    + " still hold the leader key under this name: waiting for its lease to expire",
                            Duration.ofSeconds(1))
                    : Optional.empty();
        }
        return s.then(
                new Action.TakeOverLeadership(s.cluster().leader().orElseThrow().version()),
                "I am the leader but not owner of the lease: moving the key from my former lease to the current one");
    }

    /**
     * Requests a new lease after ttl has changed. Moving the leader key to it takes several DCS requests, which must
     * finish before the old lease expires. So this starts only right after a renewal, and never while the DCS is slow.
     */
    static Optional<Decision> ttlChanged(Situation s) {
        if (!s.iLead()
                || !s.lease().outdated()
                || !s.isInLeadersRole()
                || (s.needsGuard() && !s.guardCovers())
                || s.failsafe().outage().isPresent()
                || s.dueRequest().isPresent()) {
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
                        "ttl is %d s now: requesting a new lease for the leader key"
                                .formatted(s.settings().ttl().toSeconds()),
                        s.memory().with(s.memory().leader().adopting()));
    }

    static Optional<Decision> renew(Situation s) {
        if (!s.iLead() || isExiting(s) || s.memory().leader().letsLeaseExpire()) {
            return Optional.empty();
        }
        boolean due = s.memory()
                .leader()
                .lastRenewal()
                .map(kept -> s.now().isAtOrAfter(kept + s.longestSleep().toNanos()))
                .orElse(true);
        Optional<HistoryUpdate> history = history(s);
        boolean arm = (!s.paused() || s.guardedInPause())
                && s.needsGuard()
                && s.node().guard().alive();
        boolean armed = !arm || s.guardCovers();
        // If HA cycles are slow, for example because PostgreSQL hangs, a renewal is due in every cycle and would starve
        // the other rules. So skip it if the previous cycle renewed the lease.
        boolean othersFirst = s.memory().leader().justRenewed() && s.leaseHasTime();
        // In failsafe mode, the guard's deadline may be later than the lease expiry. That is safe, because the members
        // promised not to promote until then, so correct it in the next cycle and run the other rules now.
        boolean armedByFailsafe = othersFirst
                && s.failsafe().key().settled()
                && s.node().guard().outlives(s.lease().writeRight());
        if ((!due || othersFirst) && history.isEmpty() && (armed || armedByFailsafe)) {
            return Optional.empty();
        }
        long now = s.now().monotonicNanos();
        boolean renewed = !s.lease().isRenewalDue(s.settings(), now);
        Optional<StatusUpdate> status = status(s);
        boolean guardIsCurrent =
                armed && !(arm && s.node().guard().endsBefore(s.lease().writeRight()));
        boolean renewedDuringTask = s.node()
                .runningTask()
                .filter(task -> s.lease().renewedNanos().orElseThrow() - task.startedNanos() >= 0)
                .isPresent();
        // Every HA cycle begins with the renewal, so only a failed one needs an action. With a slow DCS, the next
        // one is always due by now. Only a renewal during a task is logged, as in Patroni.
        boolean leaseIsHealthy = s.lease().error().isEmpty() && s.leaseHasTime();
        boolean leaseIsCurrent = renewed || leaseIsHealthy;
        if (leaseIsCurrent && guardIsCurrent && status.isEmpty() && history.isEmpty() && !renewedDuringTask) {
            return Optional.empty();
        }
        Memory kept = s.memory()
                .with(s.memory()
                        .leader()
                        .renewedAt(renewed ? s.lease().renewedNanos().orElseThrow() : now));
        Action keep = new Action.KeepLeadership(arm, status, history);
        // Start the next HA cycle immediately, because this one was spent on the renewal.
        return s.then(keep, describe(s), kept);
    }

    /**
     * Returns whether the agent is exiting and PostgreSQL has stopped. The lease is then no longer renewed, because
     * that would only delay the next leader.
     */
    static boolean isExiting(Situation s) {
        return s.node().shutdownRequested() && s.postgres().isStopped() && !s.busy();
    }

    private static String describe(Situation s) {
        if (s.busy()) {
            return "updated leader lock during "
                    + s.node().runningTask().orElseThrow().kind().description();
        }
        return s.isInLeadersRole()
                ? Housekeeping.describe(s)
                : "updated leader lock while PostgreSQL is not known to be "
                        + (s.inStandbyCluster() ? "a standby" : "primary");
    }

    private static Optional<StatusUpdate> status(Situation s) {
        if (!s.isInLeadersRole()) {
            return Optional.empty();
        }
        Optional<Lsn> optime = s.postgres().wal().position();
        Map<String, Object> own = new TreeMap<>();
        Map<String, Lsn> slots = new LinkedHashMap<>();
        SortedSet<String> retain = new TreeSet<>();
        if (s.postgres().rejectsAgent()) {
            // The slots cannot be queried now, so keep the positions that were last published.
            s.cluster().status().map(Versioned::value).ifPresent(last -> {
                slots.putAll(last.slots());
                retain.addAll(last.retainSlots());
                own.putAll(last.leaderFields());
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
            slots.putAll(SlotPlanner.positions(s, name -> published.contains(name)));
            own.putAll(SlotPlanner.logicalSlotFields(s));
        }
        own.compute(
                StatusView.STANDBY_LEADER,
                (field, last) -> s.inStandbyCluster() ? s.cluster().standbyLeaderField() : null);
        own.compute(
                StatusView.FLOORS,
                (field, last) -> s.inStandbyCluster()
                        ? null
                        : StatusView.floorsField(floors(s), s.postgres().systemId(), optime));
        StatusUpdate update = new StatusUpdate(
                optime, slots, List.copyOf(retain), own, s.cluster().status().map(Versioned::version));
        return isPublished(s, update) ? Optional.empty() : Optional.of(update);
    }

    /**
     * Returns the floors to publish: for each timeline, the WAL position that a new primary must have reached. The
     * floor of this primary's timeline is brought up to date.
     */
    private static Floors floors(Situation s) {
        WalEnd end = s.walEnd().orElseThrow();
        Floors known = s.cluster().wasLedWithoutFloors()
                ? Floors.NONE.accepting(end.timeline())
                : s.cluster()
                        .floors()
                        .orElseGet(() -> new Floors(
                                List.of(),
                                Math.min(
                                        end.timeline().number(),
                                        s.cluster().evidence().floors().acceptedBefore())));
        boolean synchronous = s.settings().sync().isOn();
        Lsn position = synchronous
                ? synchronousFloor(s, end)
                : new Lsn(Math.max(
                        0, end.position().bytes() - Math.max(0, s.settings().maximumLagOnFailover())));
        return known.plus(new Floors(List.of(new Floor(end.timeline(), position, end.position(), synchronous)), 0))
                .trimmed(end.timeline());
    }

    /**
     * Returns a WAL position that any node elected under the /sync key is certain to have, or zero if none is known.
     */
    private static Lsn synchronousFloor(Situation s, WalEnd end) {
        SyncState state = s.postgres().sync();
        if (s.sync()
                .filter(key -> key.isLeader(s.me()) && key.isSafeWith(state.names()))
                .isEmpty()) {
            return Lsn.ZERO;
        }
        Lsn flushed = state.names().isEmpty() ? end.position() : Lsn.min(state.flushedByStandbys(), end.position());
        // The position must be the end of a WAL record, because a crash discards a partial record. A flush can stop in
        // the middle of a record only at a page boundary.
        boolean flushedToEnd =
                flushed.equals(end.position()) && s.postgres().wal().disk().flushed();
        boolean endsRecord = flushed.bytes() % WAL_PAGE_MIN != 0 || flushedToEnd;
        boolean onThisTimeline = s.postgres().history().stream().allMatch(line -> flushed.isAfter(line.switchPoint()));
        return endsRecord && onThisTimeline ? flushed : Lsn.ZERO;
    }

    private static boolean isPublished(Situation s, StatusUpdate update) {
        Optional<StatusView> now = s.cluster().status().map(Versioned::value);
        return now.isPresent()
                && now.get().optime().equals(update.optime())
                && now.get().leaderFields().equals(update.leaderFields())
                && now.get().slots().equals(update.slots())
                && now.get().retainSlots().equals(update.retainSlots());
    }

    /** Returns whether /history ends with this node's last timeline switch, comparing both number and LSN. */
    private static boolean endsWith(List<HistoryEntry> recordedHistory, List<HistoryLine> lines) {
        if (recordedHistory.isEmpty()) {
            return false;
        }
        HistoryEntry recorded = recordedHistory.get(recordedHistory.size() - 1);
        HistoryLine last = lines.get(lines.size() - 1);
        return recorded.timeline().equals(last.timeline())
                && recorded.switchPoint().equals(last.switchPoint());
    }

    /**
     * Adds entries for timeline numbers that a failed promotion reserved but never used, because readers of the
     * /history key take the last entry's number plus one as the current timeline.
     */
    private static List<HistoryLine> withSkippedNumbers(List<HistoryLine> history, long currentTimeline) {
        List<HistoryLine> lines = new ArrayList<>();
        for (int i = 0; i < history.size(); i++) {
            HistoryLine line = history.get(i);
            lines.add(line);
            long next = i + 1 < history.size() ? history.get(i + 1).timeline().number() : currentTimeline;
            for (long skipped = line.timeline().number() + 1; skipped < next; skipped++) {
                lines.add(new HistoryLine(new Timeline(skipped), line.switchPoint(), "number not used"));
            }
        }
        return lines;
    }

    /**
     * Returns the update of the /history key, if there is a new timeline. It is written at once, because other nodes
     * compare their timeline with it. Existing entries keep their time and leader; the new entry names this node.
     */
    private static Optional<HistoryUpdate> history(Situation s) {
        PostgresView pg = s.postgres();
        if (!pg.isPrimary() || pg.wal().timeline().isEmpty()) {
            return Optional.empty();
        }
        List<HistoryEntry> recordedHistory =
                s.cluster().history().map(Versioned::value).orElse(List.of());
        long timeline = pg.wal().timeline().get().number();
        List<HistoryLine> lines = withSkippedNumbers(pg.history(), timeline);
        // pg_upgrade returns to timeline 1. The former history would then bar every standby from an election.
        if (timeline == 1 ? recordedHistory.isEmpty() : lines.isEmpty() || endsWith(recordedHistory, lines)) {
            return Optional.empty();
        }
        // Keep the recorded leader changes from before a restore, even if the restored timeline history differs.
        long first = s.cluster()
                .generation()
                .map(generation -> generation.start().timeline().number())
                .orElse(1L);
        List<HistoryEntry> entries = new ArrayList<>();
        for (HistoryLine line : lines) {
            Optional<HistoryEntry> known = recordedHistory.stream()
                    .filter(e -> e.timeline().equals(line.timeline())
                            && (e.switchPoint().equals(line.switchPoint())
                                    || line.timeline().number() + 1 < first))
                    .findFirst();
            boolean last = line.equals(lines.get(lines.size() - 1));
            entries.add(known.orElseGet(() -> new HistoryEntry(
                    line.timeline(),
                    line.switchPoint(),
                    line.reason(),
                    last ? Optional.of(PythonTime.iso(s.now().wall())) : Optional.empty(),
                    last ? Optional.of(s.me().value()) : Optional.empty())));
        }
        int maxEntries = s.settings().maxTimelinesHistory();
        if (maxEntries > 0 && entries.size() > maxEntries) {
            entries = entries.subList(entries.size() - maxEntries, entries.size());
        }
        return Optional.of(new HistoryUpdate(entries, s.cluster().history().map(Versioned::version)));
    }
}
