package org.pgregent.core.rules;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.PostgresView.Probe;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.PostgresView.Slot;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.model.TaskKind;

/** The rules that apply the dynamic configuration, manage replication slots, and report an idle HA cycle. */
final class Housekeeping {

    private Housekeeping() {}

    static Optional<Decision> applyConfiguration(Situation s) {
        boolean applied = s.postgres()
                .configuration()
                .map(c -> c.equals(s.settings().postgresIn(s.cluster()).fingerprint()))
                .orElse(false);
        return applied
                        || isInAnUnsupportedMode(s)
                        || s.backingOff(TaskKind.APPLY_CONFIGURATION)
                        || s.postgres().role().isEmpty() && !s.postgres().rejectsAgent()
                        || s.cluster().config().isEmpty()
                ? Optional.empty()
                : s.start(
                        new Action.ApplyConfiguration(),
                        "the dynamic configuration changed: applying it" + s.lastFailure(TaskKind.APPLY_CONFIGURATION));
    }

    /** In a mode that only Patroni supports, the primary's configuration and slots are left as Patroni set them. */
    private static boolean isInAnUnsupportedMode(Situation s) {
        return s.postgres().isPrimary()
                && !s.settings().unsupported().isEmpty()
                && s.postgres().configuration().isEmpty();
    }

    static Optional<Decision> syncSlots(Situation s) {
        if (s.postgres().probe() != Probe.ANSWERED || s.cluster().config().isEmpty()) {
            return Optional.empty();
        }
        SlotPlan plan = s.settings().useSlots() ? plan(s) : dropMemberSlots(s);
        return plan.isEmpty() ? Optional.empty() : s.thenSleep(new Action.SyncSlots(plan), describe(s), s.memory());
    }

    /** With use_slots off, drops the members' slots, which would retain WAL forever. Other slots are kept. */
    private static SlotPlan dropMemberSlots(Situation s) {
        SortedSet<String> memberSlotNames = memberSlots(s);
        List<String> drop = s.postgres().slots().stream()
                .filter(slot -> slot.physical() && memberSlotNames.contains(slot.name()) && isUnknown(s, slot))
                .map(Slot::name)
                .toList();
        return new SlotPlan(List.of(), drop, new TreeMap<>());
    }

    private static SlotPlan plan(Situation s) {
        SortedSet<String> permanent = s.settings().permanentSlots().physical();
        SortedSet<String> wanted = memberSlots(s);
        if (s.postgres().isPrimary() || !s.node().tags().noFailover()) {
            wanted.addAll(permanent);
        }
        wanted.remove(s.me().slotName());
        SortedSet<String> create = new TreeSet<>(wanted);
        List<String> drop = new ArrayList<>();
        TreeMap<String, Lsn> advance = new TreeMap<>();
        for (Slot slot : s.postgres().slots()) {
            String name = slot.name();
            create.remove(name);
            boolean kept = slot.physical() && (wanted.contains(name) || permanent.contains(name));
            if (kept ? needsRecreation(s, slot) : isUnknown(s, slot)) {
                drop.add(name);
                if (kept || wanted.contains(name)) {
                    create.add(name);
                }
            } else if (kept && !slot.active()) {
                advanceTarget(s, name)
                        .filter(target -> target.isAfter(slot.restartLsn().orElse(Lsn.ZERO)))
                        .ifPresent(target -> advance.put(name, target));
            }
        }
        return new SlotPlan(List.copyOf(create), drop, advance);
    }

    /** An inactive slot is recreated if it reserves no WAL, or if its old xmin holds back VACUUM. */
    private static boolean needsRecreation(Situation s, Slot slot) {
        // On the primary, a slot's xmin is obsolete only if its standby now streams from another node. Otherwise that
        // standby will reconnect and needs the xmin for hot_standby_feedback.
        boolean isAbandoned = s.postgres().isReplica() ? s.anotherLeads() : isSlotOfCascadingStandby(s, slot.name());
        return !slot.active()
                && !slot.temporary()
                && (slot.lost() || slot.restartLsn().isEmpty() || slot.hasXmin() && isAbandoned);
    }

    /**
     * Whether the slot is inactive, not configured and not ignored, so it must be dropped before it fills the disk with
     * WAL. Nothing is dropped while there is no leader, because this node may become the primary again.
     */
    private static boolean isUnknown(Situation s, Slot slot) {
        // Keep the failover slots that PostgreSQL 17 manages. A former primary must drop its own failover slot, because
        // PostgreSQL cannot synchronize the new primary's slot while one with the same name exists.
        boolean managedByPostgres = slot.logical()
                .map(logical ->
                        logical.synced() || logical.failover() && s.postgres().isPrimary())
                .orElse(false);
        return !slot.active()
                && !slot.temporary()
                && !managedByPostgres
                && !s.paused()
                && (s.postgres().isPrimary() ? s.iLead() : s.anotherLeads())
                && !isInAnUnsupportedMode(s)
                && !s.settings().permanentSlots().include(slot)
                && !s.settings().ignoresSlot(slot);
    }

    /** Returns the LSN to advance an idle slot to: the one in /status, or that of the slot's cascading standby. */
    private static Optional<Lsn> advanceTarget(Situation s, String slot) {
        Optional<Lsn> published = s.cluster()
                .status()
                .flatMap(status -> Optional.ofNullable(status.value().slots().get(slot)));
        Optional<Lsn> cascadedPosition = s.cluster().members().stream()
                .filter(member -> member.name().slotName().equals(slot) && streamsFromAnother(s, member))
                .flatMap(member -> member.position().stream())
                .findFirst();
        if (s.postgres().isPrimary()) {
            Lsn written = s.postgres().wal().written().orElse(Lsn.ZERO);
            return cascadedPosition.filter(target -> !target.isAfter(written));
        }
        // Advance at most to the replay position: a delayed standby never reaches the leader's published position.
        Lsn replayed = s.postgres().wal().replayed().orElse(Lsn.ZERO);
        return Stream.concat(published.stream(), cascadedPosition.stream())
                .max(Comparator.naturalOrder())
                .map(target -> target.isAfter(replayed) ? replayed : target);
    }

    private static boolean isSlotOfCascadingStandby(Situation s, String slot) {
        return s.cluster().members().stream()
                .anyMatch(member -> member.name().slotName().equals(slot) && streamsFromAnother(s, member));
    }

    private static boolean streamsFromAnother(Situation s, MemberView member) {
        return upstreamOf(s, member).map(name -> !name.equals(s.me().value())).orElse(false);
    }

    private static Optional<String> upstreamOf(Situation s, MemberView member) {
        return s.cluster().replicateFrom(member.name(), member.tags()).filter(name -> s.cluster().members().stream()
                .anyMatch(other -> other.name().value().equals(name)));
    }

    /** A promotable node keeps a slot for every other member, until member_slots_ttl after that member has left. */
    private static SortedSet<String> memberSlots(Situation s) {
        SortedSet<String> wanted = new TreeSet<>();
        boolean retain = !s.settings().memberSlotsTtl().isZero();
        boolean isLeaderOrPrimary = s.iLead() || s.postgres().isPrimary();
        for (MemberView member : s.cluster().members()) {
            boolean fromMe = upstreamOf(s, member).map(s.me().value()::equals).orElse(isLeaderOrPrimary);
            boolean keep = retain && !s.node().tags().noFailover() || fromMe;
            if (keep && !member.tags().noStream()) {
                wanted.add(member.name().slotName());
            }
        }
        if (retain && !s.node().tags().noFailover()) {
            s.cluster()
                    .status()
                    .ifPresent(status -> wanted.addAll(status.value().retainSlots()));
        }
        wanted.remove(s.me().slotName());
        return wanted;
    }

    static Optional<Decision> cannotQuery(Situation s) {
        return s.postgres().process() == Process.RUNNING && s.postgres().probe() != Probe.ANSWERED
                ? s.waitBecause("PostgreSQL is running, but the agent cannot query it"
                        + s.postgres().error().map(why -> ": " + why).orElse(""))
                : Optional.empty();
    }

    static Optional<Decision> noAction(Situation s) {
        return s.waitBecause(describe(s))
                .map(decision -> Following.remedy(s).map(decision::withRemedy).orElse(decision));
    }

    private static String describe(Situation s) {
        String me = s.me().value();
        if (s.iLead()) {
            return "no action. I am (%s), the leader with the lock".formatted(me);
        }
        if (s.postgres().isPrimary()) {
            return s.paused() ? "continue to run as primary without lock" : "running as primary without the lock";
        }
        if (s.postgres().isReplica() && s.anotherLeads()) {
            return Following.describeDuplicateTimeline(s)
                    .orElseGet(() -> "no action. I am (%s), a secondary, and following a leader (%s)"
                            .formatted(me, s.cluster().leader().orElseThrow().name()));
        }
        return "no action. I am (%s)".formatted(me);
    }
}
