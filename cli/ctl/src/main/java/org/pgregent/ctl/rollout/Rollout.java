package org.pgregent.ctl.rollout;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.console.Terminal;
import org.pgregent.ctl.rollout.Nodes.Members;
import org.pgregent.ctl.rollout.Nodes.Node;

/** Renews outdated nodes, the leader last. Each step rereads the cluster state, in case of a failover. */
public final class Rollout {

    private final Nodes set;
    private final Terminal terminal;
    private long lastStep = System.nanoTime();

    public Rollout(Nodes set, Terminal terminal) {
        this.set = set;
        this.terminal = terminal;
    }

    /** Returns when all nodes are up to date and healthy. Throws if no step succeeds within the timeout. */
    public void run(Duration timeout, Duration pollInterval) throws CtlException {
        String lastReason = "";
        while (true) {
            try {
                if (!step()) {
                    return;
                }
            } catch (Nodes.StepFailed | CtlException.Aborted e) {
                throw e;
            } catch (CtlException obstacle) {
                String reason = String.valueOf(obstacle.getMessage());
                if (System.nanoTime() - lastStep >= timeout.toNanos()) {
                    throw new CtlException("no progress in " + timeout.toSeconds() + " s: " + reason
                            + ". Fix the cause, then run this command again");
                }
                if (!reason.equals(lastReason)) {
                    terminal.println("  waiting: " + reason);
                }
                lastReason = reason;
            }
            terminal.sleep(pollInterval);
        }
    }

    /** Renews one node or switches over. Returns false if the rollout is complete; throws if the step has to wait. */
    private boolean step() throws CtlException {
        List<Node> nodes = set.nodes();
        List<Node> starting =
                nodes.stream().filter(node -> !node.outdated() && !node.ready()).toList();
        requireNone(starting, "not ready");
        Node readyNode =
                nodes.stream().filter(Node::ready).findFirst().orElseThrow(() -> new CtlException("no node is ready"));
        Members members = set.members(readyNode.name());
        if (members.paused()) {
            throw new CtlException("the cluster is paused");
        }
        String leader = members.leader().orElseThrow(() -> new CtlException("the cluster has no running leader"));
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
            terminal.println(set.activity() + " " + next.get().name());
            set.renew(next.get().name());
        } else {
            requireNone(unhealthy, "not ready or not streaming");
            if (nodes.stream().noneMatch(Node::outdated)) {
                terminal.println("All nodes are up to date; the leader is " + leader);
                return false;
            }
            set.switchOver(leader);
            terminal.println("Switched over from " + leader);
        }
        lastStep = System.nanoTime();
        return true;
    }

    private static void requireNone(List<Node> nodes, String state) throws CtlException {
        if (!nodes.isEmpty()) {
            throw new CtlException(nodes.get(0).name() + " is " + state);
        }
    }
}
