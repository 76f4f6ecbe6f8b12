package org.pgregent.launcher.setup;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import org.pgregent.core.cluster.Json;
import org.pgregent.launcher.config.ClientConfig;
import org.pgregent.launcher.config.HarmlessSettings;
import org.pgregent.launcher.config.schema.ConfigException;
import org.pgregent.launcher.config.schema.Document;
import org.pgregent.launcher.ctl.client.Cluster;
import org.pgregent.launcher.ctl.client.ClusterConnector;
import org.pgregent.launcher.ctl.client.ClusterState;
import org.pgregent.launcher.ctl.client.CtlException;
import org.pgregent.launcher.ctl.client.QuorumAdmin;
import org.pgregent.launcher.ctl.client.ServerList;
import org.pgregent.launcher.ctl.console.Terminal;
import org.pgregent.launcher.setup.NodeRotation.Step;

/** Directs a rotation from the machine on which the operator has begun it. ADR 20 explains the order of its steps. */
final class Rotation {

    private static final Duration START_TIMEOUT = Duration.ofMinutes(5);
    private static final Duration POLL = Duration.ofMillis(500);
    private static final int WRITE_ATTEMPTS = 10;

    private final Path configDir;
    private final ClientConfig config;
    private final NodeRotation own;
    private final LocalServer server;
    private final PendingRotation pending;
    private final List<Node> nodes = new ArrayList<>();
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
        ClusterSettings settings = ClusterSettings.read(config, 0).withNewSecrets();
        ServerList listed;
        Map<String, Object> dynamic;
        try (ClusterConnector connector = SetupCommand.connector(config)) {
            QuorumAdmin quorum = new QuorumAdmin(connector, configDir);
            try {
                listed = quorum.newest();
                dynamic = sharedConfig(connector).document();
            } catch (CtlException e) {
                System.out.println("This node's own files are used, because the DCS does not answer.");
                listed = quorum.local();
                dynamic = server.dynamicConfiguration();
            }
        }
        if (dynamic.get("standby_cluster") instanceof Map<?, ?> source && !source.isEmpty()) {
            throw new SetupException("a standby cluster cannot change the passwords, which are those of its source");
        }
        List<String> machines = remaining(listed, without);
        Authority ca = pending.authority(settings.scope(), machines);
        System.out.println(Terminal.harmless(plan(settings, machines, dynamic)));
        if (!confirmed) {
            confirm();
        }
        try (Invitation invitation = new Invitation(own.node().address(), options, ca, settings)) {
            try {
                nodes.add(own.node());
                nodes.addAll(invitation.gatherMembers(machines.stream()
                        .filter(name -> !name.equals(own.node().name()))
                        .toList()));
                ServerList servers = newQuorum(listed);
                pending.noteRecipients(machines);
                own.prepare(NodeFiles.installation(own.node(), own.publicKey(), ca, settings, servers));
                invitation.install(servers);
                rotate(invitation, privileged(dynamic));
            } catch (IOException | CtlException e) {
                SetupException failure = new SetupException(SetupCommand.describe(e) + ". " + outcome);
                invitation.fail(failure);
                throw failure;
            }
        }
    }

    private List<String> remaining(ServerList listed, List<String> without) throws SetupException {
        without.stream()
                .filter(name -> listed.find(name).isEmpty())
                .forEach(name -> System.out.println(name + " is not a node of this cluster, or is already removed."));
        List<String> machines = listed.servers().stream()
                .map(ServerList.Server::name)
                .filter(name -> !without.contains(name))
                .toList();
        if (!machines.contains(own.node().name())) {
            throw new SetupException(own.node().name() + " is this node: run the command on a node that remains");
        }
        if (2 * machines.size() <= listed.servers().size()) {
            throw new SetupException("the machines that are left out could form a quorum and elect a second primary:"
                    + " more than half of " + listed.names() + " must remain");
        }
        return machines;
    }

    private String plan(ClusterSettings settings, List<String> machines, Map<String, Object> dynamic)
            throws IOException, InterruptedException {
        List<String> roles = new ArrayList<>(
                server.sql("SELECT rolname FROM pg_roles WHERE rolcanlogin AND (rolsuper OR rolreplication) ORDER BY 1")
                        .lines()
                        .toList());
        roles.removeAll(
                List.of(settings.superuser().name(), settings.replication().name()));
        return """
                The CA, the quorum secret and the passwords of %s will be replaced on %s.

                Clients that verify the server must first trust both CAs. Give them this file, %s,
                in place of ca.crt:

                %s
                These settings of the cluster can run programs or admit users. Remove any that you do not know, with
                'regentctl edit-config':
                %s

                Other roles with superuser or replication rights, whose passwords do not change: %s

                PostgreSQL keeps running. While the agents restart, there is no failover, and their health checks fail.
                Clients that log in as %s need its new password afterwards.
                """.formatted(
                        settings.scope(),
                        String.join(", ", machines),
                        pending.bundleFile(),
                        Files.readString(pending.bundleFile()),
                        privileged(dynamic),
                        roles.isEmpty() ? "none" : String.join(", ", roles),
                        settings.superuser().name());
    }

    /** The values are shown as JSON, so that a line break in one cannot hide anything. */
    private static String privileged(Map<String, Object> dynamic) {
        Document document = Document.of(dynamic, "");
        return HarmlessSettings.privilegedChanges(Map.of(), dynamic).stream()
                .map(path -> "  " + String.join(".", path) + ": "
                        + Json.spaced(document.at(path).orElse("")))
                .collect(Collectors.joining("\n"));
    }

    private static void confirm() throws IOException {
        System.out.print("Do the clients have the bundle, and are these settings yours? [y/N] ");
        System.out.flush();
        if (!SetupCommand.readLine().strip().matches("(?i)y|yes")) {
            System.out.println();
            throw new SetupException(
                    "not confirmed, so nothing was changed. When you repeat the command, the bundle will be the same");
        }
    }

    /** The machines report their own addresses, because an intruder could have changed those in the DCS. */
    private ServerList newQuorum(ServerList listed) {
        List<ServerList.Server> servers = new ArrayList<>();
        for (ServerList.Server each : listed.servers()) {
            nodes.stream()
                    .filter(node -> node.name().equals(each.name()))
                    .forEach(node -> servers.add(new ServerList.Server(
                            each.id(), ServerList.address(node.address()), node.name(), node.witness())));
        }
        return new ServerList(1, listed.highestId(), servers);
    }

    private void rotate(Invitation invitation, String confirmedSettings)
            throws IOException, ConfigException, CtlException, InterruptedException {
        requireOnePrimary(invitation);
        invitation.report("Pausing the cluster.");
        pause();
        outcome = "The cluster may be paused. Repeat the commands on all machines, or run 'regentctl resume'";
        perform(invitation, Step.AWAIT_PAUSE, "");

        invitation.report("Stopping the agents. PostgreSQL keeps running.");
        outcome = "The agents may be stopped, and there is no failover: repeat the commands on all machines";
        perform(invitation, Step.STOP_AGENT, "");
        requireOnePrimary(invitation);
        // Every machine gives up the former quorum before any gets the new secret, so there are never two quorums.
        perform(invitation, Step.ERASE_QUORUM, "");

        invitation.report("Replacing the certificates and the secrets.");
        perform(invitation, Step.REPLACE_FILES, "");
        String position =
                String.join("", perform(invitation, Step.SET_PASSWORDS, "").values());

        invitation.report("Starting the agents.");
        perform(invitation, Step.START_AGENT, "");
        List<String> notes = new ArrayList<>();
        try (ClusterConnector connector = SetupCommand.connector(SetupCommand.read(configDir))) {
            awaitMembers(connector, invitation);
            outcome =
                    "The secrets are replaced, but the cluster may still be paused: repeat the commands on all machines";
            notes.addAll(perform(invitation, Step.END_SESSIONS, position).values());
            String settings = privileged(sharedConfig(connector).document());
            if (!settings.equals(confirmedSettings)) {
                notes.add("WARNING: these settings were changed during the rotation. Check them again:\n" + settings);
            }
            if (pending.hasPaused()) {
                setPause(connector, false);
            } else {
                notes.add("The cluster was paused before, and stays paused until you run 'regentctl resume'.");
            }
        }
        pending.delete();
        perform(invitation, Step.FINISH, "");
        invitation.finish(Terminal.harmless(summary(notes)));
    }

    private Map<String, String> perform(Invitation invitation, Step step, String argument)
            throws IOException, InterruptedException {
        return invitation.perform(new Channel.Perform(step, argument), own, nodes.size() - 1);
    }

    private void requireOnePrimary(Invitation invitation) throws IOException, InterruptedException {
        Map<String, String> roles = perform(invitation, Step.CHECK, "");
        long primaries =
                roles.values().stream().filter(NodeRotation.PRIMARY::equals).count();
        if (primaries != 1) {
            throw new SetupException("exactly one of " + String.join(", ", roles.keySet())
                    + " must run the primary, but " + primaries + " do: see 'regentctl health'");
        }
    }

    /** After an interrupted rotation there may be no DCS. The next step then finds that the agents are still paused. */
    private void pause() throws IOException {
        try (ClusterConnector connector = SetupCommand.connector(config)) {
            if (!NodeRotation.isPaused(sharedConfig(connector).document())) {
                pending.notePause();
                setPause(connector, true);
            }
        } catch (CtlException e) {
            System.out.println("The DCS does not accept the pause, which is expected after an interrupted rotation.");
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
            next.compute("pause", (key, value) -> pause ? true : null);
            if (cluster(connector).updateConfig(seen, next)) {
                return;
            }
        }
        throw new CtlException("somebody keeps changing the /config key");
    }

    private void awaitMembers(ClusterConnector connector, Invitation invitation)
            throws SetupException, InterruptedException {
        String problem = "";
        for (long start = System.nanoTime(); System.nanoTime() - start < START_TIMEOUT.toNanos(); ) {
            try {
                ClusterState state = cluster(connector).state();
                if (state.leader().isPresent()
                        && cluster(connector).config().isPresent()
                        && nodes.stream()
                                .allMatch(node -> node.witness()
                                        || state.member(node.name()).isPresent())) {
                    return;
                }
                problem = "the leader or a member is missing";
            } catch (CtlException notYet) {
                problem = notYet.getMessage();
            }
            invitation.report("Waiting for the new quorum.");
            Thread.sleep(POLL.toMillis());
        }
        throw new SetupException("the cluster is not complete after " + START_TIMEOUT.toMinutes() + " minutes ("
                + problem + "); 'journalctl -u pgregent' on each node shows what its agent waits for");
    }

    private String summary(List<String> notes) {
        return """

                The secrets are replaced on %s. The files of other machines no longer open this cluster.
                %s
                Give the clients %s in place of the bundle, so that they stop trusting the former CA.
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
