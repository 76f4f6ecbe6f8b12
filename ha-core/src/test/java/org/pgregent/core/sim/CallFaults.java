package org.pgregent.core.sim;

import java.util.Comparator;
import java.util.Optional;
import java.util.SplittableRandom;

/**
 * Injects faults during the agent's calls to the DCS, PostgreSQL and the guard, most often where a crash or freeze does
 * most harm.
 */
final class CallFaults {

    private static final long SECOND = 1_000_000_000L;

    private final SimCluster cluster;
    private final Faults faults;
    private final SplittableRandom random;

    CallFaults(SimCluster cluster, Faults faults, SplittableRandom random) {
        this.cluster = cluster;
        this.faults = faults;
        this.random = random;
    }

    private boolean isEnabled(Fault fault) {
        return cluster.setup().faults().contains(fault);
    }

    /**
     * May crash or freeze the agent. Called at the beginning and end of every simulated DCS, PostgreSQL or guard call.
     */
    void at(SimNode node, SimProcess process, String call) {
        if (!faults.isOn() || !process.isAlive()) {
            return;
        }
        boolean critical = call.equals("promote")
                || call.equals("start primary")
                || call.endsWith("/leader")
                || call.startsWith("guard: arm")
                || call.equals("renew")
                || call.equals("stop")
                || call.equals("revoke");
        if (call.equals("put /service/sim/initialize")
                && faults.mistakes().wipedSince(10 * SECOND)
                && node.guard().canFence()
                && random.nextInt(4) == 0) {
            // The agent is recreating the /initialize key after the DCS lost its data, and has not reacquired the
            // leader key yet. Crash it now: only the guard process then knows when this primary must stop accepting
            // writes.
            cluster.trace().add(node.name(), "at: " + call);
            faults.crash(node);
        }
        if (call.equals("initdb") && isEnabled(Fault.AGENT_CRASH) && random.nextInt(8) == 0) {
            // Keep the agent down for so long that the other nodes consider its claim of the /initialize key abandoned.
            Faults.restartAfter(node, 3 * cluster.setup().ttl().toNanos());
        }
        if (call.equals("put /service/sim/leader")
                && cluster.dcs().holder().isEmpty()
                && isEnabled(Fault.FREEZE_BETWEEN_CALLS)
                && random.nextInt(cluster.setup().isSynchronous() ? 3 : 8) == 0) {
            freezeElectionWinner(node);
        } else if (isEnabled(Fault.FREEZE_BETWEEN_CALLS) && random.nextInt(critical ? 150 : 4000) == 0) {
            faults.freeze(node, cluster.scheduler().now() + faults.duration(), " at: " + call);
        }
        if (isEnabled(Fault.MACHINE_STALL) && random.nextInt(critical ? 100 : 4000) == 0) {
            faults.stall(node);
        }
        if (isEnabled(Fault.CRASH_BETWEEN_CALLS)
                && random.nextInt(critical ? 300 : 8000) == 0
                && node.guard().canFence()) {
            cluster.trace().add(node.name(), "at: " + call);
            faults.crash(node);
        }
    }

    /**
     * Freezes a node that has won the election, before it acquires the leader key. Another node may become leader in
     * the meantime. That leader's agent is then shut down or its key is deleted, so that the frozen node resumes with
     * an outdated decision and finds the leader key free.
     */
    private void freezeElectionWinner(SimNode node) {
        long seconds = 4 + random.nextLong(8);
        faults.freeze(node, cluster.scheduler().now() + seconds * SECOND, " after winning the leader election");
        if (isEnabled(Fault.LEADER_KEY_DELETED) && random.nextBoolean()) {
            // Delete the leader key just before the frozen node resumes, so that this node acquires the key while
            // another node is still primary.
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
     * Called when a promotion begins. Randomly injects a fault, such as an agent crash. If the promotion outlasts the
     * lease, the restarted agent must detect the pending promotion even without the DCS. Otherwise PostgreSQL would
     * become primary while another node is the leader.
     */
    void promotionBegins(SimNode node, long nanos) {
        long ttl = cluster.setup().ttl().toNanos();
        boolean outlivesTheLease = nanos > ttl;
        if (cluster.syncGuarantee().isActive() && isEnabled(Fault.NODE_CRASH) && random.nextInt(3) == 0) {
            crashSoonAfterPromotion(node);
        }
        if (faults.isOn() && outlivesTheLease && isEnabled(Fault.PAUSE) && random.nextBoolean()) {
            faults.pause();
            cluster.scheduler().after(ttl, () -> {
                if (faults.isOn() && node.postgres().promoting) {
                    faults.mistakes().deleteLeaderKey();
                }
            });
        }
        if (faults.isOn() && isEnabled(Fault.AGENT_CRASH) && random.nextInt(outlivesTheLease ? 2 : 6) == 0) {
            cluster.scheduler().after(random.nextLong(SECOND), () -> {
                if (faults.isOn() && node.postgres().promoting && node.process().isPresent()) {
                    faults.crashBriefly(node, outlivesTheLease ? 3 * ttl : 0);
                }
            });
        }
    }

    /**
     * Called before a machine crashes. If that is the primary in synchronous mode, may also crash the standby with the
     * most WAL, briefly or for a long time.
     */
    void maybeCrashBestStandbyToo(SimNode victim) {
        if (!cluster.syncGuarantee().isActive() || !victim.postgres().acceptsWrites() || random.nextBoolean()) {
            return;
        }
        long down = random.nextBoolean() ? 0 : 3 * cluster.setup().ttl().toNanos() + 20 * SECOND;
        cluster.nodes().stream()
                .filter(node -> node.postgres().streaming)
                .max(Comparator.comparing(node -> node.postgres().wal.lsn()))
                .ifPresent(best -> faults.crashMachine(best, cluster.scheduler().now() + down));
    }

    /**
     * Crashes the new primary's machine within 6 s, and then starts the agents of all other nodes. The next election
     * may thus include a former primary, which may have WAL that was never acknowledged.
     */
    private void crashSoonAfterPromotion(SimNode node) {
        cluster.scheduler().after(random.nextLong(6 * SECOND), () -> {
            if (faults.isOn()) {
                long back = random.nextLong(cluster.setup().ttl().toNanos() / 2);
                cluster.nodes().stream().filter(other -> other != node).forEach(other -> cluster.scheduler()
                        .after(back, other::startAgent));
                faults.crashMachine(node, cluster.scheduler().now() + 2 * faults.duration());
            }
        });
    }

    /**
     * Returns a random network delay for a write of the /sync key, and cuts the leader off from standbys until that
     * write arrives.
     */
    long syncWriteDelay(SimNode leader) {
        if (!faults.isOn() || !isEnabled(Fault.DELAYED_WRITES) || random.nextInt(4) != 0) {
            return 0;
        }
        long delay = random.nextLong(cluster.setup().ttl().toNanos());
        long arrival = cluster.scheduler().now() + delay;
        cluster.liveness().suspendUntil(arrival);
        faults.cutNodes(leader, arrival + SECOND);
        return delay;
    }

    /**
     * Randomly freezes the agent after it has decided to make PostgreSQL writable, but before it does so. The agent
     * resumes when its lease is about to expire and the guard process has not acted yet, so the agent itself must
     * abandon the action.
     */
    void beforeWritable(SimNode node, SimProcess process) {
        Optional<Long> stopAt = node.guard().stopAtNanos();
        if (faults.isOn()
                && process.isAlive()
                && stopAt.isPresent()
                && isEnabled(Fault.FREEZE_BETWEEN_CALLS)
                && random.nextInt(4) == 0) {
            faults.freeze(
                    node,
                    node.clock().trueTime(stopAt.get()) + random.nextLong(500_000_000L),
                    " just before it makes PostgreSQL writable");
        }
    }
}
