package org.pgregent.core.decide;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.model.LogicalSlots;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresView.Slot;
import org.pgregent.core.model.TaskKind;

/**
 * The state of a standby's logical slots.
 *
 * <p>A copied slot is not usable at once. Until the standby's hot_standby_feedback reaches the primary, VACUUM may
 * remove catalog rows that the copy needs and the primary's slot no longer does. The copy is safe once it has passed
 * the position that the primary's slot had when the feedback arrived.
 *
 * @param safeFrom that position, for each copied slot whose feedback has arrived
 * @param ready the slots that a consumer can use after a promotion
 * @param missing the slots that the primary has and that must be copied to this node
 * @param staysAsynchronous whether this node should not become a synchronous standby yet, as the copy needs a restart
 */
public record SlotMemory(Map<String, Lsn> safeFrom, List<String> ready, List<String> missing, boolean staysAsynchronous)
        implements Memory.Part {

    static final SlotMemory NONE = new SlotMemory(Map.of(), List.of(), List.of(), false);

    /**
     * How long a standby waits for the new primary to create its logical slots after a restore or an upgrade. A slot
     * whose database is missing never appears. The limit must be shorter than the leader's wait for this standby.
     */
    private static final Duration CREATION_TIME = Duration.ofSeconds(5);

    SlotMemory updated(Situation s) {
        LogicalSlots wanted = s.logicalSlots();
        if (wanted.names().isEmpty()
                || s.postgres().isPrimary()
                || !LogicalSlots.areKeptBy(s.cluster(), s.me(), s.node().tags())) {
            return NONE;
        }
        Map<String, Lsn> published =
                s.cluster().status().map(status -> status.value().slots()).orElse(Map.of());
        Map<String, Lsn> safe = new TreeMap<>();
        List<String> usable = new ArrayList<>();
        List<String> absent = new ArrayList<>(wanted.copied().keySet());
        // Before version 19, PostgreSQL does not start with a logical slot unless wal_level is logical.
        boolean mayCopy = s.postgres().serverVersion().orElse(0) >= 190000
                || "logical"
                        .equalsIgnoreCase(s.settings().postgres().parameters().get("wal_level"));
        absent.removeIf(name -> !mayCopy);
        for (Slot slot : s.postgres().slots()) {
            String name = slot.name();
            absent.remove(name);
            if (slot.matches(wanted.copied().get(name)) && !slot.lost() && hasFeedbackArrived(s, slot)) {
                Optional.ofNullable(safeFrom.getOrDefault(name, published.get(name)))
                        .ifPresent(at -> safe.put(name, at));
            }
            boolean copyIsSafe = safe.containsKey(name)
                    && !safe.get(name).isAfter(slot.position().orElse(Lsn.ZERO));
            boolean isUsableSyncedSlot =
                    wanted.failover().contains(name) && slot.isSynced() && !slot.temporary() && !slot.lost();
            if (copyIsSafe || isUsableSyncedSlot) {
                usable.add(name);
            }
        }
        usable.sort(Comparator.naturalOrder());
        List<String> missing = absent.stream().filter(published::containsKey).toList();
        // After a restore or an upgrade, the new primary creates its logical slots. It waits for the standbys to copy
        // them before it lets the clients back in.
        boolean awaited = s.cluster().change().isStarting()
                && !(s.isRecent(Optional.of(s.memory().generation().sinceNanos()), CREATION_TIME) ? absent : missing)
                        .isEmpty()
                && s.memory().failure(TaskKind.FETCH_SLOTS).isEmpty();
        return new SlotMemory(safe, usable, missing, awaited || (!missing.isEmpty() && mayStayAsynchronous(s)));
    }

    /** Whether the primary's physical slot for this standby, or for the top of its cascade, protects the given slot. */
    private static boolean hasFeedbackArrived(Situation s, Slot slot) {
        NodeName top = s.cluster().cascadeAbove(s.me(), s.node().tags()).stream()
                .map(MemberView::name)
                .reduce(s.me(), (below, above) -> above);
        // Transaction IDs wrap around, so compare them by their 32-bit difference.
        return s.cluster()
                .status()
                .flatMap(status -> status.value().catalogXmin(top.slotName()))
                .flatMap(held -> slot.catalogXmin().filter(needed -> (int) (held - needed) <= 0))
                .isPresent();
    }

    /** A copy that fails or cannot begin must not leave the primary without a synchronous standby. */
    private static boolean mayStayAsynchronous(Situation s) {
        return !s.paused()
                && s.anotherLeads()
                && !s.postgres().rejectsAgent()
                && s.memory().failure(TaskKind.FETCH_SLOTS).isEmpty()
                && s.sync()
                        .filter(key -> !key.isVoter(s.me())
                                && !(s.settings().sync().strict()
                                        && key.voters().isEmpty()))
                        .isPresent();
    }
}
