package org.pgregent.setup;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;
import org.pgregent.config.ClientConfig;
import org.pgregent.config.ServerList;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.ClusterConnector;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.console.Terminal;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.host.Deadline;
import org.pgregent.host.tls.Fingerprint;
import org.pgregent.host.tls.PemFile;
import org.pgregent.operations.provisioning.Authority;
import org.pgregent.operations.provisioning.Channel;
import org.pgregent.operations.provisioning.ClusterSettings;
import org.pgregent.operations.provisioning.ExposedBackups;
import org.pgregent.operations.provisioning.Invitation;
import org.pgregent.operations.provisioning.LocalServer;
import org.pgregent.operations.provisioning.Node;
import org.pgregent.operations.provisioning.NodeFiles;
import org.pgregent.operations.provisioning.NodeRotation;
import org.pgregent.operations.provisioning.NodeRotation.Step;
import org.pgregent.operations.provisioning.PasswordChange.Poolers;
import org.pgregent.operations.provisioning.PendingRotation;
import org.pgregent.operations.provisioning.QuorumAdmin;
import org.pgregent.operations.provisioning.ServerState;
import org.pgregent.operations.provisioning.SetupException;

/**
 * Coordinates 'regent rotate', which replaces the cluster's secrets. It runs on the machine where the operator started
 * the rotation. ADR 20 explains the order of the steps.
 */
final class Rotation {

    private static final Duration START_TIMEOUT = Duration.ofMinutes(5);
    private static final Duration POLL = Duration.ofMillis(500);
    private static final int WRITE_ATTEMPTS = 10;

    private static final String STOPPED = "The agents may be stopped, and there is no failover: repeat the commands on"
            + " all machines. Do not resume the cluster before the primary's agent runs";

    private final Path configDir;
    private final ClientConfig config;
    private final NodeRotation own;
    private final LocalServer server;
    private final PendingRotation pending;
    private final List<Node> nodes = new ArrayList<>();
    private final Set<String> shown = new TreeSet<>();
    private String outcome = "Nothing was changed";

    Rotation(Path configDir, ClientConfig config, NodeRotation own) throws SetupException {
        this.configDir = configDir;
        this.config = config;
        this.own = own;
        this.server = new LocalServer(config);
        this.pending = new PendingRotation(configDir);
    }

    void run(List<String> without, boolean confirmed, Invitation.Options options)
            throws IOException, GeneralSecurityException, ConfigException, CtlException, InterruptedException {
        if (pending.hasStoppedAgents()) {
            outcome = STOPPED;
        }
        ClusterSettings settings = ClusterSettings.read(config, 0).withNewSecrets();
        // An intruder may have removed machines from the server list in the DCS. So start with this node's own list,
        // and use the one in the DCS only to learn of additional machines.
        ServerList local;
        Set<String> known = new TreeSet<>(pending.recipients());
        Map<String, Object> dynamic = server.dynamicConfiguration();
        try (ClusterConnector connector = SetupCommand.connector(config);
                QuorumAdmin quorum = new QuorumAdmin(config, configDir)) {
            local = quorum.local();
            local.servers().forEach(each -> known.add(each.name()));
            try {
                quorum.newest().servers().forEach(each -> known.add(each.name()));
                shown.addAll(NodeRotation.privilegedSettings(
                        "", sharedConfig(connector).document()));
            } catch (CtlException | SetupException e) {
                System.out.println("The DCS does not answer, so the nodes and settings below come from"
                        + " this node's files and may be outdated.");
            }
        }
        if (dynamic.get("standby_cluster") instanceof Map<?, ?> source && !source.isEmpty()) {
            throw new SetupException("a standby cluster cannot change its passwords,"
                    + " because they are replicated from the source cluster");
        }
        List<String> machines = remaining(local, known, without);
        Authority ca = pending.authority(settings.scope(), machines);
        shown.addAll(own.privileges());
        System.out.println(Terminal.harmless(plan(settings, machines, commandForProxies(local, machines, ca))));
        if (!confirmed) {
            confirm("Do the clients have the bundle, and are these settings and roles yours?");
        }
        try (Invitation invitation = new Invitation(own.node().address(), options, ca, settings)) {
            try {
                nodes.add(own.node());
                nodes.addAll(invitation.gatherMembers(machines.stream()
                        .filter(name -> !name.equals(own.node().name()))
                        .toList()));
                ServerList servers = newQuorum(local);
                pending.noteRecipients(machines);
                own.prepare(NodeFiles.installation(own.node(), own.publicKey(), ca, settings, servers));
                invitation.install(servers);
                requireAllKnown(invitation, machines, without);
                requireOnePrimary(invitation);
                confirmOtherPrivileges(invitation, confirmed);
                awaitReplay(invitation);
                rotate(invitation);
            } catch (IOException | CtlException e) {
                SetupException failure = new SetupException(SetupException.describe(e) + ". " + outcome);
                invitation.fail(failure);
                throw failure;
            }
        }
    }

    private void confirmOtherPrivileges(Invitation invitation, boolean confirmed)
            throws IOException, InterruptedException {
        String others = unconfirmedPrivileges(invitation);
        if (!others.isEmpty()) {
            System.out.println(Terminal.harmless("The other machines also have:\n" + others));
            if (!confirmed) {
                confirm("Are these yours too?");
            }
        }
    }

    private List<String> remaining(ServerList local, Set<String> known, List<String> without) throws SetupException {
        for (String name : without) {
            if (!known.contains(name)) {
                System.out.println(name + " is not a node of this cluster, or is already removed.");
            }
        }
        List<String> machines =
                known.stream().filter(name -> !without.contains(name)).toList();
        if (!machines.contains(own.node().name())) {
            throw new SetupException(own.node().name() + " is this node: run the command on a node that remains");
        }
        if (2 * machines.size() <= local.servers().size()) {
            throw new SetupException("the machines that are left out could form a quorum and elect a second primary:"
                    + " more than half of " + local.names() + " must remain");
        }
        if (2 * machines.size() <= known.size()) {
            System.out.println("WARNING: according to the server list in the DCS, " + String.join(", ", without)
                    + " could form a quorum and elect a second primary. Power them off first.");
        }
        return machines;
    }

    /**
     * Throws if another node knows a machine that neither takes part nor is named in --without. This node's server list
     * may be outdated, and overlooked machines could keep running a quorum of their own.
     */
    private void requireAllKnown(Invitation invitation, List<String> machines, List<String> without)
            throws IOException, InterruptedException {
        for (Map.Entry<String, String> list :
                perform(invitation, Step.LIST_SERVERS, "").entrySet()) {
            for (String name : list.getValue().lines().toList()) {
                if (!machines.contains(name) && !without.contains(name)) {
                    throw new SetupException(list.getKey() + " also knows the machine " + name
                            + ": begin the rotation on " + list.getKey() + ", or use --without " + name);
                }
            }
        }
    }

    /** Returns the privileged roles and settings that the operator has not been shown yet, and marks them as shown. */
    private String unconfirmedPrivileges(Invitation invitation) throws IOException, InterruptedException {
        List<String> unseen = new ArrayList<>();
        for (String privileges : perform(invitation, Step.LIST_PRIVILEGES, "").values()) {
            for (String line : privileges.lines().toList()) {
                if (shown.add(line)) {
                    unseen.add(line);
                }
            }
        }
        return String.join("\n", unseen);
    }

    private String commandForProxies(ServerList local, List<String> machines, Authority next)
            throws IOException, GeneralSecurityException {
        String members = local.servers().stream()
                .filter(each -> !each.witness() && machines.contains(each.name()))
                .map(each -> HostPort.parse(each.host(), Node.REST_PORT).toString())
                .collect(Collectors.joining(","));
        X509Certificate current = PemFile.read(pending.bundleFile()).certificates().stream()
                .filter(each -> !each.equals(next.certificate()))
                .findFirst()
                .orElse(next.certificate());
        return "regent connect %s --ca %s --next-ca %s"
                .formatted(
                        members,
                        Fingerprint.of(current),
                        Base64.getEncoder().encodeToString(next.certificate().getEncoded()));
    }

    private String plan(ClusterSettings settings, List<String> machines, String commandForProxies) throws IOException {
        return """
                The CA, the quorum secret and the passwords of %s will be replaced on %s.

                Clients that verify the server must first trust both CAs. Give them this file, %s,
                in place of ca.crt:

                %s
                Where 'regent connect' runs, run this command instead, with sudo if it is a service:

                %s

                These settings can run programs or admit users, and these roles, whose passwords do not change, can read
                the new secrets or the data. Remove any that you do not know:

                %s

                PostgreSQL keeps running. While the agents restart, there is no failover, and their health checks fail.
                The network sessions of %s are ended, and it then needs its new password.
                The roles for replication and the pooler lose SUPERUSER, CREATEROLE and membership in privileged roles.
                The keys of a backup repository are not replaced, so it is not trusted afterwards.
                """.formatted(
                        settings.scope(),
                        String.join(", ", machines),
                        pending.bundleFile(),
                        Files.readString(pending.bundleFile()),
                        commandForProxies,
                        String.join("\n", shown),
                        settings.superuser().name());
    }

    private static void confirm(String question) throws IOException {
        System.out.print(question + " [y/N] ");
        System.out.flush();
        if (!SetupCommand.readLine().strip().matches("(?i)y|yes")) {
            System.out.println();
            throw new SetupException("not confirmed, so nothing was changed."
                    + " When you repeat the command, the CA bundle for the clients will be the same");
        }
    }

    /**
     * Builds the new quorum's server list. It uses the addresses that the machines have reported themselves, because an
     * intruder could have changed the addresses in the DCS.
     */
    private ServerList newQuorum(ServerList local) {
        List<ServerList.Server> servers = new ArrayList<>();
        int highestId = local.highestId();
        for (Node node : nodes) {
            Optional<ServerList.Server> known = local.find(node.name());
            int id = known.isPresent() ? known.get().id() : ++highestId;
            servers.add(new ServerList.Server(id, ServerList.address(node.address()), node.name(), node.witness()));
        }
        servers.sort(Comparator.comparing(ServerList.Server::id));
        return new ServerList(1, highestId, servers);
    }

    private void rotate(Invitation invitation) throws IOException, ConfigException, CtlException, InterruptedException {
        pauseAndStopAgents(invitation);
        lockOutSuperuser(invitation);
        replaceSecrets(invitation);
        startAgentsAndFinish(invitation);
    }

    private void pauseAndStopAgents(Invitation invitation) throws IOException, InterruptedException {
        invitation.report("Pausing the cluster.");
        pause();
        if (!pending.hasStoppedAgents()) {
            outcome = "The cluster may be paused. Repeat the commands on all machines, or run 'regentctl resume'";
        }
        perform(invitation, Step.AWAIT_PAUSE, "");
        invitation.report("Stopping the agents. PostgreSQL keeps running.");
        pending.noteStop();
        outcome = STOPPED;
        perform(invitation, Step.STOP_AGENT, "");
        requireOnePrimary(invitation);
    }

    /** This must happen before the new secrets are written, because a superuser can read the node's files. */
    private void lockOutSuperuser(Invitation invitation) throws IOException, InterruptedException {
        perform(invitation, Step.LOCK_SUPERUSER, "");
        endSessions(invitation, Poolers.KEEP);
        String planted = unconfirmedPrivileges(invitation);
        if (!planted.isEmpty()) {
            throw new SetupException("these settings or roles have appeared since you confirmed:\n" + planted);
        }
    }

    private void replaceSecrets(Invitation invitation) throws IOException, InterruptedException {
        // Every machine gives up the former quorum before any gets the new secret, so there are never two quorums.
        perform(invitation, Step.ERASE_QUORUM, "");
        perform(invitation, Step.DISTRUST_BACKUPS, "");
        invitation.report("Replacing the certificates and the secrets.");
        perform(invitation, Step.REPLACE_FILES, "");
        perform(invitation, Step.SET_PASSWORDS, "");
    }

    private void startAgentsAndFinish(Invitation invitation)
            throws IOException, ConfigException, CtlException, InterruptedException {
        invitation.report("Starting the agents.");
        perform(invitation, Step.START_AGENT, "");
        List<String> notes = new ArrayList<>();
        try (ClusterConnector connector = SetupCommand.connector(SetupCommand.read(configDir))) {
            awaitMembers(connector, invitation);
            outcome = "The secrets are replaced, but the cluster may still be paused:"
                    + " repeat the commands on all machines";
            endSessions(invitation, Poolers.DISCONNECT);
            if (pending.hasPaused()) {
                setPause(connector, false);
            } else {
                notes.add("The cluster was paused before, and stays paused until you run 'regentctl resume'.");
            }
        }
        notes.add(ExposedBackups.advice(server.dynamicConfiguration()));
        pending.delete();
        perform(invitation, Step.FINISH, "");
        invitation.finish(Terminal.harmless(summary(notes)));
    }

    private void awaitReplay(Invitation invitation) throws IOException, InterruptedException {
        String position = String.join("", perform(invitation, Step.POSITION, "").values());
        perform(invitation, Step.AWAIT_REPLAY, position);
    }

    private void endSessions(Invitation invitation, Poolers poolers) throws IOException, InterruptedException {
        awaitReplay(invitation);
        perform(invitation, Step.END_SESSIONS, poolers.name());
    }

    private Map<String, String> perform(Invitation invitation, Step step, String argument)
            throws IOException, InterruptedException {
        return invitation.perform(new Channel.Perform(step, argument), own, nodes.size() - 1);
    }

    private void requireOnePrimary(Invitation invitation) throws IOException, InterruptedException {
        Map<String, ServerState> states = new TreeMap<>();
        for (Map.Entry<String, String> node :
                perform(invitation, Step.CHECK, "").entrySet()) {
            states.put(node.getKey(), ServerState.parse(node.getValue()));
        }
        ServerState.requireOnePrimary(states);
    }

    /**
     * Turns maintenance mode on. A failure is tolerated, because the DCS may be down after an interrupted rotation. The
     * agents are then still paused from that attempt, which the next step checks.
     */
    private void pause() throws IOException {
        try (ClusterConnector connector = SetupCommand.connector(config)) {
            Map<String, Object> dynamic = sharedConfig(connector).document();
            // A restart of the agents would end its own pause in the middle of the rotation.
            if (!NodeRotation.isPaused(dynamic) || AgentRestart.ownsPause(new DynamicConfig(dynamic))) {
                pending.notePause();
                setPause(connector, true);
            }
        } catch (CtlException e) {
            System.out.println("Maintenance mode could not be turned on in the DCS."
                    + " This is expected after an interrupted rotation.");
        }
    }

    private static Cluster cluster(ClusterConnector connector) throws CtlException {
        return connector.cluster(Optional.empty(), Optional.empty());
    }

    private static Cluster.SharedConfig sharedConfig(ClusterConnector connector) throws CtlException {
        return cluster(connector).config().orElseThrow(() -> new CtlException("the DCS has no /config key"));
    }

    private static void setPause(ClusterConnector connector, boolean pause) throws CtlException {
        for (int attempt = 1; attempt <= WRITE_ATTEMPTS; attempt++) {
            Cluster.SharedConfig seen = sharedConfig(connector);
            Map<String, Object> next = new LinkedHashMap<>(seen.document());
            if (pause) {
                next.put("pause", true);
            } else {
                next.remove("pause");
            }
            if (cluster(connector).updateConfig(seen, next)) {
                return;
            }
        }
        throw new CtlException("somebody keeps changing the /config key");
    }

    private void awaitMembers(ClusterConnector connector, Invitation invitation)
            throws SetupException, InterruptedException {
        String problem = "";
        Deadline deadline = Deadline.in(START_TIMEOUT);
        while (deadline.awaitNextAttempt(POLL)) {
            try {
                ClusterState state = cluster(connector).state();
                if (state.leader().isPresent()
                        && cluster(connector).config().isPresent()
                        && hasAllDatabaseNodes(state)) {
                    return;
                }
                problem = "the leader or a member is missing";
            } catch (CtlException notYet) {
                problem = notYet.getMessage();
            }
            invitation.report("Waiting for the new quorum.");
        }
        throw new SetupException("not all nodes have rejoined the cluster after "
                + START_TIMEOUT.toMinutes() + " minutes ("
                + problem + "); 'journalctl -u pgregent' on each node shows what its agent waits for");
    }

    private boolean hasAllDatabaseNodes(ClusterState state) {
        return nodes.stream().filter(node -> !node.witness()).allMatch(node -> state.member(node.name())
                .isPresent());
    }

    private String summary(List<String> notes) {
        return """

                The secrets are replaced on %s. The files of other machines no longer give access to these nodes.
                %s
                Give the clients %s in place of the bundle, so that they stop trusting the former CA.
                After a theft, also change the applications' passwords, which a stolen node can have asked them for.
                The new passwords are in %s.""".formatted(
                        nodes.stream().map(Node::name).sorted().collect(Collectors.joining(", ")),
                        notes.stream()
                                .filter(note -> !note.isEmpty())
                                .map(note -> note + "\n")
                                .collect(Collectors.joining()),
                        configDir.resolve(NodeFiles.CA_CERTIFICATE),
                        configDir.resolve(NodeFiles.NODE));
    }
}
