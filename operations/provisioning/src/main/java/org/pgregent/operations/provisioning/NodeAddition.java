package org.pgregent.operations.provisioning;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.ClusterMembers;
import org.pgregent.config.ClientConfig;
import org.pgregent.config.ServerList;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.RecoveryNotice;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.pg.process.VersionedBinDir;

/** Adds one machine to the cluster of this node. No agent is restarted. */
public record NodeAddition(Path configDir, ClientConfig config) {
    /** Composes the last message, which both machines show. */
    public interface Summary {
        String of(ServerList servers, ClusterSettings settings) throws IOException;
    }

    /** Returns the new node once it votes and, unless it is a witness, streams. */
    public Node run(Invitation.Options options, Summary summary)
            throws IOException, GeneralSecurityException, InterruptedException {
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
        ClusterSettings settings = settings();
        HostPort own = HostPort.parse(LocalMachine.text(config, "postgresql.connect_address"), 5432);
        try (QuorumAdmin quorum = new QuorumAdmin(config, configDir);
                Invitation invitation = new Invitation(own.host(), options, Authority.read(configDir), settings)) {
            try {
                invitation.passOn(records.history(quorumSecret));
                invitation.requirePlatform(neededPlatform(settings.postgresVersion(), options));
                Node node = add(quorum, invitation, endpoints(own));
                invitation.finish(summary.of(quorum.local(), settings));
                return node;
            } catch (IOException e) {
                invitation.fail(e);
                throw e;
            }
        }
    }

    private Node add(QuorumAdmin quorum, Invitation invitation, List<HostPort> endpoints)
            throws IOException, GeneralSecurityException, InterruptedException {
        ServerList before = quorum.refresh();
        ClusterView running = quorum.cluster();
        running.config().ifPresent(shared -> invitation.requireFitFor(shared.value()));
        Node node = invitation
                .gather(1, endpoints, candidate -> requireAdmissible(candidate, before, running))
                .get(0);
        ServerList servers = isListed(node, before) ? before : before.with(node.name(), node.address(), node.witness());
        invitation.install(servers);
        if (!servers.equals(before)) {
            quorum.change(servers);
        }
        invitation.start();
        invitation.awaitAgents("The node is listed in the quorum: start its agent, or run 'regentctl remove-node'");
        int id = servers.find(node.name()).orElseThrow().id();
        invitation.awaitCluster(
                config,
                cluster -> isWitnessOrStreaming(cluster, node) && quorum.apply().contains(id));
        return node;
    }

    private Platform neededPlatform(int version, Invitation.Options options) throws IOException, InterruptedException {
        Set<String> used = new TreeSet<>();
        try {
            LocalMachine.admin(config)
                    .health()
                    .nodes()
                    .values()
                    .forEach(node -> used.addAll(node.extensions().keySet()));
        } catch (AdminException e) {
            options.listener().report("The new machine's extensions are not checked: " + e.getMessage());
        }
        Path bin = Path.of(config.text("postgresql.bin_dir").orElse("/usr/bin"));
        return Platform.of(VersionedBinDir.of(bin, config.text("postgresql.bin_dir_template"), version), version)
                .withOnly(used);
    }

    private static boolean isWitnessOrStreaming(ClusterMembers cluster, Node node) {
        return node.witness()
                || cluster.members().stream()
                        .anyMatch(member -> member.name().equals(node.name())
                                && member.state().equals("streaming"));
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
    private static void requireAdmissible(Node candidate, ServerList servers, ClusterView running)
            throws SetupException {
        boolean rejoins = isListed(candidate, servers)
                && running.member(new NodeName(candidate.name())).isEmpty();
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

    private ClusterSettings settings() throws IOException {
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
