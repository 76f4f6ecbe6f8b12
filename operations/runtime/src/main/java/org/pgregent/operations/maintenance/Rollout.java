package org.pgregent.operations.maintenance;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.Completed;
import org.pgregent.admin.model.FailedException;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.host.Deadline;
import org.pgregent.operations.maintenance.Nodes.Members;
import org.pgregent.operations.maintenance.Nodes.Node;

/** Renews outdated nodes, the leader last. Each step rereads the cluster state, in case of a failover. */
public final class Rollout {

    private final Nodes set;
    private final Consumer<String> progress;
    private boolean hasChanged;

    public Rollout(Nodes set, Consumer<String> progress) {
        this.set = set;
        this.progress = progress;
    }

    /** Returns when all nodes are up to date and healthy. Throws if no step succeeds within the timeout. */
    public Completed run(Duration timeout, Duration pollInterval) throws AdminException, InterruptedException {
        Deadline deadline = Deadline.in(timeout);
        String lastReason = "";
        while (true) {
            try {
                Optional<String> end = step();
                if (end.isPresent()) {
                    return new Completed(end.get());
                }
                deadline = Deadline.in(timeout);
            } catch (RefusedException obstacle) {
                String reason = String.valueOf(obstacle.getMessage());
                if (deadline.hasPassed()) {
                    String message = "no progress in " + timeout.toSeconds() + " s: " + reason
                            + ". Fix the cause, then run this command again";
                    throw hasChanged ? new FailedException(message) : new RefusedException(message);
                }
                if (!reason.equals(lastReason)) {
                    progress.accept("  waiting: " + reason);
                }
                lastReason = reason;
            }
            deadline.pause(pollInterval);
        }
    }

    /**
     * Takes the next step: renews one outdated node, or switches over. Returns the final message if nothing is left to
     * do. Throws a RefusedException if the cluster is not ready for the step yet.
     */
    private Optional<String> step() throws AdminException, InterruptedException {
        List<Node> nodes = set.nodes();
        List<Node> starting =
                nodes.stream().filter(node -> !node.outdated() && !node.ready()).toList();
        requireNone(starting, "not ready");
        Node readyNode = nodes.stream()
                .filter(Node::ready)
                .findFirst()
                .orElseThrow(() -> new RefusedException("no node is ready"));
        Members members = set.members(readyNode.name());
        if (members.paused()) {
            throw new RefusedException("the cluster is paused");
        }
        String leader = members.leader().orElseThrow(() -> new RefusedException("the cluster has no running leader"));
        List<Node> unhealthy = nodes.stream()
                .filter(node -> !node.ready()
                        || !(node.name().equals(leader) || members.streaming().contains(node.name())))
                .toList();
        // While any node is unhealthy, renew only unhealthy standbys; the change may fix them.
        Optional<Node> next = (unhealthy.isEmpty() ? nodes : unhealthy)
                .stream()
                        .filter(node -> node.outdated() && !node.name().equals(leader))
                        .findFirst();
        if (next.isPresent()) {
            progress.accept(set.activity() + " " + next.get().name());
            set.renew(next.get().name());
        } else {
            requireNone(unhealthy, "not ready or not streaming");
            if (nodes.stream().noneMatch(Node::outdated)) {
                return Optional.of("All nodes are up to date; the leader is " + leader);
            }
            set.switchOver(leader);
            progress.accept("Switched over from " + leader);
        }
        hasChanged = true;
        return Optional.empty();
    }

    private static void requireNone(List<Node> nodes, String state) throws RefusedException {
        if (!nodes.isEmpty()) {
            throw new RefusedException(nodes.get(0).name() + " is " + state);
        }
    }
}
