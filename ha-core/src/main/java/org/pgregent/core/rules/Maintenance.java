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

/** The configuration, and the replication slots. */
final class Maintenance {

    private Maintenance() {}

    static Optional<Decision> configuration(Situation s) {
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

    /** What a Patroni set up on this primary, such as its logical slots, stays as it is, because others rely on it. */
    private static boolean isInAnUnsupportedMode(Situation s) {
        return s.postgres().isPrimary()
                && !s.settings().unsupported().isEmpty()
                && s.postgres().configuration().isEmpty();
    }

    static Optional<Decision> slots(Situation s) {
        if (s.postgres().probe() != Probe.ANSWERED || s.cluster().config().isEmpty()) {
            return Optional.empty();
        }
        SlotPlan plan = s.settings().useSlots() ? plan(s) : leftovers(s);
        return plan.isEmpty() ? Optional.empty() : s.thenSleep(new Action.SyncSlots(plan), sentence(s), s.memory());
    }

    /** With use_slots off the members' slots are not used any more, and would keep WAL for ever. All others stay. */
    private static SlotPlan leftovers(Situation s) {
        SortedSet<String> ofMembers = ofMembers(s);
        List<String> drop = s.postgres().slots().stream()
                .filter(slot -> slot.physical() && ofMembers.contains(slot.name()) && isUnknown(s, slot))
                .map(Slot::name)
                .toList();
        return new SlotPlan(List.of(), drop, new TreeMap<>());
    }

    private static SlotPlan plan(Situation s) {
        SortedSet<String> permanent = s.settings().permanentSlots().physical();
        SortedSet<String> wanted = ofMembers(s);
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
            if (kept ? isUseless(s, slot) : isUnknown(s, slot)) {
                drop.add(name);
                if (kept || wanted.contains(name)) {
                    create.add(name);
                }
            } else if (kept && !slot.active()) {
                furthest(s, name)
                        .filter(target -> target.isAfter(slot.restartLsn().orElse(Lsn.ZERO)))
                        .ifPresent(target -> advance.put(name, target));
            }
        }
        return new SlotPlan(List.copyOf(create), drop, advance);
    }

    /** Such a slot is dropped and created again, because it keeps no WAL, or an old xmin of it stops VACUUM. */
    private static boolean isUseless(Situation s, Slot slot) {
        // On the primary a member with hot_standby_feedback comes back to its slot, so that one stays.
        boolean isAbandoned = s.postgres().isReplica() ? s.anotherLeads() : isOfCascaded(s, slot.name());
        return !slot.active()
                && !slot.temporary()
                && (slot.lost() || slot.restartLsn().isEmpty() || slot.hasXmin() && isAbandoned);
    }

    /**
     * An unknown slot is dropped, because it keeps WAL until the disk is full: a former primary, for example, has the logical slots of its
     * subscribers. Without a leader they stay, because this node may become the primary again.
     */
    private static boolean isUnknown(Situation s, Slot slot) {
        // PostgreSQL 17 copies failover slots to standbys by itself. A standby that was the primary cannot go on with
        // its original.
        boolean ofPostgres = slot.logical()
                .map(logical ->
                        logical.synced() || logical.failover() && s.postgres().isPrimary())
                .orElse(false);
        return !slot.active()
                && !slot.temporary()
                && !ofPostgres
                && !s.paused()
                && (s.postgres().isPrimary() ? s.iLead() : s.anotherLeads())
                && !isInAnUnsupportedMode(s)
                && !s.settings().permanentSlots().include(slot)
                && !s.settings().ignoresSlot(slot);
    }

    /**
     * How far an idle slot may move, or it would keep WAL for ever. On a replica: to the position that the leader has published. The slot
     * of a member that streams from another one than the leader: to that member's position, also on the leader.
     */
    private static Optional<Lsn> furthest(Situation s, String slot) {
        Optional<Lsn> published = s.cluster()
                .status()
                .flatMap(status -> Optional.ofNullable(status.value().slots().get(slot)));
        Optional<Lsn> ofCascaded = s.cluster().members().stream()
                .filter(member -> member.name().slotName().equals(slot) && streamsFromAnother(s, member))
                .flatMap(member -> member.position().stream())
                .findFirst();
        if (s.postgres().isPrimary()) {
            Lsn written = s.postgres().wal().written().orElse(Lsn.ZERO);
            return ofCascaded.filter(target -> !target.isAfter(written));
        }
        // With recovery_min_apply_delay a replica never replays as far as the leader has published.
        Lsn replayed = s.postgres().wal().replayed().orElse(Lsn.ZERO);
        return Stream.concat(published.stream(), ofCascaded.stream())
                .max(Comparator.naturalOrder())
                .map(target -> target.isAfter(replayed) ? replayed : target);
    }

    private static boolean isOfCascaded(Situation s, String slot) {
        return s.cluster().members().stream()
                .anyMatch(member -> member.name().slotName().equals(slot) && streamsFromAnother(s, member));
    }

    private static boolean streamsFromAnother(Situation s, MemberView member) {
        return upstreamOf(s, member).map(name -> !name.equals(s.me().value())).orElse(false);
    }

    /** Whom it names, if that member is there; else it streams from the leader. */
    private static Optional<String> upstreamOf(Situation s, MemberView member) {
        return s.cluster().replicateFrom(member.name(), member.tags()).filter(name -> s.cluster().members().stream()
                .anyMatch(other -> other.name().value().equals(name)));
    }

    /** Every promotable node keeps a slot for every other member, present or gone for less than member_slots_ttl. */
    private static SortedSet<String> ofMembers(Situation s) {
        SortedSet<String> wanted = new TreeSet<>();
        boolean retain = !s.settings().memberSlotsTtl().isZero();
        boolean mine = s.iLead() || s.postgres().isPrimary();
        for (MemberView member : s.cluster().members()) {
            boolean fromMe = upstreamOf(s, member).map(s.me().value()::equals).orElse(mine);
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
                        + s.postgres().trouble().map(why -> ": " + why).orElse(""))
                : Optional.empty();
    }

    static Optional<Decision> nothing(Situation s) {
        return s.waitBecause(sentence(s))
                .map(decision -> Following.remedy(s).map(decision::withRemedy).orElse(decision));
    }

    private static String sentence(Situation s) {
        String me = s.me().value();
        if (s.iLead()) {
            return "no action. I am (%s), the leader with the lock".formatted(me);
        }
        if (s.postgres().isPrimary()) {
            return s.paused() ? "continue to run as primary without lock" : "running as primary without the lock";
        }
        if (s.postgres().isReplica() && s.anotherLeads()) {
            return Following.twinTimeline(s)
                    .orElseGet(() -> "no action. I am (%s), a secondary, and following a leader (%s)"
                            .formatted(me, s.cluster().leader().orElseThrow().name()));
        }
        return "no action. I am (%s)".formatted(me);
    }
}
