package org.pgregent.core.decide;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.FailsafeView;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.model.WriteRight;

/**
 * The state of failsafe mode, in which a primary keeps accepting writes while the DCS is down (docs/failsafe.md).
 *
 * @param leaderLease the lease with which this primary last held the leader key
 * @param outage present from the first failed DCS call until the leader key is attached to a renewed lease again
 * @param patroniKeyVersion the /failsafe key's version under a Patroni leader; ignored if failsafe_mode is off
 */
public record FailsafeMemory(
        FailsafeKeyMemory key, LeaseView leaderLease, Optional<Outage> outage, Optional<String> patroniKeyVersion) {

    public static final FailsafeMemory NONE =
            new FailsafeMemory(FailsafeKeyMemory.NONE, LeaseView.NONE, Optional.empty(), Optional.empty());

    /**
     * A DCS outage. {@code missing} are the members that did not accept the last round of {@code POST /failsafe}
     * requests. {@code right} is the permission to write from the last round that all members accepted.
     */
    public record Outage(long sinceNanos, long roundStartNanos, Phase phase, List<String> missing, WriteRight right) {}

    /** The progress of the last round of {@code POST /failsafe} requests. */
    public enum Phase {
        ASKING,
        /** The POST /failsafe requests have just completed. This phase lasts for one HA cycle. */
        JUST_ENDED,
        ENDED
    }

    FailsafeMemory updated(Situation s) {
        Optional<String> patroni = s.cluster()
                .leaderMember()
                .map(m -> versionOfKey(s.cluster()).filter(version -> !m.runsPgregent()))
                .orElse(patroniKeyVersion);
        // Reset failsafe mode if PostgreSQL stops or restarts, because a member that saw it down may promote.
        boolean starts =
                s.node().runningTask().map(t -> t.kind().makesWritable()).orElse(false);
        // A standby leader needs no failsafe mode, but keeps the /failsafe key, which restricts elections, up to date.
        if (!(s.node().mayBeWritable() || s.isInLeadersRole()) || starts || s.anotherLeads()) {
            return new FailsafeMemory(FailsafeKeyMemory.NONE, LeaseView.NONE, Optional.empty(), patroni);
        }
        return new FailsafeMemory(
                key.updated(s),
                s.iLead() || s.iLedBeforeTheOutage() ? s.lease() : leaderLease,
                outage.filter(o -> !s.paused() && !isOver(s, o)).map(o -> withRoundResult(s, o)),
                patroni);
    }

    private static boolean isOver(Situation s, Outage outage) {
        return s.iLead() && s.leaseHasTime() && s.lease().renewedNanos().orElseThrow() - outage.roundStartNanos() >= 0;
    }

    private Outage withRoundResult(Situation s, Outage o) {
        if (o.phase() != Phase.ASKING) {
            return new Outage(o.sinceNanos(), o.roundStartNanos(), Phase.ENDED, o.missing(), o.right());
        }
        Optional<FailsafeView.Round> round =
                s.node().failsafe().round().filter(r -> r.beganNanos() == o.roundStartNanos());
        if (round.isEmpty()) {
            return o;
        }
        Map<String, FailsafeView.Answer> accepted = round.get().accepted();
        List<String> missing = key.members().without(s.me()).apiUrls().keySet().stream()
                .filter(name -> !accepted.containsKey(name))
                .toList();
        Duration shortest = accepted.values().stream()
                .map(FailsafeView.Answer::binds)
                .reduce(s.settings().ttl(), (a, b) -> a.compareTo(b) <= 0 ? a : b);
        // The members' acceptance extends this primary's permission to write only if that has not expired yet. After a
        // gap, another node may have been leader and added members to the /failsafe key.
        WriteRight granted = missing.isEmpty() && key.settled() && !s.mayNotWrite()
                ? new WriteRight(
                        WriteRight.Source.FAILSAFE,
                        o.roundStartNanos() + shortest.toNanos(),
                        leaderLease.times().orElseGet(s::times))
                : WriteRight.NONE;
        return new Outage(
                o.sinceNanos(),
                o.roundStartNanos(),
                Phase.JUST_ENDED,
                missing,
                o.right().or(granted));
    }

    public WriteRight right() {
        return outage.map(Outage::right).orElse(WriteRight.NONE);
    }

    public boolean isIn(Phase phase) {
        return outage.map(o -> o.phase() == phase).orElse(false);
    }

    /**
     * Whether the /failsafe key excludes this node from leader election. The key applies until the leader deletes it,
     * because a primary that is cut off from the DCS does not see that failsafe_mode was turned off.
     */
    public boolean excludes(NodeName name, ClusterView cluster, Settings settings) {
        return !cluster.failsafeAdmits(name)
                && (settings.failsafeMode() || !patroniKeyVersion.equals(versionOfKey(cluster)));
    }

    private static Optional<String> versionOfKey(ClusterView cluster) {
        return cluster.failsafe().map(Versioned::version);
    }

    /**
     * Whether the leader key is still attached to this primary's lease from before the DCS outage. A ZooKeeper client
     * abandons its session in an outage, but the servers may come back with that session and its leader key.
     */
    boolean holdsKeyOnOldLease(ClusterView cluster) {
        return right().exists()
                && cluster.leader()
                        .map(l -> l.leaseId().equals(leaderLease.id()))
                        .orElse(false);
    }

    public FailsafeMemory startingRoundAt(long nanos) {
        Outage next = new Outage(
                outage.map(Outage::sinceNanos).orElse(nanos),
                nanos,
                Phase.ASKING,
                outage.map(Outage::missing).orElse(List.of()),
                right());
        return new FailsafeMemory(key, leaderLease, Optional.of(next), patroniKeyVersion);
    }

    public FailsafeMemory with(FailsafeKeyMemory next) {
        return new FailsafeMemory(next, leaderLease, outage, patroniKeyVersion);
    }
}
