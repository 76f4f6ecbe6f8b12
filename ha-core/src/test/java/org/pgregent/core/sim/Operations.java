package org.pgregent.core.sim;

import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeSet;
import org.pgregent.core.model.NodeOrder;
import org.pgregent.core.model.RestartRequest;

/** What operators order for single nodes, at good and bad moments: restarts, scheduled restarts, reinitialisations. */
final class Operations {

    private static final long SECOND = 1_000_000_000L;

    private final SimCluster cluster;
    private final TreeSet<String> copied = new TreeSet<>();
    private int restarted;
    private int copies;

    Operations(SimCluster cluster) {
        this.cluster = cluster;
    }

    /** How many restarts were reported as successful. */
    int restarted() {
        return restarted;
    }

    /** How many data folders were replaced because an operator asked for it. */
    int copies() {
        return copies;
    }

    void give(SimNode node, SplittableRandom chance) {
        boolean scripts = cluster.setup().faults().contains(Fault.SCRIPTS);
        switch (chance.nextInt(scripts ? 4 : 6)) {
            case 0 -> place(node, new NodeOrder.Restart(new RestartRequest(Map.of("role", "replica"))));
            case 1 -> {
                // If the start times out, the cluster fails over and may lose the last writes. So the timeout is long
                // where no write may be lost.
                int least = cluster.setup().isOrderly() ? 60 : 1;
                place(node, new NodeOrder.Restart(new RestartRequest(Map.of("timeout", least + chance.nextInt(5)))));
            }
            case 2 -> {
                long in = chance.nextLong(40 * SECOND);
                String at = node.clock().wall().plusNanos(in).toString();
                place(node, new NodeOrder.PlanRestart(at, RestartRequest.ANY));
            }
            case 3 -> {
                // Orders it for the leader, too, and for all nodes at once: the agents have to refuse that.
                boolean all = chance.nextInt(4) == 0;
                boolean force = chance.nextBoolean();
                List<SimNode> whom = all ? cluster.nodes() : List.of(node);
                whom.forEach(n -> place(n, new NodeOrder.Reinitialize(force, chance.nextBoolean())));
                if (scripts) {
                    // Stops the leader's agent while {@code before_stop} still delays the reinitialisation.
                    cluster.scheduler().after(chance.nextLong(SECOND), () -> cluster.primary()
                            .ifPresent(SimNode::shutDownAgent));
                }
            }
            default -> place(node, new NodeOrder.Restart(RestartRequest.ANY));
        }
    }

    void place(SimNode node, NodeOrder order) {
        cluster.trace().add("person", "asks " + node.name() + ": " + order);
        cluster.liveness().disturbed();
        if (order instanceof NodeOrder.Reinitialize) {
            copied.add(node.name());
        }
        node.order(order, answer -> {
            cluster.trace().add("person", node.name() + " says: " + answer.text());
            restarted += answer.done() && order instanceof NodeOrder.Restart ? 1 : 0;
        });
    }

    /** A data folder is removed. Returns whether an operator ordered that. */
    boolean explains(SimNode node) {
        boolean asked = copied.remove(node.name());
        copies += asked ? 1 : 0;
        return asked;
    }
}
