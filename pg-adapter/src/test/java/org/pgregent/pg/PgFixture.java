package org.pgregent.pg;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import org.pgregent.core.model.HostAndPort;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.dcs.testkit.WaitTimedOut;
import org.pgregent.host.ProcFs;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfig.Authentication;
import org.pgregent.pg.config.PgConfig.Bootstrap;
import org.pgregent.pg.config.PgConfig.Credentials;
import org.pgregent.pg.config.PgConfig.Directories;
import org.pgregent.pg.config.PgConfig.Network;
import org.pgregent.pg.process.Programs;
import org.pgregent.pg.process.ServerProcesses;
import org.pgregent.pg.sql.LocalSql;

/** A PostgreSQL node for tests, with its own directories and a free port. */
public final class PgFixture implements AutoCloseable {

    public static final Duration LONG = Duration.ofSeconds(120);
    public static final Authentication USERS = new Authentication(
            new Credentials("postgres", Optional.of("super: 'secret'\\"), Map.of()),
            new Credentials("replicator", Optional.of("rep:l\\ica"), Map.of()),
            new Credentials("rewinder", Optional.of("rew'ind"), Map.of()));

    /** The binaries of the PostgreSQL version under test. */
    static final Programs PROGRAMS = new Programs(Optional.of(TestedPostgres.binDir()), Map.of());

    public final PgConfig config;
    public final PgPostgres postgres;
    final GuardProcess guard;

    public PgFixture(Path directory, String name) throws Exception {
        this(config(directory.resolve(name), name, FreePorts.take(), USERS));
    }

    public PgFixture(PgConfig config) throws Exception {
        this.config = config;
        postgres = new PgPostgres(config);
        guard = new GuardProcess(config);
    }

    public static PgConfig config(Path directory, String name, int port, Authentication users) {
        SortedMap<String, String> parameters = new TreeMap<>(Map.of(
                "shared_buffers", "16MB",
                "unix_socket_directories", "",
                "wal_keep_size", "1GB",
                "fsync", "off"));
        return new PgConfig(
                "it's a scope",
                new NodeName(name),
                new Network(List.of("127.0.0.1"), port, new HostAndPort("127.0.0.1", port)),
                new Directories(
                        directory.resolve("data"),
                        directory.resolve("data"),
                        directory.resolve("state"),
                        Optional.of(TestedPostgres.binDir()),
                        Map.of(),
                        directory.resolve("pgpass"),
                        "postgresql"),
                users,
                "postgres",
                parameters,
                List.of(),
                List.of(),
                Map.of(),
                new Bootstrap(List.of("data-checksums", "encoding=UTF8", "locale=C", "no-sync"), List.of()),
                Optional.empty());
    }

    /** Returns a copy of the configuration that uses other executables for the given PostgreSQL programs. */
    public static PgConfig withPrograms(PgConfig c, Map<String, String> names) {
        Directories f = c.directories();
        return with(
                c,
                new Directories(f.dataDir(), f.configDir(), f.stateDir(), f.binDir(), names, f.pgpass(), f.confName()));
    }

    /** Returns a copy of the configuration with another directory and base name for the configuration files. */
    static PgConfig withConfigDir(PgConfig c, Path configDir, String confName) {
        Directories f = c.directories();
        return with(
                c,
                new Directories(f.dataDir(), configDir, f.stateDir(), f.binDir(), f.binNames(), f.pgpass(), confName));
    }

    private static PgConfig with(PgConfig c, Directories directories) {
        return with(c, directories, c.network(), c.parameters());
    }

    /** Returns a copy of the configuration in which the agent connects through a Unix socket in the given directory. */
    static PgConfig withSocket(PgConfig c, Path directory) {
        SortedMap<String, String> parameters = new TreeMap<>(c.parameters());
        parameters.put("unix_socket_directories", directory.toString());
        Network n = c.network();
        return with(c, c.directories(), new Network(n.listen(), n.port(), n.connect(), true, true), parameters);
    }

    private static PgConfig with(
            PgConfig c, Directories directories, Network network, SortedMap<String, String> parameters) {
        return new PgConfig(
                c.scope(),
                c.name(),
                network,
                directories,
                c.authentication(),
                c.database(),
                parameters,
                c.pgHba(),
                c.pgIdent(),
                c.recoveryConf(),
                c.bootstrap(),
                c.customConf());
    }

    /** Returns a copy of the configuration in which all users have the given password. */
    static PgConfig withPasswords(PgConfig c, String password) {
        Authentication users = c.authentication();
        return new PgConfig(
                c.scope(),
                c.name(),
                c.network(),
                c.directories(),
                new Authentication(
                        with(users.superuser(), password),
                        with(users.replication(), password),
                        with(users.rewind(), password)),
                c.database(),
                c.parameters(),
                c.pgHba(),
                c.pgIdent(),
                c.recoveryConf(),
                c.bootstrap(),
                c.customConf());
    }

    private static Credentials with(Credentials user, String password) {
        return new Credentials(user.username(), Optional.of(password), user.options());
    }

    /** Returns a copy of the configuration with the given {@code pg_hba} rules. */
    public static PgConfig withRules(PgConfig c, List<String> rules) {
        return new PgConfig(
                c.scope(),
                c.name(),
                c.network(),
                c.directories(),
                c.authentication(),
                c.database(),
                c.parameters(),
                rules,
                c.pgIdent(),
                c.recoveryConf(),
                c.bootstrap(),
                c.customConf());
    }

    /** Returns a copy of the configuration with the given {@code bootstrap} section. */
    static PgConfig withBootstrap(PgConfig c, Bootstrap bootstrap) {
        return new PgConfig(
                c.scope(),
                c.name(),
                c.network(),
                c.directories(),
                c.authentication(),
                c.database(),
                c.parameters(),
                c.pgHba(),
                c.pgIdent(),
                c.recoveryConf(),
                bootstrap,
                c.customConf());
    }

    public Path dataDir() {
        return config.dataDir();
    }

    public PostgresView view() {
        return observe(postgres);
    }

    static PostgresView observe(PgPostgres postgres) {
        return postgres.observe(LONG);
    }

    public Upstream upstream() {
        return new Upstream(config.name(), "127.0.0.1", config.network().port(), "postgres");
    }

    /** Creates a replication slot for the standby, as the leader does for each member. */
    public void createSlotFor(PgFixture standby) throws Exception {
        postgres.syncSlots(new SlotPlan(List.of(standby.config.name().slotName()), List.of(), new TreeMap<>()), LONG);
    }

    public PgFixture primary() throws Exception {
        postgres.initialize(PostgresSettings.NONE, LONG);
        postgres.startPrimary(PostgresSettings.NONE, LONG);
        return this;
    }

    Connection connect() throws SQLException {
        Credentials user = USERS.superuser();
        return DriverManager.getConnection(
                "jdbc:postgresql://127.0.0.1:" + config.network().port()
                        + "/postgres?connectTimeout=60&socketTimeout=60",
                user.username(),
                user.password().orElseThrow());
    }

    public void sql(String text) throws SQLException {
        try (Connection connection = connect();
                Statement statement = connection.createStatement()) {
            statement.execute(text);
        }
    }

    public String query(String text) throws SQLException {
        try (Connection connection = connect();
                Statement statement = connection.createStatement()) {
            return LocalSql.text(statement, text);
        }
    }

    public long postmasterPid() throws IOException {
        return Long.parseLong(
                Files.readAllLines(dataDir().resolve("postmaster.pid")).get(0));
    }

    /** Returns the running server processes of this data directory. */
    public List<ProcFs.Stat> serverProcesses() {
        return new ServerProcesses(dataDir(), "postgres").scan().all();
    }

    public static void signal(String name, long pid) throws Exception {
        int code = new ProcessBuilder("bash", "-c", "kill -" + name + " " + pid)
                .inheritIO()
                .start()
                .waitFor();
        if (code != 0) {
            throw new IllegalStateException("kill -" + name + " " + pid + " failed");
        }
    }

    public interface Condition {
        boolean holds() throws Exception;
    }

    public static void await(String what, Condition condition) throws Exception {
        long end = System.nanoTime() + LONG.toNanos();
        while (!condition.holds()) {
            if (System.nanoTime() - end > 0) {
                throw new WaitTimedOut("condition not met in time: " + what);
            }
            Thread.sleep(20);
        }
    }

    @Override
    public void close() throws PostgresException {
        guard.ensure(LONG);
        guard.quit(LONG);
        guard.close();
        try {
            postgres.stop(StopMode.IMMEDIATE, LONG);
            if (view().dataDir() != DataDir.EMPTY) {
                postgres.removeData();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new PostgresException("interrupted while cleaning up", e);
        } finally {
            postgres.close();
        }
    }
}
