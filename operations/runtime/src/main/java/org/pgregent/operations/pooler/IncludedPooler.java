package org.pgregent.operations.pooler;

import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.PoolerPlan;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.Deadline;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.ServerParts;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PoolerConfig;
import org.pgregent.pg.config.PoolerSettings;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.Programs;
import org.pgregent.pg.sql.Connections;
import org.pgregent.pg.sql.LocalSql;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Configures and starts the PgBouncer that {@code pooler.enabled} asks for, on a thread of its own. While it runs,
 * {@link PgClients} pauses it and directs it to the primary like any other. See docs/adr/0023-the-included-pooler.md.
 */
public final class IncludedPooler implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(IncludedPooler.class);

    private static final Duration TIMEOUT = Duration.ofSeconds(2);
    private static final Duration LOCAL_QUERY_INTERVAL = Duration.ofSeconds(30);
    private static final int SOCKET_DIRECTORY_MAX = 91;
    private static final int FAILURES_BEFORE_WARNING = 5;
    private static final String TOO_MANY_CONNECTIONS = "53300";
    private static final String NOT_ADMITTED = "28000";

    /**
     * @param problem why it does not serve clients
     * @param refusedLines the lines of the primary's pg_hba.conf that it cannot enforce
     * @param state empty unless its console has answered the last check
     */
    public record Status(int port, Optional<String> problem, List<Integer> refusedLines, Optional<PoolerState> state) {}

    /** @param limit how long a failover may take */
    private record Wanted(PoolerSettings settings, Duration limit, PostgresView postgres) {}

    private final Supplier<PgConfig> config;
    private final Programs programs;
    private final LocalSql sql;
    private final Connections connections;
    private final PgClients clients;
    private final PoolerAccount account;
    private final PoolerFiles files;
    private final PoolerProcess process;
    private final ScheduledExecutorService thread = Executors.newSingleThreadScheduledExecutor(work -> {
        Thread created = new Thread(work, "included-pooler");
        created.setDaemon(true);
        return created;
    });

    private volatile Optional<Wanted> wanted = Optional.empty();
    private volatile Optional<Path> program = Optional.empty();
    private volatile Optional<String> problem = Optional.of("it is starting");
    private volatile Optional<PoolerAccount.Server> server = Optional.empty();
    private volatile Optional<PoolerState> state = Optional.empty();
    private boolean scheduled;
    private Optional<PoolerFiles.Tls> tls = Optional.empty();
    private Deadline nextLocalQuery = Deadline.in(Duration.ZERO);
    private Optional<Upstream> lastLeader = Optional.empty();
    private int failures;

    /** The postmaster that this agent has last seen as the local primary. */
    private Optional<String> lastPrimary = Optional.empty();

    private boolean needsInstall;

    /** An earlier agent may have written a file and died before the reload. */
    private boolean needsReload = true;

    public IncludedPooler(ServerParts server, PgClients clients) {
        this(server.files()::config, server.programs(), server.sql(), server.connections(), clients);
    }

    private IncludedPooler(
            Supplier<PgConfig> config, Programs programs, LocalSql sql, Connections connections, PgClients clients) {
        this.config = config;
        this.programs = programs;
        this.sql = sql;
        this.connections = connections;
        this.clients = clients;
        this.account = new PoolerAccount(sql, connections);
        this.files =
                new PoolerFiles(StateEntry.POOLER.in(config.get().directories().stateDir()));
        this.process = new PoolerProcess(files.directory());
        process.adopt();
    }

    /** Sets the program for the next start. */
    public void use(Optional<Path> pgbouncer) {
        program = pgbouncer;
    }

    /** Passes on what an HA cycle has seen. Only the HA loop may call this; it does not block. */
    public void update(DynamicConfig dynamic, Settings settings, PostgresView postgres) {
        PoolerSettings pooler = PoolerSettings.of(dynamic);
        wanted = Optional.of(
                new Wanted(pooler, settings.ttl().plus(settings.retryTimeout().multipliedBy(2)), postgres));
        if (!scheduled && (pooler.enabled() || process.isRunning())) {
            scheduled = true;
            var unused = thread.scheduleWithFixedDelay(this::check, 0, 1, TimeUnit.SECONDS);
        }
    }

    /** Returns empty if the cluster has no included pooler. */
    public Optional<Status> status() {
        return wanted.map(Wanted::settings)
                .filter(PoolerSettings::enabled)
                .map(settings -> new Status(
                        settings.port(),
                        problem,
                        server.flatMap(PoolerAccount.Server::rules)
                                .map(PoolerRules::refused)
                                .orElse(List.of()),
                        state));
    }

    public Path logFile() {
        return process.log().file();
    }

    /** Returns why this node could not run the pooler with these settings. Any thread may call this; it blocks. */
    public Optional<String> obstacle(PoolerSettings settings) throws InterruptedException {
        boolean hasThePort =
                status().filter(now -> now.port() == settings.port()).isPresent();
        Optional<String> unfit = unfitSettings();
        return unfit.isPresent()
                ? unfit
                : obstacle(
                        program, hasThePort ? List.of() : config.get().network().listen(), settings);
    }

    private Optional<String> unfitSettings() {
        Map<String, String> options = connections.users().replication().options();
        if (files.directory().toString().length() > SOCKET_DIRECTORY_MAX) {
            return Optional.of(
                    files.directory() + " is too long a path for a Unix socket; use a shorter regent.state_dir");
        }
        return Optional.of("PgBouncer would give its password to any program at the primary's address;"
                        + " under postgresql.authentication.replication,"
                        + " set sslmode: verify-ca and sslrootcert, or accept the risk with require_auth: ''")
                .filter(any -> !options.getOrDefault("sslmode", "").startsWith("verify-")
                        && !"".equals(options.get("require_auth")));
    }

    /** Returns why this machine could not run a pooler at these addresses. */
    public static Optional<String> obstacle(Optional<Path> program, List<String> addresses, PoolerSettings settings)
            throws InterruptedException {
        try {
            PoolerProcess.program(program, settings.minimumVersion());
            requireFree(addresses, settings.port());
            return Optional.empty();
        } catch (PostgresException e) {
            return Optional.of(String.valueOf(e.getMessage()));
        }
    }

    /**
     * PgBouncer itself only warns if one of several addresses is in use, and its clients would then reach another
     * program.
     */
    private static void requireFree(List<String> addresses, int port) throws PostgresException {
        for (String address : addresses) {
            try (ServerSocket socket = new ServerSocket()) {
                socket.bind(address.equals("*") ? new InetSocketAddress(port) : new InetSocketAddress(address, port));
            } catch (IOException e) {
                throw new PostgresException(
                        ("PgBouncer cannot listen on %s:%s (%s); if its package's own"
                                        + " service has that port, run 'systemctl disable --now pgbouncer'")
                                .formatted(address, port, e.getMessage()),
                        e);
            }
        }
    }

    private void check() {
        Wanted now = wanted.orElseThrow();
        try {
            if (now.settings().enabled()) {
                keepServing(now);
            } else {
                stop();
                account.close();
                problem = Optional.of("it is starting");
            }
            failures = 0;
        } catch (PostgresException e) {
            fail(String.valueOf(e.getMessage()));
        } catch (IOException e) {
            fail("cannot write to " + files.directory() + ": " + DataDirectory.reason(e));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } catch (RuntimeException e) {
            LOG.error("The check of the pooler failed; retrying", e);
        }
    }

    private void fail(String why) {
        problem = Optional.of(why);
        state = Optional.empty();
        if (++failures == FAILURES_BEFORE_WARNING) {
            LOG.warn("The pooler does not work: {}", why);
        }
    }

    private void stop() throws InterruptedException {
        clients.include(Optional.empty());
        process.stop();
        state = Optional.empty();
        server = Optional.empty();
    }

    private void keepServing(Wanted now) throws PostgresException, IOException, InterruptedException {
        PoolerConfig.Server console = PoolerConfig.Server.parse(
                "user=pgbouncer dbname=pgbouncer port=" + now.settings().port(),
                Map.of("host", files.directory().toString()));
        Optional<PoolerConfig> entry =
                Optional.of(new PoolerConfig(console, Optional.empty(), Optional.of(files.databases())));
        clients.include(entry.filter(any -> process.isRunning()));
        prepareNewPrimary(now.postgres());
        Optional<PoolerPlan> plan = clients.plan();
        if (plan.flatMap(PoolerPlan::drain).isPresent() && server.isPresent()) {
            // The clients wait on purpose, and the drain has its own time limit.
            process.confirm(now.limit(), server.get());
            return;
        }
        // This must not wait for the primary, because an earlier version of the agent may have left unsafe settings.
        if (process.isRunning()
                && !files.isStartupCurrent(
                        config.get().network().listen(), now.settings().port())) {
            LOG.info("Restarting PgBouncer, because settings have changed that it reads only when it starts");
            stop();
        }
        if (unfitSettings().isPresent()) {
            throw new PostgresException(unfitSettings().get());
        }
        AtomicFiles.createPrivateDirectory(files.directory());
        process.log().truncateIfLarge();
        queryLocalServer(now.postgres());
        // In a paused cluster, a primary keeps running without the leader key.
        lastLeader = plan.flatMap(PoolerPlan::leader).or(() -> lastLeader);
        if (lastLeader.isEmpty() || tls.isEmpty() && !files.has("tls.ini")) {
            problem = Optional.of("it waits for a leader, or for the first start of this node's PostgreSQL");
            return;
        }
        Upstream leader = lastLeader.get();
        PoolerAccount.Server primary = query(leader);
        if (primary.role().equals("standby") && !plan.orElseThrow().standbyCluster()) {
            throw new PostgresException(leader.name() + " is not a primary");
        }
        write(now.settings(), primary);
        if (!process.isRunning()) {
            start(now, leader, primary);
            return;
        }
        // This also shows that PgBouncer does not hang. Otherwise the script stops it, and it is started again.
        try (Connection connection = connections.to(console, true, Deadline.in(TIMEOUT));
                Statement statement = connection.createStatement()) {
            if (needsReload) {
                statement.execute("RELOAD");
            }
            state = Optional.of(PoolerState.read(statement, now.settings()));
            if (!primary.revokedSessions().isEmpty()
                    && !server.map(PoolerAccount.Server::revokedSessions)
                            .equals(Optional.of(primary.revokedSessions()))) {
                statement.execute("RECONNECT");
            }
        } catch (SQLException e) {
            throw Connections.failure("PgBouncer does not answer or rejects its configuration", e);
        }
        if (DatabasesFile.isOutdated(files.databases(), leader)) {
            throw new PostgresException("it does not lead to " + leader.name() + " yet");
        }
        needsReload = false;
        server = Optional.of(primary);
        process.confirm(now.limit(), primary);
        problem = Optional.empty();
    }

    private void start(Wanted now, Upstream leader, PoolerAccount.Server primary)
            throws PostgresException, IOException, InterruptedException {
        Path pgbouncer = PoolerProcess.program(program, now.settings().minimumVersion());
        requireFree(config.get().network().listen(), now.settings().port());
        files.writeStartup(config.get().network().listen(), now.settings().port());
        files.writeDatabases(leader, config.get().database());
        process.confirm(now.limit(), primary);
        process.start(pgbouncer, programs.find("psql"), now.settings().port());
        LOG.info("Started PgBouncer on port {}", now.settings().port());
    }

    private PoolerAccount.Server query(Upstream leader) throws PostgresException {
        try {
            return account.query(leader);
        } catch (SQLException e) {
            // A primary without a free connection still serves those that the pooler has.
            return server.filter(any -> TOO_MANY_CONNECTIONS.equals(e.getSQLState()))
                    .orElseThrow(() -> new PostgresException(
                            "it cannot query " + leader.name() + ": " + Connections.oneLine(e)
                                    + (NOT_ADMITTED.equals(e.getSQLState())
                                            ? "; postgresql.pg_hba must admit the clients and " + PoolerAccount.ROLE
                                                    + " from the nodes' addresses too"
                                            : ""),
                            e));
        }
    }

    /**
     * The data of a new primary may have the functions of an earlier agent or, after a restore, none. This does not
     * wait for the end of a drain, because the clients that it holds would then be refused.
     */
    private void prepareNewPrimary(PostgresView postgres) throws InterruptedException {
        boolean isNew = postgres.isPrimary() && !postgres.postmasterId().equals(lastPrimary);
        if (isNew && unfitSettings().isEmpty()) {
            lastPrimary = postgres.postmasterId();
            needsInstall = true;
            nextLocalQuery = Deadline.in(Duration.ZERO);
            queryLocalServer(postgres);
        }
    }

    /** A failure is only logged, because the pooler must also work while this node's own server does not. */
    private void queryLocalServer(PostgresView postgres) throws InterruptedException {
        if (postgres.probe() != PostgresView.Probe.ANSWERED
                || tls.isPresent() && failures % FAILURES_BEFORE_WARNING != 2 && !nextLocalQuery.hasPassed()) {
            return;
        }
        nextLocalQuery = Deadline.in(LOCAL_QUERY_INTERVAL);
        Path dataDir = config.get().dataDir();
        try {
            tls = sql.query("reading the settings for TLS", Deadline.in(TIMEOUT), statement -> {
                try (ResultSet row = statement.executeQuery(PoolerFiles.TLS_QUERY)) {
                    row.next();
                    return Optional.of(new PoolerFiles.Tls(
                            row.getBoolean(1),
                            dataDir.resolve(row.getString(2)),
                            dataDir.resolve(row.getString(3)),
                            row.getString(4),
                            row.getString(5)));
                }
            });
            if (postgres.isPrimary() && (needsInstall || problem.isPresent())) {
                account.install();
                needsInstall = false;
            }
        } catch (PostgresException e) {
            LOG.warn("Cannot prepare the pooler: {}", e.getMessage());
        }
    }

    private void write(PoolerSettings settings, PoolerAccount.Server primary)
            throws IOException, PostgresException, InterruptedException {
        try {
            needsReload |= files.writeRules(primary);
        } catch (PostgresException e) {
            stop();
            throw e;
        }
        if (tls.isPresent()) {
            needsReload |= files.writeTls(tls.get());
        }
        needsReload |= files.writePassword(account.password());
        needsReload |=
                files.writeMain(settings, connections.users().replication().options());
    }

    /** Leaves PgBouncer running. */
    @Override
    public void close() {
        thread.execute(account::close);
        thread.shutdown();
    }
}
