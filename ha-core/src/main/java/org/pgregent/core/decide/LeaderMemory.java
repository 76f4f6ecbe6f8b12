package org.pgregent.core.decide;

import java.time.Duration;
import java.util.Collections;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.Now;

/**
 * The leadership state that is kept between HA cycles.
 *
 * @param lease the lease with which this node held the leader key in the last HA cycle
 * @param everLed whether this agent has been leader; reset when the DCS loses its data or the ttl changes
 * @param justRenewed whether the last action was a lease renewal, so that the other HA rules have priority now
 * @param brokenSince since when this node has been leader while its PostgreSQL is down or unresponsive
 * @param stuckAt the primary's flush position, if a process was waiting for a write of WAL in the last HA cycle
 * @param letsLeaseExpire PostgreSQL neither responds nor exits, so the lease is left to expire to allow a failover
 * @param slotsSeen for each member's replication slot, when the leader last saw that member
 */
public record LeaderMemory(
        Optional<String> lease,
        boolean everLed,
        Optional<Long> lastRenewal,
        boolean justRenewed,
        Optional<Long> brokenSince,
        Lsn highestStandbyLsn,
        Optional<Lsn> stuckAt,
        boolean letsLeaseExpire,
        SortedMap<String, Long> slotsSeen)
        implements Memory.Part {

    static final LeaderMemory NONE = new LeaderMemory(
            Optional.empty(),
            false,
            Optional.empty(),
            false,
            Optional.empty(),
            Lsn.ZERO,
            Optional.empty(),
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
        // A primary counts as alive if it rejects the agent's connection or if its standbys still receive new WAL.
        boolean alive =
                s.postgres().runsAsPrimary() && (s.postgres().rejectsAgent() || furthest.isAfter(highestStandbyLsn));
        // If PostgreSQL is down or starting, primary_start_timeout keeps running during a DCS outage; otherwise an
        // unreliable DCS would reset it for ever. For a running primary it is reset, because without the DCS the agent
        // cannot see whether the standbys still receive WAL.
        boolean staysBrokenWithoutDcs = !s.cluster().reachable()
                && brokenSince.isPresent()
                && !s.postgres().runsAsPrimary();
        boolean leads = s.iLead() || staysBrokenWithoutDcs;
        Optional<Lsn> waitingAt = s.postgres()
                .wal()
                .written()
                .filter(any -> s.postgres().wal().disk().writersWait());
        // A primary whose disk hangs still answers queries. It counts as stuck if processes wait to write WAL and the
        // flush position has not moved since the last cycle. On a disk that is merely slow, the position advances.
        boolean stuck = waitingAt.isPresent() && waitingAt.equals(stuckAt);
        boolean broken = leads && (stuck || (s.postgres().role().isEmpty() && !alive && !s.repairsAsStandbyLeader()));
        boolean runsWithUnknownRole =
                s.postgres().role().isEmpty() && !s.postgres().isStopped();
        boolean unresponsive = stuck || runsWithUnknownRole;
        return new LeaderMemory(
                !s.cluster().reachable() ? lease : s.iLead() ? s.lease().id() : Optional.empty(),
                everLed || s.iLead(),
                lastRenewal,
                justRenewed,
                broken ? brokenSince.or(() -> Optional.of(s.now().monotonicNanos())) : Optional.empty(),
                furthest,
                waitingAt,
                letsLeaseExpire && unresponsive && !s.paused(),
                !s.cluster().reachable() ? slotsSeen : s.iLead() ? slotsSeen(s) : new TreeMap<>());
    }

    private SortedMap<String, Long> slotsSeen(Situation s) {
        long now = s.now().monotonicNanos();
        TreeMap<String, Long> seen = new TreeMap<>(slotsSeen);
        if (!lease.equals(s.lease().id())) {
            // On a new leader, member_slots_ttl starts from zero for each slot in retain_slots of /status.
            s.cluster()
                    .status()
                    .ifPresent(status -> status.value().retainSlots().forEach(slot -> seen.put(slot, now)));
        }
        // 'regentctl remove-node' deletes a name from retain_slots. A list that lacks this leader may be outdated.
        s.cluster()
                .status()
                .map(status -> status.value().retainSlots())
                .filter(retained -> retained.contains(s.me().slotName()))
                .ifPresent(retained -> seen.keySet().retainAll(retained));
        for (MemberView member : s.cluster().members()) {
            if (!member.tags().noStream()) {
                seen.put(member.name().slotName(), now);
            }
        }
        seen.values().removeIf(at -> s.now().since(at).compareTo(s.settings().memberSlotsTtl()) > 0);
        return seen;
    }

    /** Returns for how long this primary has been unable to write WAL although it answers queries. */
    public Optional<Duration> stuckFor(Now now) {
        return brokenSince.filter(any -> stuckAt.isPresent()).map(now::since);
    }

    /** Resets the leadership state, as if this agent had just started and found PostgreSQL already running. */
    public LeaderMemory neverLed() {
        return notLedYet(Optional.empty());
    }

    /** Clears {@code everLed}, so that this node recognizes the leader key on its old lease after a ttl change. */
    public LeaderMemory adopting() {
        return notLedYet(lease);
    }

    private LeaderMemory notLedYet(Optional<String> leaderLease) {
        return new LeaderMemory(
                leaderLease,
                false,
                lastRenewal,
                justRenewed,
                brokenSince,
                highestStandbyLsn,
                stuckAt,
                letsLeaseExpire,
                slotsSeen);
    }

    public LeaderMemory renewedAt(long nanos) {
        return new LeaderMemory(
                lease,
                everLed,
                Optional.of(nanos),
                justRenewed,
                brokenSince,
                highestStandbyLsn,
                stuckAt,
                letsLeaseExpire,
                slotsSeen);
    }

    LeaderMemory justRenewed(boolean kept) {
        return new LeaderMemory(
                lease, everLed, lastRenewal, kept, brokenSince, highestStandbyLsn, stuckAt, letsLeaseExpire, slotsSeen);
    }

    public LeaderMemory lettingLeaseExpire() {
        return new LeaderMemory(
                lease, everLed, lastRenewal, justRenewed, brokenSince, highestStandbyLsn, stuckAt, true, slotsSeen);
    }
}
