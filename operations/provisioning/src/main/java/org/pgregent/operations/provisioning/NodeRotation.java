package org.pgregent.operations.provisioning;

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
import java.util.SortedSet;
import java.util.TreeSet;
import org.pgregent.config.ClientConfig;
import org.pgregent.config.HarmlessSettings;
import org.pgregent.config.ServerList;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;
import org.pgregent.config.source.ConfigSource;
import org.pgregent.config.source.YamlDocument;
import org.pgregent.config.source.YamlEdit;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.RecoveryNotice;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.host.Deadline;
import org.pgregent.host.StateEntry;
import org.pgregent.host.Subprocess;
import org.pgregent.operations.provisioning.ServerState.Kind;

/**
 * One machine's part in rotating the cluster's secrets. No step needs an old secret, and each can be repeated, so an
 * interrupted rotation is completed by running a new one.
 */
public final class NodeRotation {

    public enum Step {
        /** Returns a {@link ServerState}. */
        CHECK,
        /** Returns the names in this machine's list of servers. */
        LIST_SERVERS,
        /** Returns the lines of {@link #privileges}. */
        LIST_PRIVILEGES,
        /** Returns, on the primary, the WAL position. */
        POSITION,
        /** Waits until the server has replayed the WAL position in the argument. */
        AWAIT_REPLAY,
        AWAIT_PAUSE,
        STOP_AGENT,
        LOCK_SUPERUSER,
        /** Terminates the sessions that used old passwords. The argument is a {@link PasswordChange.Poolers} value. */
        END_SESSIONS,
        ERASE_QUORUM,
        DISTRUST_BACKUPS,
        REPLACE_FILES,
        SET_PASSWORDS,
        START_AGENT,
        FINISH
    }

    private static final String STATE = """
            SELECT CASE WHEN pg_is_in_recovery()
                THEN 'STANDBY ' || greatest((pg_control_checkpoint()).timeline_id,
                    (pg_control_recovery()).min_recovery_end_timeline, (SELECT received_tli FROM pg_stat_wal_receiver))
                ELSE 'PRIMARY ' || ('x' || left(pg_walfile_name(pg_current_wal_lsn()), 8))::bit(32)::bigint END
            """;

    private static final String PRIVILEGED_ROLES = """
            SELECT DISTINCT to_json(login.rolname)::text FROM pg_roles login, (%s) strong
            WHERE login.rolcanlogin AND pg_has_role(login.oid, strong.oid, 'MEMBER')
            """.formatted(PasswordChange.STRONG_ROLES);

    /**
     * Lists the roles that were granted functions which access server files. One query covers all databases, because
     * pg_shdepend is shared, and a built-in function has the same OID in each database.
     */
    private static final String FILE_FUNCTIONS = """
            SELECT format('%s may execute %s in the database %s',
                          to_json(pg_get_userbyid(refobjid)), proname, to_json(datname))
            FROM pg_shdepend JOIN pg_proc p ON p.oid = objid JOIN pg_database d ON d.oid = dbid
            WHERE classid = 'pg_proc'::regclass
                AND proname IN ('lo_import', 'lo_export', 'pg_read_file', 'pg_read_binary_file')
            """;

    private static final String ALTER_SYSTEM = """
            SELECT json_object_agg(name, setting) FROM pg_file_settings WHERE sourcefile LIKE '%/postgresql.auto.conf'
            """;

    /**
     * Deletes the old quorum's data. The directories are synced, so that a power failure cannot bring that data back
     * after the new secret was written.
     */
    private static final String ERASE_QUORUM = """
            set -e
            rm -rf -- "$1"/version-2 "$1"/quorum.properties* "$1"/myid "$2"/version-2 ${3:+"$3"}
            for directory in "$1" "$2" "${3%/*}"; do [ ! -d "$directory" ] || sync -- "$directory"; done
            """;

    private static final Duration WAIT_MAX = Duration.ofSeconds(60);
    private static final Duration POLL = Duration.ofMillis(250);

    private final Path configDir;
    private final ClientConfig config;
    private final Node node;
    private final List<String> knownServers;
    private final Optional<LocalServer> server;
    private final KeyPair keys = Authority.newKeys();
    private final Map<String, String> files = new LinkedHashMap<>();
    private final List<String> memberAddresses = new ArrayList<>();
    private Optional<ClusterSettings> settings = Optional.empty();

    public NodeRotation(Path configDir, ClientConfig config) throws IOException, GeneralSecurityException {
        this.configDir = configDir;
        this.config = config;
        String name = LocalMachine.text(config, "name");
        ServerList known = ServerList.parse(Files.readString(configDir.resolve(ServerList.FILE)));
        this.knownServers =
                known.servers().stream().map(ServerList.Server::name).toList();
        String host = known.find(name)
                .orElseThrow(() -> new SetupException(name + " is not in its own " + ServerList.FILE))
                .host();
        boolean witness = config.flag("regent.witness");
        this.node = new Node(name, HostPort.parse(host, 1).host(), 5432, witness);
        this.server = witness ? Optional.empty() : Optional.of(new LocalServer(config));
    }

    public Node node() {
        return node;
    }

    /** The private key never leaves this machine. */
    public PublicKey publicKey() {
        return keys.getPublic();
    }

    /** Computes the new files, so that a problem with them is found before anything is stopped. */
    public void prepare(Channel.Install install) throws IOException, ConfigException {
        ClusterSettings next = install.settings();
        ServerList servers = ServerList.parse(install.servers());
        settings = Optional.of(next);
        files.putAll(NodeFiles.keysAndServers(keys.getPrivate(), install));
        Map<String, Object> values = changedValues(next, servers);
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

    private Map<String, Object> changedValues(ClusterSettings next, ServerList servers) {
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
        return values;
    }

    /** Returns the text with the new values, after checking that no other setting has changed. */
    public static String edited(Path file, String text, Map<String, Object> values) throws SetupException {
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
            // Report the general error below instead, because this exception's message could quote a secret.
        }
        throw new SetupException("cannot replace the secrets in " + file
                + ": write each as a plain or quoted value on its own line, without YAML anchors");
    }

    private static Document parse(String text) throws YamlDocument.Malformed {
        return Document.of(YamlDocument.read(text) instanceof Map<?, ?> map ? Document.strings(map) : Map.of(), "");
    }

    public String perform(Channel.Perform request) throws IOException, InterruptedException {
        switch (request.step()) {
            case CHECK -> {
                requireNotRemoved();
                return state().text();
            }
            case LIST_SERVERS -> {
                return String.join("\n", knownServers);
            }
            case LIST_PRIVILEGES -> {
                return String.join("\n", privileges());
            }
            case POSITION -> {
                return isPrimary() ? server.orElseThrow().sql("SELECT pg_current_wal_flush_lsn()") : "";
            }
            case AWAIT_REPLAY -> awaitReplay(request.argument());
            case LOCK_SUPERUSER -> {
                if (isPrimary()) {
                    passwords().lockSuperuser();
                }
            }
            case AWAIT_PAUSE -> awaitPause();
            case STOP_AGENT -> LocalMachine.execute("setsid", "--wait", "systemctl", "stop", "pgregent");
            case ERASE_QUORUM -> {
                RecoveryRecords.of(config).forgetInterrupted(quorumSecret());
                eraseQuorum(config, config.stateDir());
            }
            case DISTRUST_BACKUPS -> {
                if (server.isPresent()) {
                    ExposedBackups.distrust(server.get());
                }
            }
            case REPLACE_FILES -> replaceFiles();
            case SET_PASSWORDS -> {
                if (isPrimary()) {
                    passwords().setPasswords();
                }
            }
            case START_AGENT -> LocalMachine.execute("setsid", "--wait", "systemctl", "start", "pgregent");
            case END_SESSIONS -> endSessions(PasswordChange.Poolers.valueOf(request.argument()));
            case FINISH -> {}
        }
        return "";
    }

    private String quorumSecret() throws SetupException {
        return LocalMachine.text(config, "zookeeper.embedded.secret");
    }

    /**
     * Refuses the rotation on a node that {@code regent recover} has removed. The notice of that removal keeps the node
     * from becoming a second primary, and is valid only with the current quorum secret.
     */
    private void requireNotRemoved() throws IOException, InterruptedException {
        Optional<RecoveryNotice> removal = RecoveryRecords.of(config).removal(quorumSecret());
        if (removal.isPresent()) {
            throw new SetupException("'regent recover' on " + removal.get().survivor()
                    + " has continued the cluster without " + node.name()
                    + ": leave its PostgreSQL stopped, and see \"If a lost machine returns\" in docs/backup.md");
        }
    }

    private ServerState state() throws IOException, InterruptedException {
        if (server.isEmpty()) {
            return new ServerState(Kind.WITNESS, "");
        }
        LocalMachine.requireKnownFormat(config);
        LocalServer local = server.get();
        if (local.isRunning()) {
            return ServerState.parse(local.sql(STATE));
        }
        if (Files.exists(StateEntry.GENERATION_WORK.in(config.stateDir().orElseThrow()))) {
            return new ServerState(Kind.BETWEEN_GENERATIONS, "");
        }
        return new ServerState(
                local.isStandby() ? Kind.STOPPED_STANDBY : Kind.STOPPED_PRIMARY,
                local.startCommand(config.stateDir().orElseThrow()));
    }

    /**
     * Describes, one per line, what could let an intruder back in: the settings in effect on this node that can run
     * programs or admit users, and the other roles that can read the new secrets.
     */
    public SortedSet<String> privileges() throws IOException, InterruptedException {
        SortedSet<String> lines = new TreeSet<>();
        if (server.isPresent() && server.get().isRunning()) {
            LocalServer local = server.get();
            lines.addAll(privilegedSettings("", local.dynamicConfiguration()));
            Map<String, Object> altered = Json.object(local.sql(ALTER_SYSTEM)).orElse(Map.of());
            lines.addAll(privilegedSettings("ALTER SYSTEM, ", Map.of("postgresql", Map.of("parameters", altered))));
            local.sql(PRIVILEGED_ROLES).lines().forEach(role -> lines.add("  role " + role));
            local.sql(FILE_FUNCTIONS).lines().forEach(grant -> lines.add("  role " + grant));
            // PasswordChange locks the superuser, and revokes the replication role's unneeded privileges.
            for (String user : List.of("superuser", "replication")) {
                config.text("postgresql.authentication." + user + ".username")
                        .ifPresent(name -> lines.remove("  role " + Json.spaced(name)));
            }
        }
        return lines;
    }

    /**
     * Lists the settings that can run programs or admit users, one per line. The values are shown as JSON, so that a
     * line break in a value cannot hide anything.
     */
    public static List<String> privilegedSettings(String origin, Map<String, Object> dynamic) {
        Document document = Document.of(dynamic, "");
        return HarmlessSettings.privilegedChanges(Map.of(), dynamic).stream()
                .map(path -> "  " + origin + String.join(".", path).replaceAll("\\p{Cc}", " ") + ": "
                        + Json.spaced(document.at(path).orElse("")))
                .toList();
    }

    private boolean isPrimary() throws IOException, InterruptedException {
        return server.isPresent()
                && server.get().sql("SELECT pg_is_in_recovery()").equals("f");
    }

    public static boolean isPaused(Map<String, Object> dynamic) {
        return Optional.ofNullable(dynamic.get("pause"))
                .flatMap(Conversions::bool)
                .orElse(false);
    }

    /** Waits until the agent has seen that the cluster is paused. Otherwise it would stop PostgreSQL when it exits. */
    private void awaitPause() throws IOException, InterruptedException {
        Deadline deadline = Deadline.in(WAIT_MAX);
        while (server.isPresent() && !isPaused(server.get().dynamicConfiguration())) {
            if (!deadline.awaitNextAttempt(POLL)) {
                throw new SetupException("the agent of " + node.name()
                        + " has not seen the pause: start it, and check with 'regentctl list' that the DCS works");
            }
        }
    }

    /**
     * Deletes the embedded quorum's data, which can be read only with the old secret, so that the agents form a new
     * quorum. If {@code stateDir} is given, the members and WAL positions that the agent has saved there are deleted
     * too, because an intruder may have forged them.
     */
    public static void eraseQuorum(ClientConfig config, Optional<Path> stateDir)
            throws IOException, InterruptedException {
        String dataDir = LocalMachine.text(config, "zookeeper.embedded.data_dir");
        Subprocess.Result result = LocalMachine.postgres()
                .shell(
                        ERASE_QUORUM,
                        new byte[0],
                        dataDir,
                        config.text("zookeeper.embedded.log_dir").orElse(dataDir),
                        stateDir.map(StateEntry.EVIDENCE::in)
                                .map(Path::toString)
                                .orElse(""));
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

    /** Waits until a standby has replayed the password change, because until then it accepts the old passwords. */
    private void awaitReplay(String position) throws IOException, InterruptedException {
        String replayed =
                "SELECT NOT pg_is_in_recovery() OR pg_last_wal_replay_lsn() >= " + PasswordChange.quoted(position, "'");
        Deadline deadline = Deadline.in(WAIT_MAX);
        while (server.isPresent() && !server.get().sql(replayed).equals("t")) {
            if (!deadline.awaitNextAttempt(POLL)) {
                throw new SetupException(node.name() + " has not replayed the WAL up to " + position
                        + ", so it would keep the former passwords:"
                        + " start its agent and let it catch up, or use --without "
                        + node.name());
            }
        }
    }

    private void endSessions(PasswordChange.Poolers poolers) throws IOException, InterruptedException {
        if (server.isPresent()) {
            passwords().endSessions(poolers);
        }
    }

    private PasswordChange passwords() {
        return new PasswordChange(server.orElseThrow(), settings.orElseThrow(), memberAddresses);
    }
}
