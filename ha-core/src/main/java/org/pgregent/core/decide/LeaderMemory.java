package org.pgregent.core.decide;

import java.util.Collections;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.PostgresView.Control;

/**
 * What this node remembers as leader.
 *
 * @param lease the lease on which this node led at its last decision
 * @param everLed this agent has led since it began, or since the DCS lost its data, or since it asked for a lease with another ttl
 * @param lastKept when this node last renewed its lease as leader
 * @param keptLast no other rule has had a turn since this node last renewed its lease as leader
 * @param brokenSince since when this node leads while its PostgreSQL is down or shows no sign of life
 * @param standbysAt the furthest WAL position that another member had published at the last decision
 * @param letsLeaseEnd this leader's PostgreSQL neither answers nor ends: the lease is not renewed, so that another node may lead
 * @param ledBeforeTheMode this node led before the configuration asked for a mode that this version lacks, and no other node has
 *     led since
 * @param slotsSeen for each member's slot when the leader last saw that member
 */
public record LeaderMemory(
        Optional<String> lease,
        boolean everLed,
        Optional<Long> lastKept,
        boolean keptLast,
        Optional<Long> brokenSince,
        Lsn standbysAt,
        boolean letsLeaseEnd,
        boolean ledBeforeTheMode,
        SortedMap<String, Long> slotsSeen)
        implements Memory.Part {

    static final LeaderMemory NONE = new LeaderMemory(
            Optional.empty(),
            false,
            Optional.empty(),
            false,
            Optional.empty(),
            Lsn.ZERO,
            false,
            false,
            new TreeMap<>());

    public LeaderMemory {
        slotsSeen = Collections.unmodifiableSortedMap(new TreeMap<>(slotsSeen));
    }

    LeaderMemory updated(Situation s) {
        Lsn furthest = s.cluster().members().stream()
                .filter(member -> !member.name().equals(s.me()))
                .flatMap(member -> member.position().stream())
                .reduce(Lsn.ZERO, Lsn::max);
        // A primary that the agent cannot query may well be serving its clients.
        boolean alive = s.postgres().runsAsPrimary() && (s.postgres().rejectsAgent() || furthest.isAfter(standbysAt));
        boolean broken = s.iLead() && s.postgres().role().isEmpty() && !alive;
        boolean silent = s.postgres().role().isEmpty() && !s.postgres().isStopped();
        return new LeaderMemory(
                !s.cluster().reachable() ? lease : s.iLead() ? s.lease().id() : Optional.empty(),
                everLed || s.iLead(),
                lastKept,
                keptLast,
                broken ? brokenSince.or(() -> Optional.of(s.now().monotonicNanos())) : Optional.empty(),
                furthest,
                letsLeaseEnd && silent && !s.paused(),
                ledBeforeTheMode(s),
                !s.cluster().reachable() ? slotsSeen : s.iLead() ? slotsSeen(s) : new TreeMap<>());
    }

    private boolean ledBeforeTheMode(Situation s) {
        boolean anotherLeads = s.cluster().reachable() && !s.iLead() && !s.nobodyLeads();
        // It may have crashed, and be about to start again.
        boolean primary = s.postgres().isPrimary()
                || s.postgres().isStopped()
                        && s.postgres().control().map(Control::wasPrimary).orElse(false);
        boolean leads = primary && (s.iLead() || !s.cluster().reachable());
        // Example: the primary of a Patroni cluster that moves to this program. It goes on, or the cluster would have
        // no primary.
        boolean takenUp = s.postgres().isPrimary() && !everLed;
        return !anotherLeads
                && (ledBeforeTheMode
                        || takenUp
                        || leads && s.settings().unsupported().isEmpty());
    }

    private SortedMap<String, Long> slotsSeen(Situation s) {
        long now = s.now().monotonicNanos();
        TreeMap<String, Long> seen = new TreeMap<>(slotsSeen);
        if (!lease.equals(s.lease().id())) {
            // A new leader keeps each slot of an absent member for the full member_slots_ttl again.
            s.cluster()
                    .status()
                    .ifPresent(status -> status.value().retainSlots().forEach(slot -> seen.put(slot, now)));
        }
        for (MemberView member : s.cluster().members()) {
            if (!member.tags().noStream()) {
                seen.put(member.name().slotName(), now);
            }
        }
        seen.values().removeIf(at -> s.now().since(at).compareTo(s.settings().memberSlotsTtl()) > 0);
        return seen;
    }

    /** As if this agent had just begun, with a PostgreSQL that runs already. */
    public LeaderMemory neverLed() {
        return notLedYet(Optional.empty());
    }

    /** The same, but this node still leads if its lease stays the same. */
    public LeaderMemory adopting() {
        return notLedYet(lease);
    }

    private LeaderMemory notLedYet(Optional<String> ledOn) {
        return new LeaderMemory(
                ledOn, false, lastKept, keptLast, brokenSince, standbysAt, letsLeaseEnd, ledBeforeTheMode, slotsSeen);
    }

    public LeaderMemory keptAt(long nanos) {
        return new LeaderMemory(
                lease,
                everLed,
                Optional.of(nanos),
                keptLast,
                brokenSince,
                standbysAt,
                letsLeaseEnd,
                ledBeforeTheMode,
                slotsSeen);
    }

    LeaderMemory keptLast(boolean kept) {
        return new LeaderMemory(
                lease, everLed, lastKept, kept, brokenSince, standbysAt, letsLeaseEnd, ledBeforeTheMode, slotsSeen);
    }

    public LeaderMemory lettingLeaseEnd() {
        return new LeaderMemory(
                lease, everLed, lastKept, keptLast, brokenSince, standbysAt, true, ledBeforeTheMode, slotsSeen);
    }
}
