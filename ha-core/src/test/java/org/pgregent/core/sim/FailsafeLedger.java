package org.pgregent.core.sim;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers;

/** Records, in true time and apart from the agents, which member has accepted which primary in failsafe mode. */
final class FailsafeLedger {

    private static final long SECOND = 1_000_000_000L;

    private record Pair(String member, String primary) {}

    /** What is on each node's disk. */
    final Map<String, Map<NodeName, Duration>> notes = new HashMap<>();

    private final SimCluster cluster;
    private final Map<Pair, Long> boundUntil = new HashMap<>();

    /** The nodes that were outside a key that the store lost, each with the number of leaders until then. */
    private final Map<SimNode, Integer> outsideALostKey = new HashMap<>();

    FailsafeLedger(SimCluster cluster) {
        this.cluster = cluster;
    }

    /** In every third seed with the mode, an operator switches it off and on while the faults last. */
    void switchTheModeNowAndThen() {
        if (cluster.setup().failsafeMode() && cluster.setup().seed() % 3 == 0) {
            cluster.scheduler().after(cluster.chance().nextLong(60 * SECOND), () -> {
                if (cluster.faults().isOn()) {
                    cluster.operator().failsafeMode(cluster.chance().nextInt(3) != 0);
                }
                switchTheModeNowAndThen();
            });
        }
    }

    void accepted(SimNode member, SimNode primary, Duration time) {
        if (primary.postgres().acceptsWrites()) {
            // Like a renewal of the lease: a failover may take one ttl from here.
            cluster.liveness().disturbed();
        }
        cluster.trace().add(member.name(), "accepts " + primary.name() + " for " + time.toSeconds() + " s");
        boundUntil.merge(
                new Pair(member.name(), primary.name()), cluster.scheduler().now() + time.toNanos(), Math::max);
    }

    /** A node that says that it is no primary frees the member that asked. */
    void answered(SimNode asker, PeerAnswers.PeerAnswer answer) {
        if (answer.down() || answer.reachable() && !answer.writable()) {
            boundUntil.remove(new Pair(asker.name(), answer.name().value()));
        }
    }

    private boolean isBound(SimNode member, SimNode primary) {
        return boundUntil.getOrDefault(new Pair(member.name(), primary.name()), 0L)
                > cluster.scheduler().now();
    }

    /** The store has a failsafe key that does not name this node. */
    boolean isOutside(SimNode node) {
        return cluster.store()
                .text(SimCluster.BASE + "/failsafe")
                .filter(map -> !map.contains('"' + node.name() + '"'))
                .isPresent();
    }

    /** Every other node is bound to this primary, or may not lead by the key as it is in the store now. */
    boolean allAccepted(SimNode primary) {
        return cluster.setup().failsafeMode()
                && cluster.nodes().stream()
                        .allMatch(n -> n == primary
                                || isBound(n, primary)
                                || isOutside(n)
                                || outsideALostKey.getOrDefault(n, -1)
                                        == cluster.ledger().leaderCount());
    }

    void becamePrimary(SimNode node) {
        cluster.nodes().stream()
                .filter(primary -> isBound(node, primary))
                .findFirst()
                .ifPresent(primary -> cluster.violated(
                        Invariant.ACCEPTANCE_BINDS,
                        node.name() + " became primary while its acceptance of " + primary.name() + " counts"));
    }

    /**
     * A primary without the store cannot know that the key is lost, and goes on by it (docs/failsafe.md). That is excused only until a node
     * takes the leader key.
     */
    void beforeTheStoreIsWiped() {
        cluster.nodes().stream()
                .filter(this::isOutside)
                .forEach(node -> outsideALostKey.put(node, cluster.ledger().leaderCount()));
    }
}
