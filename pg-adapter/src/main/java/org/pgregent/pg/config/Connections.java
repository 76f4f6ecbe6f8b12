package org.pgregent.pg.config;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.Properties;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.PgConfig.Credentials;
import org.pgregent.pg.config.PgConfig.HostPort;
import org.pgregent.pg.config.PgConfig.Network;
import org.pgregent.pg.process.DataFolder;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.process.ProcFs;
import org.pgregent.pg.process.ServerProcesses;
import org.pgregent.pg.process.UnixSocketFactory;
import org.postgresql.Driver;

/** Opens connections of which every step has a limit: a stopped server accepts connections too, and says nothing. */
public final class Connections {

    /** The usual limit: PostgreSQL makes a process for each connection, which takes seconds on a busy machine. */
    private static final int CONNECT_SECONDS = 10;

    private static final String QUIET =
            "-c search_path=pg_catalog -c pg_stat_statements.track=none -c synchronous_commit=local"
                    // A standby cannot run serializable transactions, and JIT compilation takes longer than any of
                    // these queries.
                    + " -c default_transaction_isolation=read\\ committed -c jit=off -c statement_timeout=";

    /** libpq's names of connection keys, by pgjdbc's. Those it has no word for are not there. */
    private static final Map<String, String> KEYS = Map.of(
            "sslmode", "sslmode",
            "sslcert", "sslcert",
            "sslkey", "sslkey",
            "sslpassword", "sslpassword",
            "sslrootcert", "sslrootcert",
            "gssencmode", "gssEncMode",
            "krbsrvname", "kerberosServerName",
            "channel_binding", "channelBinding",
            "require_auth", "requireAuth",
            "sslnegotiation", "sslNegotiation");

    /** Where a server is told to listen, on its command line. */
    private static final Pattern TOLD = Pattern.compile("--(listen_addresses|port)=(\\S+)");

    private volatile PgConfig config;
    private volatile Optional<Path> onlySocket = Optional.empty();
    private final PgPass passwords;
    private final Driver driver = new Driver();

    public Connections(PgConfig config, PgPass passwords) {
        this.config = config;
        this.passwords = passwords;
    }

    /** The next ones are opened by this. Returns whether that is another way in. */
    public boolean reconfigure(PgConfig changed) {
        PgConfig before = config;
        config = changed;
        return !changed.database().equals(before.database())
                || !changed.network().equals(before.network());
    }

    /** @param socket where this node's own server is reached until further notice, and in no other way; empty for the usual way */
    public void goOnlyThrough(Optional<Path> socket) {
        onlySocket = socket;
    }

    /** Where this node's own server is asked. */
    public HostPort here() {
        return network().local();
    }

    /** Whether it listens where it is to, which after a change it does not before its next start. */
    public boolean isWhereWanted() {
        return network().equals(config.network());
    }

    /** Of the running server, by its command line: a file about it might have come with a copy of another node's data. */
    private Network network() {
        Network wanted = config.network();
        OptionalLong pid = ServerProcesses.pidInFile(config.dataDir());
        if (pid.isEmpty() || !ProcFs.worksIn(pid.getAsLong(), config.dataDir())) {
            return wanted;
        }
        Map<String, String> told = new HashMap<>();
        Matcher options = TOLD.matcher(ProcFs.title(pid.getAsLong()));
        while (options.find()) {
            told.put(options.group(1), options.group(2));
        }
        String port = told.getOrDefault("port", "");
        return told.containsKey("listen_addresses") && port.matches("[1-9]\\d{0,4}")
                ? new Network(
                        List.of(told.get("listen_addresses").split(",")),
                        Integer.parseInt(port),
                        wanted.connect(),
                        wanted.socket(),
                        wanted.replicationSocket())
                : wanted;
    }

    /** As whom they are opened now. */
    public PgConfig.Authentication users() {
        return passwords.users();
    }

    /** To this node's own server, as superuser. */
    public Connection local(String applicationName, Deadline deadline) throws SQLException {
        return local(applicationName, deadline, deadline);
    }

    /** The same with separate limits for the login and for statements. */
    Connection local(String applicationName, Deadline login, Deadline deadline) throws SQLException {
        Properties properties = properties(here(users().superuser()), applicationName, login);
        properties.setProperty("options", QUIET + deadline.leftMillis());
        return openLocal(config.network().socket(), properties);
    }

    /** To this node's own server, for the commands of the replication protocol. */
    public Connection localReplication(Deadline deadline) throws SQLException {
        return openLocal(
                config.network().replicationSocket(), replicationProperties(here(users().replication()), deadline));
    }

    /**
     * Refuses to send the password in clear if no rule needs that. The server may not have loaded the present pg_hba.conf yet, so
     * the copy of the one it loaded last counts too: otherwise the agent could lock itself out.
     */
    private Credentials here(Credentials user) {
        PgConfig.Folders folders = config.folders();
        Path taken = folders.dataDir().resolve("pg_hba.conf.backup");
        boolean needed = ClearText.neededHere(folders).isPresent()
                || Files.exists(taken) && ClearText.neededBy(taken).isPresent();
        return needed ? user : ClearText.refusedBy(user);
    }

    private Connection openLocal(boolean bySocket, Properties properties) throws SQLException {
        try {
            Optional<Path> socket = onlySocket;
            if (socket.isEmpty() && bySocket) {
                socket = UnixSocketFactory.of(config.dataDir());
            }
            if (socket.isPresent()) {
                UnixSocketFactory.use(socket.get(), properties);
                properties.remove("channelBinding");
                properties.remove("sslNegotiation");
            }
        } catch (IOException e) {
            throw new SQLException("cannot read where the server's socket is: " + DataFolder.reason(e), "08001", e);
        }
        return open(here(), config.database(), properties);
    }

    /** To another node, for SQL. */
    public Connection remote(Upstream node, Credentials user, Deadline deadline) throws SQLException {
        Properties properties = properties(user, config.name().value(), deadline);
        properties.setProperty("options", QUIET + deadline.leftMillis());
        return open(new HostPort(node.host(), node.port()), node.database(), properties);
    }

    /** For the commands of the replication protocol, as the replication user; pg_hba.conf admits it where standbys are let in. */
    public Connection replication(HostPort node, Deadline deadline) throws SQLException {
        return open(
                node,
                config.database(),
                replicationProperties(passwords.usersElsewhere().replication(), deadline));
    }

    private Properties replicationProperties(Credentials user, Deadline deadline) {
        Properties properties = properties(user, config.name().value(), deadline);
        properties.setProperty("replication", "true");
        // By this setting a primary is told from a server in recovery, and a person may have changed its default.
        properties.setProperty("options", "-c default_transaction_read_only=off");
        properties.setProperty("preferQueryMode", "simple");
        return properties;
    }

    private Connection open(HostPort node, String database, Properties properties) throws SQLException {

        String path = java.net.URLEncoder.encode(database, java.nio.charset.StandardCharsets.UTF_8);
        return driver.connect("jdbc:postgresql://" + node + "/" + path, properties);
    }

    private static Properties properties(Credentials user, String applicationName, Deadline deadline) {
        int seconds = Math.min(CONNECT_SECONDS, deadline.leftSeconds());
        Properties properties = new Properties();
        properties.setProperty("user", user.username());
        user.password().ifPresent(password -> properties.setProperty("password", password));
        user.options().forEach((key, value) -> {
            // Empty is libpq's default; pgjdbc refuses an empty requireAuth.
            if (KEYS.containsKey(key) && !value.isEmpty()) {
                properties.setProperty(KEYS.get(key), value);
            }
        });
        properties.setProperty("ApplicationName", applicationName);
        properties.setProperty("connectTimeout", Integer.toString(seconds));
        properties.setProperty("socketTimeout", Integer.toString(seconds));
        properties.setProperty("cancelSignalTimeout", "1");
        // Spares a round trip; nothing older is served.
        properties.setProperty("assumeMinServerVersion", Integer.toString(PgVersions.OLDEST));
        return properties;
    }

    /** The limit for what is asked of the connection from now on. */
    public static void limit(Connection connection, Deadline deadline) throws SQLException {
        connection.setNetworkTimeout(Runnable::run, deadline.leftMillis());
    }

    public static PostgresException failure(String what, SQLException e) {
        return new PostgresException(what + ": " + oneLine(e), e);
    }

    public static String oneLine(SQLException e) {
        String message = e.getMessage() == null
                ? e.getClass().getSimpleName()
                : e.getMessage().replaceAll("\\s*\\n\\s*", " ");
        return e.getSQLState() == null ? message : message + " (" + e.getSQLState() + ")";
    }
}
