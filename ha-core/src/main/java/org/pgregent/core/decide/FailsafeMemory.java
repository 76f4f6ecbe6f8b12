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
 * A primary's right to write without the store; see {@code docs/failsafe.md}.
 *
 * @param ledOn the lease on which this primary last had the leader key
 * @param outage present from the first failed call to the store until the leader key hangs on a renewed lease again
 * @param patronisKey the version of the failsafe key under the last leader, if that was run by Patroni, which leaves the key behind when the mode is switched off
 */
public record FailsafeMemory(
        FailsafeKeyMemory key, LeaseView ledOn, Optional<Outage> outage, Optional<String> patronisKey) {

    public static final FailsafeMemory NONE =
            new FailsafeMemory(FailsafeKeyMemory.NONE, LeaseView.NONE, Optional.empty(), Optional.empty());

    /**
     * @param askedNanos when the last round began
     * @param missing the members that did not accept in the last round that ended
     * @param right from the last round in which all accepted
     */
    public record Outage(long sinceNanos, long askedNanos, Phase phase, List<String> missing, WriteRight right) {}

    /** Of the last round. */
    public enum Phase {
        ASKING,
        /** For one decision. */
        JUST_ENDED,
        ENDED
    }

    FailsafeMemory updated(Situation s) {
        Optional<String> patroni = s.cluster()
                .leaderMember()
                .map(m -> versionOfKey(s.cluster()).filter(version -> !m.isOfThisProgram()))
                .orElse(patronisKey);
        // The right does not outlive a restart of PostgreSQL: a member that saw it down is no longer bound.
        boolean starts =
                s.node().runningTask().map(t -> t.kind().makesWritable()).orElse(false);
        if (!s.node().mayBeWritable() || starts || s.anotherLeads()) {
            return new FailsafeMemory(FailsafeKeyMemory.NONE, LeaseView.NONE, Optional.empty(), patroni);
        }
        return new FailsafeMemory(
                key.updated(s),
                s.iLead() || s.iLedBeforeTheOutage() ? s.lease() : ledOn,
                outage.filter(o -> !s.paused() && !isOver(s, o)).map(o -> counted(s, o)),
                patroni);
    }

    private static boolean isOver(Situation s, Outage outage) {
        return s.iLead() && s.leaseHasTime() && s.lease().renewedNanos().orElseThrow() - outage.askedNanos() >= 0;
    }

    private Outage counted(Situation s, Outage o) {
        if (o.phase() != Phase.ASKING) {
            return new Outage(o.sinceNanos(), o.askedNanos(), Phase.ENDED, o.missing(), o.right());
        }
        Optional<FailsafeView.Round> round = s.node().failsafe().round().filter(r -> r.beganNanos() == o.askedNanos());
        if (round.isEmpty()) {
            return o;
        }
        Map<String, Duration> accepted = round.get().accepted();
        List<String> missing = key.members().without(s.me()).apiUrls().keySet().stream()
                .filter(name -> !accepted.containsKey(name))
                .toList();
        Duration shortest =
                accepted.values().stream().reduce(s.settings().ttl(), (a, b) -> a.compareTo(b) <= 0 ? a : b);
        // A round only extends a right. After a gap another node may have led, and added members to the key.
        WriteRight won = missing.isEmpty() && key.settled() && !s.mayNotWrite()
                ? new WriteRight(
                        WriteRight.Source.FAILSAFE,
                        o.askedNanos() + shortest.toNanos(),
                        ledOn.times().orElseGet(s::times))
                : WriteRight.NONE;
        return new Outage(
                o.sinceNanos(),
                o.askedNanos(),
                Phase.JUST_ENDED,
                missing,
                o.right().or(won));
    }

    public WriteRight right() {
        return outage.map(Outage::right).orElse(WriteRight.NONE);
    }

    public boolean isIn(Phase phase) {
        return outage.map(o -> o.phase() == phase).orElse(false);
    }

    /**
     * Whether the failsafe key keeps this node from leading. It does so with the mode off, too, until the leader has deleted it: a primary
     * that is cut off from the store does not hear that the mode is off.
     */
    public boolean bars(NodeName name, ClusterView cluster, Settings settings) {
        return !cluster.failsafeAdmits(name) && (settings.failsafeMode() || !patronisKey.equals(versionOfKey(cluster)));
    }

    private static Optional<String> versionOfKey(ClusterView cluster) {
        return cluster.failsafe().map(Versioned::version);
    }

    /** A ZooKeeper client gives up its session in an outage, and the servers may come back with that session and its leader key. */
    boolean leftTheKeyBehind(ClusterView cluster) {
        return right().exists()
                && cluster.leader().map(l -> l.leaseId().equals(ledOn.id())).orElse(false);
    }

    public FailsafeMemory askingAt(long nanos) {
        Outage next = new Outage(
                outage.map(Outage::sinceNanos).orElse(nanos),
                nanos,
                Phase.ASKING,
                outage.map(Outage::missing).orElse(List.of()),
                right());
        return new FailsafeMemory(key, ledOn, Optional.of(next), patronisKey);
    }

    public FailsafeMemory with(FailsafeKeyMemory next) {
        return new FailsafeMemory(next, ledOn, outage, patronisKey);
    }
}
