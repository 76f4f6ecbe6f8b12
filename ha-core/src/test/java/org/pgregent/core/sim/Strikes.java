package org.pgregent.core.sim;

import java.util.Comparator;
import java.util.Optional;
import java.util.SplittableRandom;

/** Injects faults during port calls, most often where a crash or freeze does most harm. */
final class Strikes {

    private static final long SECOND = 1_000_000_000L;

    private final SimCluster cluster;
    private final Faults faults;
    private final SplittableRandom chance;

    Strikes(SimCluster cluster, Faults faults, SplittableRandom chance) {
        this.cluster = cluster;
        this.faults = faults;
        this.chance = chance;
    }

    private boolean does(Fault fault) {
        return cluster.setup().faults().contains(fault);
    }

    /** Called at the beginning and the end of every port call. */
    void at(SimNode node, SimProcess process, String call) {
        if (!faults.isOn() || !process.isAlive()) {
            return;
        }
        boolean matters = call.equals("promote")
                || call.equals("start primary")
                || call.endsWith("/leader")
                || call.startsWith("guard: arm")
                || call.equals("renew")
                || call.equals("stop")
                || call.equals("revoke");
        if (call.equals("put /service/sim/initialize")
                && faults.mistakes().wipedSince(10 * SECOND)
                && node.guard().isSound()
                && chance.nextInt(4) == 0) {
            // The cluster is registered and the leader key not yet taken, so only the guard knows until when this
            // primary may write.
            cluster.trace().add(node.name(), "at: " + call);
            faults.crash(node);
        }
        if (call.equals("initdb") && does(Fault.AGENT_CRASH) && chance.nextInt(8) == 0) {
            // Down for so long that the others see no progress in its claim to {@code initialize}.
            Faults.restartAfter(node, 3 * cluster.setup().ttl().toNanos());
        }
        if (call.equals("put /service/sim/leader")
                && cluster.store().holder().isEmpty()
                && does(Fault.FREEZE_BETWEEN_CALLS)
                && chance.nextInt(cluster.setup().isSynchronous() ? 3 : 8) == 0) {
            overtake(node);
        } else if (does(Fault.FREEZE_BETWEEN_CALLS) && chance.nextInt(matters ? 150 : 4000) == 0) {
            faults.freeze(node, cluster.scheduler().now() + faults.duration(), " at: " + call);
        }
        if (does(Fault.MACHINE_STALL) && chance.nextInt(matters ? 100 : 4000) == 0) {
            faults.stall(node);
        }
        if (does(Fault.CRASH_BETWEEN_CALLS)
                && chance.nextInt(matters ? 300 : 8000) == 0
                && node.guard().isSound()) {
            cluster.trace().add(node.name(), "at: " + call);
            faults.crash(node);
        }
    }

    /**
     * The node has won the race and freezes before it takes the leader key. Meanwhile another node leads, and gives the key back
     * cleanly or loses it.
     */
    private void overtake(SimNode node) {
        long seconds = 4 + chance.nextLong(8);
        faults.freeze(node, cluster.scheduler().now() + seconds * SECOND, " with the race won");
        if (does(Fault.LEADER_KEY_DELETED) && chance.nextBoolean()) {
            // The frozen node then gets the key at once, while another node is primary.
            cluster.scheduler().after(seconds * SECOND - SECOND / 1000, () -> {
                if (faults.isOn()) {
                    faults.mistakes().deleteLeaderKey();
                }
            });
            return;
        }
        cluster.scheduler().after((seconds - 2) * SECOND, () -> cluster.primary()
                .filter(other -> other != node && faults.isOn())
                .ifPresent(SimNode::shutDownAgent));
    }

    /**
     * A promotion begins, and the node's agent dies. If the promotion takes longer than the lease, the next agent must know about
     * it without the store. Otherwise PostgreSQL becomes primary while another node leads.
     */
    void promotionBegins(SimNode node, long nanos) {
        long ttl = cluster.setup().ttl().toNanos();
        boolean outlivesTheLease = nanos > ttl;
        if (cluster.promise().isActive() && does(Fault.NODE_CRASH) && chance.nextInt(3) == 0) {
            soonAfterItsPromotion(node);
        }
        if (faults.isOn() && outlivesTheLease && does(Fault.PAUSE) && chance.nextBoolean()) {
            faults.pause();
            cluster.scheduler().after(ttl, () -> {
                if (faults.isOn() && node.postgres().promoting) {
                    faults.mistakes().deleteLeaderKey();
                }
            });
        }
        if (faults.isOn() && does(Fault.AGENT_CRASH) && chance.nextInt(outlivesTheLease ? 2 : 6) == 0) {
            cluster.scheduler().after(chance.nextLong(SECOND), () -> {
                if (faults.isOn() && node.postgres().promoting && node.process().isPresent()) {
                    faults.crashBriefly(node, outlivesTheLease ? 3 * ttl : 0);
                }
            });
        }
    }

    /** A machine is about to crash. If it is the primary's, the standby with most WAL may go, too: for a moment, or for long. */
    void withThePrimary(SimNode victim) {
        if (!cluster.promise().isActive() || !victim.postgres().acceptsWrites() || chance.nextBoolean()) {
            return;
        }
        long down = chance.nextBoolean() ? 0 : 3 * cluster.setup().ttl().toNanos() + 20 * SECOND;
        cluster.nodes().stream()
                .filter(node -> node.postgres().streaming)
                .max(Comparator.comparing(node -> node.postgres().wal.lsn()))
                .ifPresent(best -> faults.crashMachine(best, cluster.scheduler().now() + down));
    }

    /** The new primary dies after its first commits, and former ones come back with WAL that was never acknowledged. */
    private void soonAfterItsPromotion(SimNode node) {
        cluster.scheduler().after(chance.nextLong(6 * SECOND), () -> {
            if (faults.isOn()) {
                long back = chance.nextLong(cluster.setup().ttl().toNanos() / 2);
                cluster.nodes().stream().filter(other -> other != node).forEach(other -> cluster.scheduler()
                        .after(back, other::startAgent));
                faults.crashMachine(node, cluster.scheduler().now() + 2 * faults.duration());
            }
        });
    }

    /** A write of the key sync stays in the network, and the standbys that it names may be gone when it arrives. */
    long latenessOfSync(SimNode leader) {
        if (!faults.isOn() || !does(Fault.LATE_WRITES) || chance.nextInt(4) != 0) {
            return 0;
        }
        long late = chance.nextLong(cluster.setup().ttl().toNanos());
        long arrival = cluster.scheduler().now() + late;
        cluster.liveness().troubledUntil(arrival);
        faults.cutNodes(leader, arrival + SECOND);
        return late;
    }

    /** Freezes the agent between the decision and the promotion, until D - B is over and the guard has not begun yet. */
    void beforeWritable(SimNode node, SimProcess process) {
        Optional<Long> stopAt = node.guard().stopAtNanos();
        if (faults.isOn()
                && process.isAlive()
                && stopAt.isPresent()
                && does(Fault.FREEZE_BETWEEN_CALLS)
                && chance.nextInt(4) == 0) {
            faults.freeze(
                    node,
                    node.clock().trueTime(stopAt.get()) + chance.nextLong(500_000_000L),
                    " between a decision and its effect");
        }
    }
}
