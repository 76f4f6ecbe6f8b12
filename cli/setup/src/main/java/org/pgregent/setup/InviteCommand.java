package org.pgregent.setup;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.config.ClientConfig;
import org.pgregent.config.ServerList;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.RecoveryNotice;
import org.pgregent.ctl.client.ClusterConnector;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.QuorumAdmin;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.operations.provisioning.Authority;
import org.pgregent.operations.provisioning.ClusterSettings;
import org.pgregent.operations.provisioning.LocalMachine;
import org.pgregent.operations.provisioning.Node;
import org.pgregent.operations.provisioning.RecoveryRecords;
import org.pgregent.operations.provisioning.SetupException;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

@Command(
        name = "invite",
        description = {
            "Adds one machine to the cluster of this node.",
            "",
            "The command prints a 'regent join' command for the new machine and waits for it."
                    + " No agent is restarted, and the"
                    + " primary does not change. A reinstalled machine may join with its former name and address.",
            ""
        })
public final class InviteCommand extends SetupCommand {

    @Mixin
    private Invitation.Options inviting = new Invitation.Options();

    @Override
    void run() throws IOException, GeneralSecurityException, ConfigException, CtlException, InterruptedException {
        ClientConfig config = config();
        if (config.flag("regent.witness")) {
            throw new SetupException(
                    "a witness does not have the database passwords: run 'regent invite' on another node");
        }
        String quorumSecret = LocalMachine.text(config, "zookeeper.embedded.secret");
        RecoveryRecords records = RecoveryRecords.of(config);
        Optional<RecoveryNotice> removal = records.removal(quorumSecret);
        if (removal.isPresent()) {
            throw new SetupException("'regent recover' has removed this node: run this command on "
                    + removal.get().survivor());
        }
        ClusterSettings settings = settings(config);
        HostPort own = HostPort.parse(LocalMachine.text(config, "postgresql.connect_address"), 5432);
        List<HostPort> endpoints = endpoints(own);
        try (ClusterConnector connector = connector(config);
                Invitation invitation = new Invitation(own.host(), inviting, Authority.read(configDir), settings)) {
            try {
                QuorumAdmin quorum = new QuorumAdmin(connector, configDir);
                ServerList before = quorum.refresh();
                ClusterState running =
                        connector.cluster(Optional.empty(), Optional.empty()).state();
                connector
                        .cluster(Optional.empty(), Optional.empty())
                        .config()
                        .ifPresent(shared -> invitation.requireFitFor(new DynamicConfig(shared.document())));
                invitation.passOn(records.history(quorumSecret));
                Node node = invitation
                        .gather(1, endpoints, candidate -> requireAdmissible(candidate, before, running))
                        .get(0);
                ServerList servers =
                        isListed(node, before) ? before : before.with(node.name(), node.address(), node.witness());
                invitation.install(servers);
                if (!servers.equals(before)) {
                    quorum.change(servers);
                }
                invitation.start();
                invitation.awaitAgents(
                        "The node is listed in the quorum: start its agent, or run 'regentctl remove-node'");
                int id = servers.find(node.name()).orElseThrow().id();
                invitation.awaitCluster(
                        config,
                        servers,
                        state -> isWitnessOrStreaming(state, node)
                                && quorum.apply().contains(id));
            } catch (IOException | CtlException e) {
                invitation.fail(e);
                throw e;
            }
        }
        System.out.println("On the other nodes, run 'sudo regent refresh' to update their " + ServerList.FILE + ".");
    }

    private static List<HostPort> endpoints(HostPort own) {
        // The first ZooKeeper port is omitted, because only the ZooKeeper leader listens on it.
        return Stream.of(own.port(), Node.REST_PORT, ServerList.PORTS.get(1), ServerList.PORTS.get(2))
                .map(port -> new HostPort(own.host(), port))
                .toList();
    }

    /**
     * Throws if the candidate conflicts with a node in the quorum's server list. As an exception, a node that is not
     * running may join again with the same name and address.
     */
    private static void requireAdmissible(Node candidate, ServerList servers, ClusterState running)
            throws SetupException {
        boolean rejoins =
                isListed(candidate, servers) && running.member(candidate.name()).isEmpty();
        if (!rejoins) {
            candidate.requireNewIn(servers);
        }
    }

    /** Returns whether the node was reinstalled, or was listed by an invitation that was interrupted. */
    private static boolean isListed(Node node, ServerList servers) {
        Optional<ServerList.Server> listed = servers.find(node.name());
        return listed.isPresent()
                && listed.get().address().equals(ServerList.address(node.address()))
                && listed.get().witness() == node.witness();
    }

    private static boolean isWitnessOrStreaming(ClusterState state, Node node) {
        if (node.witness()) {
            return true;
        }
        return state.member(node.name()).flatMap(member -> member.text("state")).equals(Optional.of("streaming"));
    }

    private ClusterSettings settings(ClientConfig config) throws IOException {
        Path version = Path.of(LocalMachine.text(config, "postgresql.data_dir"), "PG_VERSION");
        // The content is not shown, because postgres could have linked the file to one that only root may read.
        String major = Files.isRegularFile(version) ? Files.readString(version).strip() : "";
        if (!major.matches("\\d{2,3}")) {
            throw new SetupException(
                    version + " is missing or invalid: run 'regent invite' on a node that has the database");
        }
        return ClusterSettings.read(config, Integer.parseInt(major));
    }
}
