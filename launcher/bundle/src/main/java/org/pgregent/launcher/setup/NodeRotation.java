package org.pgregent.launcher.setup;

import java.io.IOException;
import java.net.InetAddress;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.PublicKey;
import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.Conversions;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.launcher.config.ClientConfig;
import org.pgregent.launcher.config.schema.ConfigException;
import org.pgregent.launcher.config.schema.Document;
import org.pgregent.launcher.config.source.ConfigSource;
import org.pgregent.launcher.config.source.YamlDocument;
import org.pgregent.launcher.config.source.YamlEdit;
import org.pgregent.launcher.ctl.client.CtlException;
import org.pgregent.launcher.ctl.client.ServerList;
import org.pgregent.launcher.security.AsUser;

/**
 * One machine's part of a rotation. No step needs a former secret, and each can be repeated, so a new rotation completes
 * whatever an interrupted one has left.
 */
final class NodeRotation {

    enum Step {
        /** Returns {@link #PRIMARY} if PostgreSQL accepts writes. */
        CHECK,
        AWAIT_PAUSE,
        STOP_AGENT,
        ERASE_QUORUM,
        REPLACE_FILES,
        /** Returns, on the primary, the WAL position after the change. */
        SET_PASSWORDS,
        START_AGENT,
        /** Takes that position, and returns a warning if this standby has not replayed it. */
        END_SESSIONS,
        FINISH
    }

    static final String PRIMARY = "primary";

    private static final Duration WAIT_MAX = Duration.ofSeconds(60);
    private static final Duration POLL = Duration.ofMillis(250);

    private final Path configDir;
    private final ClientConfig config;
    private final Node node;
    private final Optional<LocalServer> server;
    private final KeyPair keys = Authority.newKeys();
    private final Map<String, String> files = new LinkedHashMap<>();
    private final List<String> memberAddresses = new ArrayList<>();
    private Optional<ClusterSettings> settings = Optional.empty();

    NodeRotation(Path configDir, ClientConfig config) throws IOException, GeneralSecurityException, CtlException {
        this.configDir = configDir;
        this.config = config;
        String name = SetupCommand.text(config, "name");
        String host = ServerList.parse(Files.readString(configDir.resolve(ServerList.FILE)))
                .find(name)
                .orElseThrow(() -> new SetupException(name + " is not in its own " + ServerList.FILE))
                .host();
        boolean witness = config.flag("regent.witness");
        this.node = new Node(name, HostPort.parse(host, 1).host(), 5432, witness);
        this.server = witness ? Optional.empty() : Optional.of(new LocalServer(config));
    }

    Node node() {
        return node;
    }

    /** The private key never leaves this machine. */
    PublicKey publicKey() {
        return keys.getPublic();
    }

    /** Computes the new files, so that a problem with them is found before anything is stopped. */
    void prepare(Channel.Install install) throws IOException, ConfigException, CtlException {
        ClusterSettings next = install.settings();
        ServerList servers = ServerList.parse(install.servers());
        settings = Optional.of(next);
        files.putAll(NodeFiles.keysAndServers(keys.getPrivate(), install));
        Map<String, Object> values = new LinkedHashMap<>();
        values.put(
                "zookeeper.embedded.id", servers.find(node.name()).orElseThrow().id());
        values.put("zookeeper.embedded.secret", next.quorumSecret());
        if (!node.witness()) {
            values.put("restapi.authentication.password", next.rest().password());
            values.put("ctl.authentication.password", next.rest().password());
            values.put(
                    "postgresql.authentication.superuser.password",
                    next.superuser().password());
            values.put(
                    "postgresql.authentication.replication.password",
                    next.replication().password());
        }
        for (Path file : ConfigSource.files(configDir)) {
            String before = Files.readString(file);
            String after = edited(file, before, values);
            if (!after.equals(before)) {
                files.putIfAbsent(file.getFileName().toString(), after);
            }
        }
        for (ServerList.Server member : servers.servers()) {
            for (InetAddress address :
                    InetAddress.getAllByName(HostPort.parse(member.host(), 1).host())) {
                memberAddresses.add(address.getHostAddress().replaceFirst("%.*", ""));
            }
        }
    }

    /** Returns the text with the new values, after checking that it means the same otherwise. */
    static String edited(Path file, String text, Map<String, Object> values) throws SetupException {
        try {
            Document expected = parse(text);
            String edited = text;
            for (Map.Entry<String, Object> value : values.entrySet()) {
                List<String> path = List.of(value.getKey().split("\\."));
                if (expected.at(path).isPresent()) {
                    expected = expected.with(path, value.getValue(), "");
                    edited = YamlEdit.replace(edited, path, value.getValue());
                    parse(edited);
                }
            }
            if (parse(edited).values().toString().equals(expected.values().toString())) {
                return edited;
            }
        } catch (YamlDocument.Malformed e) {
            // The remedy is the same, and the message could quote a secret.
        }
        throw new SetupException("cannot replace the secrets in " + file
                + ": write each as a plain or quoted value on its own line, without YAML anchors");
    }

    private static Document parse(String text) throws YamlDocument.Malformed {
        return Document.of(YamlDocument.read(text) instanceof Map<?, ?> map ? Document.strings(map) : Map.of(), "");
    }

    String perform(Channel.Perform request) throws IOException, InterruptedException {
        switch (request.step()) {
            case CHECK -> {
                return isPrimary() ? PRIMARY : "";
            }
            case AWAIT_PAUSE -> awaitPause();
            case STOP_AGENT -> SetupCommand.execute("setsid", "--wait", "systemctl", "stop", "pgregent");
            case ERASE_QUORUM -> eraseQuorum();
            case REPLACE_FILES -> replaceFiles();
            case SET_PASSWORDS -> {
                return isPrimary() ? setPasswords() : "";
            }
            case START_AGENT -> SetupCommand.execute("setsid", "--wait", "systemctl", "start", "pgregent");
            case END_SESSIONS -> {
                return server.isPresent() ? endSessions(server.get(), request.argument()) : "";
            }
            case FINISH -> {}
        }
        return "";
    }

    private boolean isPrimary() throws IOException, InterruptedException {
        return server.isPresent()
                && server.get().sql("SELECT pg_is_in_recovery()").equals("f");
    }

    static boolean isPaused(Map<String, Object> dynamic) {
        return Optional.ofNullable(dynamic.get("pause"))
                .flatMap(Conversions::bool)
                .orElse(false);
    }

    /** An agent that does not know of the pause would stop PostgreSQL when it exits. */
    private void awaitPause() throws IOException, InterruptedException {
        long start = System.nanoTime();
        while (server.isPresent() && !isPaused(server.get().dynamicConfiguration())) {
            if (System.nanoTime() - start > WAIT_MAX.toNanos()) {
                throw new SetupException("the agent of " + node.name()
                        + " has not seen the pause: start it, and check with 'regentctl list' that the DCS works");
            }
            Thread.sleep(POLL.toMillis());
        }
    }

    /** The stored keys can be read only with the former secret, so the agents form a new quorum. */
    private void eraseQuorum() throws IOException, InterruptedException {
        String dataDir = SetupCommand.text(config, "zookeeper.embedded.data_dir");
        AsUser.Result result = SetupCommand.postgres()
                .shell(
                        "rm -rf -- \"$1\"/version-2 \"$1\"/quorum.properties* \"$1\"/myid \"$2\"/version-2",
                        new byte[0],
                        dataDir,
                        config.text("zookeeper.embedded.log_dir").orElse(dataDir));
        if (result.code() != 0) {
            throw new SetupException(result.output().strip());
        }
    }

    private void replaceFiles() throws IOException, InterruptedException {
        if (node.witness()) {
            Files.deleteIfExists(configDir.resolve(NodeFiles.CA_KEY));
        }
        for (Map.Entry<String, String> file : files.entrySet()) {
            NodeFiles.replace(configDir.resolve(file.getKey()), file.getValue());
        }
        if (server.isPresent()) {
            server.get().reloadCertificates();
        }
    }

    private String setPasswords() throws IOException, InterruptedException {
        ClusterSettings next = settings.orElseThrow();
        return server.orElseThrow()
                .sql(ClusterSettings.User.WITHOUT_LOGGING
                        + "BEGIN; ALTER ROLE %s PASSWORD '%s'; ALTER ROLE %s PASSWORD '%s'; COMMIT;"
                                .formatted(
                                        quoted(next.superuser().name(), "\""),
                                        next.superuser().verifier(),
                                        quoted(next.replication().name(), "\""),
                                        next.replication().verifier())
                        + "SELECT pg_current_wal_flush_lsn();");
    }

    /** A new password does not end the sessions that the former one has opened. */
    private String endSessions(LocalServer local, String position) throws IOException, InterruptedException {
        String replayed = "SELECT NOT pg_is_in_recovery() OR pg_last_wal_replay_lsn() >= " + quoted(position, "'");
        long start = System.nanoTime();
        while (!local.sql(replayed).equals("t") && System.nanoTime() - start < WAIT_MAX.toNanos()) {
            Thread.sleep(POLL.toMillis());
        }
        boolean current = local.sql(replayed).equals("t");
        ClusterSettings next = settings.orElseThrow();
        local.sql(
                "SELECT pg_terminate_backend(pid) FROM pg_stat_activity WHERE usename IN (%s, %s) AND client_addr <> ALL ('{%s}')"
                        .formatted(
                                quoted(next.superuser().name(), "'"),
                                quoted(next.replication().name(), "'"),
                                String.join(",", memberAddresses)));
        return current ? "" : node.name() + " accepts the former passwords until it has replayed " + position + ".";
    }

    private static String quoted(String text, String quote) {
        return quote + text.replace(quote, quote + quote) + quote;
    }
}
