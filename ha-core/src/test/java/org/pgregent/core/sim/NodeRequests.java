package org.pgregent.core.sim;

import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeSet;
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.model.RestartRequest;

/** Sends operator requests to individual nodes at random times: restarts, scheduled restarts and reinits. */
final class NodeRequests {

    private static final long SECOND = 1_000_000_000L;

    private final SimCluster cluster;
    private final TreeSet<String> reinitRequested = new TreeSet<>();
    private int restarted;
    private int reinits;

    NodeRequests(SimCluster cluster) {
        this.cluster = cluster;
    }

    /** Returns the number of restarts that were reported as successful. */
    int restarted() {
        return restarted;
    }

    /** Returns the number of data directories that were reinitialized at an operator's request. */
    int reinits() {
        return reinits;
    }

    void submitRandom(SimNode node, SplittableRandom random) {
        boolean scripts = cluster.setup().faults().contains(Fault.SCRIPTS);
        switch (random.nextInt(scripts ? 4 : 6)) {
            case 0 -> submit(node, new NodeRequest.Restart(new RestartRequest(Map.of("role", "replica"))));
            case 1 -> {
                // If the restart times out, the cluster fails over and may lose the last writes. So request a long
                // restart timeout in runs that must not lose any write.
                int minTimeout = cluster.setup().hasOnlyHarmlessFaults() ? 60 : 1;
                submit(
                        node,
                        new NodeRequest.Restart(new RestartRequest(Map.of("timeout", minTimeout + random.nextInt(5)))));
            }
            case 2 -> {
                long in = random.nextLong(40 * SECOND);
                String at = node.clock().wall().plusNanos(in).toString();
                submit(node, new NodeRequest.PlanRestart(at, RestartRequest.ANY));
            }
            case 3 -> {
                // The reinit request may go to the leader or to all nodes at once; the leader must refuse it.
                boolean all = random.nextInt(4) == 0;
                boolean force = random.nextBoolean();
                List<SimNode> targets = all ? cluster.nodes() : List.of(node);
                targets.forEach(n -> submit(n, new NodeRequest.Reinitialize(force, random.nextBoolean())));
                if (scripts) {
                    // Shut down the leader's agent while a before_stop script may still be delaying the reinit, so that
                    // the node loses the leader that it was going to clone.
                    cluster.scheduler().after(random.nextLong(SECOND), () -> cluster.primary()
                            .ifPresent(SimNode::shutDownAgent));
                }
            }
            default -> submit(node, new NodeRequest.Restart(RestartRequest.ANY));
        }
    }

    void submit(SimNode node, NodeRequest request) {
        cluster.trace().add("operator", "sends a request to " + node.name() + ": " + request);
        cluster.liveness().disturbed();
        if (request instanceof NodeRequest.Reinitialize) {
            reinitRequested.add(node.name());
        }
        node.submit(request, answer -> {
            cluster.trace().add("operator", node.name() + " responds: " + answer.text());
            if (answer.done() && request instanceof NodeRequest.Reinitialize) {
                // Allow the removal of the data directory again: an earlier reinit may have consumed the permission
                // while this request was queued.
                reinitRequested.add(node.name());
            }
            restarted += answer.done() && request instanceof NodeRequest.Restart ? 1 : 0;
        });
    }

    /** Returns whether an operator requested the removal of this node's data directory, and consumes that request. */
    boolean consumeReinitRequest(SimNode node) {
        boolean requested = reinitRequested.remove(node.name());
        reinits += requested ? 1 : 0;
        return requested;
    }
}
