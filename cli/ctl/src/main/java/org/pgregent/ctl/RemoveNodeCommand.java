package org.pgregent.ctl;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.pgregent.config.ServerList;
import org.pgregent.core.model.NodeName;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.DcsCluster;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.QuorumAdmin;
import org.pgregent.host.net.FailureMessages;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "remove-node",
        description = {
            "Remove a stopped or lost node from a cluster that 'regent init' created.",
            "",
            "Run this command as root on a node that remains."
                    + " It removes the node's embedded ZooKeeper server from the quorum. No"
                    + " agent is restarted, the primary does not change, and no data is deleted."
        },
        footer = {"", "  n3$ sudo systemctl disable --now pgregent", "  n1$ sudo regentctl remove-node n3"})
final class RemoveNodeCommand extends CtlCommand {

    @Parameters(paramLabel = "NODE", description = "The name of the node or witness.")
    private String name;

    @Option(names = "--force", description = "Do not ask for confirmation.")
    private boolean force;

    @Override
    int run() throws CtlException {
        Path directory = configFile()
                .filter(file -> Files.isDirectory(file) && !overridesDcs())
                .orElseThrow(() -> new CtlException("remove-node changes a node's configuration directory: run it on a"
                        + " node of the cluster, without --api-url and --dcs-url"));
        QuorumAdmin quorum = new QuorumAdmin(connector(), directory);
        ServerList servers = quorum.refresh();
        ServerList.Server server = servers.find(name)
                // regentctl health knows an absent member only by the name of its replication slot.
                .or(() -> servers.servers().stream()
                        .filter(each -> new NodeName(each.name()).slotName().equals(name))
                        .findFirst())
                .orElseThrow(() -> new CtlException(name
                        + " is not a node of this cluster, or is already removed. The nodes are " + servers.names()));
        name = server.name();
        if (connector().config().text("name").equals(Optional.of(name))) {
            throw new CtlException(name + " is this node: run the command on a node that remains");
        }
        Cluster cluster = cluster(Optional.empty());
        requireDispensable(cluster.state());
        ServerList next = servers.without(server);
        terminal().println("The nodes " + next.names() + " remain. " + next.tolerance());
        if (!force && !terminal().confirm("Remove " + name + " (" + server.host() + ")?")) {
            throw new CtlException.Aborted();
        }
        // The question may have waited for long.
        requireDispensable(cluster.state());
        quorum.requireMajority(next);
        quorum.change(next);
        try {
            if (cluster instanceof DcsCluster keys) {
                keys.releaseSlotOf(new NodeName(name));
            }
        } catch (CtlException e) {
            terminal()
                    .printError(
                            "Warning: its replication slot stays until member_slots_ttl has passed: " + e.getMessage());
        }
        terminal()
                .println(name
                        + " is removed. Its machine still has its data and the cluster's secrets:"
                        + " erase it, or run 'sudo regent rotate'.");
        terminal().println("On the other nodes, run 'sudo regent refresh' to update their " + ServerList.FILE + ".");
        return 0;
    }

    /** Queries the leader, because the member key of a lost machine still says "running" for up to one ttl. */
    private boolean hasRunningLeader(ClusterState state) throws CtlException {
        Optional<String> api = state.leader().flatMap(Member::api);
        try {
            return api.isPresent()
                    && connector().api().get(api.get() + "/health").isOk();
        } catch (IOException e) {
            throw new CtlException("the leader does not answer at " + api.get() + " (" + FailureMessages.of(e)
                    + "), so " + name + " may have the only copy of the latest commits: see 'regentctl health'");
        }
    }

    private void requireDispensable(ClusterState state) throws CtlException {
        if (state.paused()) {
            throw new CtlException("the cluster is paused, so PostgreSQL on " + name
                    + " keeps running without its agent:" + " stop it there, then run 'regentctl resume'");
        }
        if (!hasRunningLeader(state)) {
            throw new CtlException(
                    "the cluster has no running leader, so " + name + " may have the only copy of the latest commits:"
                            + " start it, or accept their loss with 'regentctl failover'");
        }
        Optional<Member> running = state.member(name);
        if (running.isPresent()) {
            throw new CtlException(name + " is still a member: "
                    + (running.get().leads() ? "run 'regentctl switchover', because it is the leader, then " : "")
                    + "run 'systemctl disable --now pgregent' on " + name
                    + ", and wait until 'regentctl list' omits it");
        }
    }
}
