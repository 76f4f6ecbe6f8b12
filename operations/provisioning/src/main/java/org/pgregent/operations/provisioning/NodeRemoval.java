package org.pgregent.operations.provisioning;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;
import org.pgregent.config.ClientConfig;
import org.pgregent.config.ServerList;
import org.pgregent.core.cluster.ClusterJson;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MaintenanceMarks;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.host.net.FailureMessages;
import org.pgregent.host.net.HttpClients;
import org.pgregent.host.net.RestRequests;

/** Removes a stopped or lost node from the quorum. It deletes no data. */
public final class NodeRemoval {
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    private final ClientConfig config;
    private final QuorumAdmin quorum;
    private final ServerList.Server server;
    private final ServerList remaining;
    private final NodeName name;

    /** Checks that the node may be removed. */
    public NodeRemoval(ClientConfig config, QuorumAdmin quorum, String given)
            throws SetupException, InterruptedException {
        this.config = config;
        this.quorum = quorum;
        ServerList servers = quorum.refresh();
        // regentctl health knows an absent member only by the name of its replication slot.
        server = servers.find(given)
                .or(() -> servers.servers().stream()
                        .filter(each -> new NodeName(each.name()).slotName().equals(given))
                        .findFirst())
                .orElseThrow(() -> new SetupException(given
                        + " is not a node of this cluster, or is already removed. The nodes are " + servers.names()));
        name = new NodeName(server.name());
        remaining = servers.without(server);
        if (config.text("name").equals(Optional.of(server.name()))) {
            throw new SetupException(name + " is this node: run the command on a node that remains");
        }
        requireDispensable();
    }

    public ServerList.Server server() {
        return server;
    }

    public ServerList remaining() {
        return remaining;
    }

    /** The checks are repeated, because a question to the operator may have waited for long. */
    public void carryOut(Consumer<String> warn) throws SetupException, InterruptedException {
        requireDispensable();
        quorum.requireMajority(remaining);
        quorum.change(remaining);
        try {
            quorum.releaseSlotOf(name);
        } catch (SetupException | DcsException e) {
            warn.accept("its replication slot stays until member_slots_ttl has passed: " + e.getMessage());
        }
    }

    private void requireDispensable() throws SetupException, InterruptedException {
        ClusterView cluster = quorum.cluster();
        if (ClusterJson.isPaused(cluster)) {
            throw new SetupException("the cluster is paused, so PostgreSQL on " + name
                    + " keeps running without its agent: stop it there, then run 'regentctl resume'");
        }
        Optional<String> marked = MaintenanceMarks.in(cluster).obstacle();
        if (marked.isPresent()) {
            throw new SetupException(marked.get() + ", with --no-wait if it is gone for good");
        }
        if (!hasRunningLeader(cluster)) {
            throw new SetupException("the cluster has no running leader, so " + name
                    + " may have the only copy of the latest commits:"
                    + " start it, or accept their loss with 'regentctl failover'");
        }
        if (cluster.member(name).isPresent()) {
            throw new SetupException(name + " is still a member: "
                    + (cluster.isLeader(name) ? "run 'regentctl switchover', because it is the leader, then " : "")
                    + "run 'systemctl disable --now pgregent' on " + name
                    + " or stop its application, and wait until 'regentctl list' omits it");
        }
    }

    /** Queries the leader, because the member key of a lost machine still says "running" for up to one ttl. */
    private boolean hasRunningLeader(ClusterView cluster) throws SetupException, InterruptedException {
        Optional<String> api =
                cluster.leaderMember().flatMap(MemberView::apiUrl).flatMap(RestRequests::baseOf);
        if (api.isEmpty()) {
            return false;
        }
        try {
            HttpClient http =
                    HttpClients.builder().sslContext(LocalMachine.tls(config)).build();
            return HttpClients.send(http, HttpRequest.newBuilder(URI.create(api.get() + "/health")), 1 << 20, TIMEOUT)
                            .statusCode()
                    == 200;
        } catch (IOException e) {
            throw new SetupException("the leader does not answer at " + api.get() + " (" + FailureMessages.of(e)
                    + "), so " + name + " may have the only copy of the latest commits: see 'regentctl health'");
        }
    }
}
