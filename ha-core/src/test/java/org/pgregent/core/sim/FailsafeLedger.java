package org.pgregent.core.sim;

import java.time.Duration;
import java.util.HashMap;
import java.util.Map;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers;

/**
 * Records which member has accepted which primary in failsafe mode. By accepting {@code POST /failsafe}, a member
 * promises not to be promoted for some time. The simulator keeps this record itself, on its own clock, to check the
 * agents against it.
 */
final class FailsafeLedger {

    private static final long SECOND = 1_000_000_000L;

    private record Pair(String member, String primary) {}

    /**
     * Each node's simulated file of failsafe acceptances, by node name: the primaries whose {@code POST /failsafe} it
     * accepted, and for how long it promised each of them not to be promoted.
     */
    final Map<String, Map<NodeName, Duration>> savedAcceptances = new HashMap<>();

    private final SimCluster cluster;
    private final Map<Pair, Long> boundUntil = new HashMap<>();

    /**
     * The nodes that the /failsafe key did not list when the DCS lost its data, each with the number of leader changes
     * up to that moment. Until the next leader change, a primary in failsafe mode may keep running even if these nodes
     * do not answer its {@code POST /failsafe}.
     */
    private final Map<SimNode, Integer> unlistedAtDcsWipe = new HashMap<>();

    FailsafeLedger(SimCluster cluster) {
        this.cluster = cluster;
    }

    /**
     * Makes an operator toggle {@code failsafe_mode} at random times while faults are injected. Applies to every third
     * seed that starts in failsafe mode.
     */
    void scheduleModeToggles() {
        if (cluster.setup().failsafeMode() && cluster.setup().seed() % 3 == 0) {
            cluster.scheduler().after(cluster.random().nextLong(60 * SECOND), () -> {
                if (cluster.faults().isOn()) {
                    cluster.operator().failsafeMode(cluster.random().nextInt(3) != 0);
                }
                scheduleModeToggles();
            });
        }
    }

    void accepted(SimNode member, SimNode primary, Duration time) {
        if (primary.postgres().acceptsWrites()) {
            // The member has promised not to be promoted for up to one ttl, so restart the timer that limits how long a
            // failover may take.
            cluster.liveness().disturbed();
        }
        cluster.trace()
                .add(
                        member.name(),
                        "failsafe: accepts " + primary.name() + " as primary for " + time.toSeconds() + " s");
        boundUntil.merge(
                new Pair(member.name(), primary.name()), cluster.scheduler().now() + time.toNanos(), Math::max);
    }

    /**
     * Called when a member has queried another node. If that node answers that it is not a primary, the member's
     * failsafe promise to it (not to be promoted) ends early.
     */
    void answered(SimNode member, PeerAnswers.PeerAnswer answer) {
        if (answer.down() || (answer.reachable() && !answer.writable())) {
            boundUntil.remove(new Pair(member.name(), answer.name().value()));
        }
    }

    private boolean isBound(SimNode member, SimNode primary) {
        return boundUntil.getOrDefault(new Pair(member.name(), primary.name()), 0L)
                > cluster.scheduler().now();
    }

    /** Returns whether the /failsafe key exists and does not list the node. */
    boolean isOutside(SimNode node) {
        return cluster.dcs()
                .text(SimCluster.BASE + "/failsafe")
                .filter(map -> !map.contains('"' + node.name() + '"'))
                .isPresent();
    }

    /**
     * Returns whether failsafe mode allows this primary to run without a lease: every other node has promised it not to
     * be promoted, or cannot become leader because the /failsafe key does not list that node.
     */
    boolean allAccepted(SimNode primary) {
        return cluster.setup().failsafeMode()
                && cluster.nodes().stream()
                        .allMatch(n -> n == primary
                                || isBound(n, primary)
                                || isOutside(n)
                                || unlistedAtDcsWipe.getOrDefault(n, -1)
                                        == cluster.ledger().leaderCount());
    }

    void becamePrimary(SimNode node) {
        cluster.nodes().stream()
                .filter(primary -> isBound(node, primary))
                .findFirst()
                .ifPresent(primary -> cluster.violated(
                        Invariant.FAILSAFE_BLOCKS_PROMOTION,
                        node.name() + " became primary while its failsafe acceptance of " + primary.name()
                                + " was still valid"));
    }

    /**
     * Called before the DCS loses its data. Records the nodes that the /failsafe key does not list, because a primary
     * that cannot reach the DCS still assumes that they cannot become leader (docs/failsafe.md). The simulator
     * tolerates that assumption until a node acquires the leader key.
     */
    void beforeDcsWipe() {
        cluster.nodes().stream()
                .filter(this::isOutside)
                .forEach(node -> unlistedAtDcsWipe.put(node, cluster.ledger().leaderCount()));
    }
}
