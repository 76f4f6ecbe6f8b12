package org.pgregent.launcher.run;

import com.google.inject.Guice;
import com.google.inject.Injector;
import com.google.inject.ProvisionException;
import com.google.inject.Stage;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.pgregent.config.ConfigReloader;
import org.pgregent.config.LauncherConfig;
import org.pgregent.config.ServerConfig;
import org.pgregent.config.StateDirectory;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.port.PostgresException;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.host.AsUser;
import org.pgregent.operations.backup.BackupRecords;
import org.pgregent.operations.backup.Backups;
import org.pgregent.operations.backup.Observation;
import org.pgregent.operations.dispatch.Dispatcher;
import org.pgregent.operations.dispatch.OperationRegistry;
import org.pgregent.operations.events.EventService;
import org.pgregent.operations.events.Webhook;
import org.pgregent.operations.generation.PgGenerations;
import org.pgregent.operations.maintenance.AgentRestarts;
import org.pgregent.operations.pooler.IncludedPooler;
import org.pgregent.operations.pooler.PgClients;
import org.pgregent.pg.GuardProcess;
import org.pgregent.pg.PgPostgres;
import org.pgregent.rest.MembersSocket;
import org.pgregent.rest.RestApi;
import org.pgregent.rest.RestServer;
import org.pgregent.rest.client.HttpFailsafe;
import org.pgregent.rest.client.HttpPeers;
import org.pgregent.rest.client.MemberTransport;
import org.pgregent.rest.metrics.Meters;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The life cycle of an agent that manages PostgreSQL: startup, HA loop, reload and shutdown. */
public final class Node implements NodeLifecycle {

    private static final Logger LOG = LoggerFactory.getLogger(Node.class);

    private final LauncherConfig config;
    private final List<String> hints;
    private final ConfigReloader reload;
    private final Consumer<LauncherConfig> reloadListener;
    private final Injector injector;
    private final Waker waker;
    private final AtomicBoolean stopping = new AtomicBoolean();
    private final AtomicReference<Agent> agent = new AtomicReference<>();
    private final AtomicReference<RestServer> rest = new AtomicReference<>();
    private final List<Consumer<StatusBoard.Cycle>> watchers = new ArrayList<>();
    private volatile Optional<DcsCredentials> credentials = Optional.empty();
    private Optional<LauncherConfig> changed = Optional.empty();
    private Optional<Runnable> onListening = Optional.empty();
    private Optional<MembersSocket> socket = Optional.empty();
    private Optional<EventService> events = Optional.empty();
    private Supervision supervision;
    private Runnable afterFault = () -> {};
    private final AtomicReference<Error> otherThreadsError = new AtomicReference<>();

    /** {@code reloadListener} passes each reloaded configuration to components outside the agent, such as logging. */
    public Node(
            LauncherConfig config,
            ProviderCatalog catalog,
            ConfigReloader.Source source,
            Consumer<LauncherConfig> reloadListener) {
        this.reloadListener = reloadListener;
        this.config = config;
        this.hints = config.hints(catalog);
        this.supervision = new Supervision(Optional.empty(), source, catalog);
        this.reload = new ConfigReloader(source, catalog, config, this::reconfigure);
        this.injector = Guice.createInjector(Stage.DEVELOPMENT, new Wiring(config, reload::run));
        this.waker = injector.getInstance(Waker.class);
    }

    /** Registers a callback for each HA cycle; see {@link StatusBoard#onCycle}. Must be called before {@link #run}. */
    void onCycle(Consumer<StatusBoard.Cycle> watcher) {
        watchers.add(watcher);
    }

    /**
     * Makes {@link #run} bind the REST port before it waits for the DCS, fail if a port of an embedded DCS server is in
     * use, and then call {@code callback}. Must be called before {@link #run}.
     */
    void listenEarly(Runnable callback) {
        onListening = Optional.of(callback);
    }

    /**
     * Registers a callback that runs when an internal error has ended the HA loop, before the components are closed.
     * Must be called before {@link #run}.
     */
    public Node afterFault(Runnable callback) {
        afterFault = callback;
        return this;
    }

    /** Declares that this agent has a process of its own, with this environment. Must be called before {@link #run}. */
    public Node inOwnProcess(Map<String, String> environment) {
        supervision = supervision.declaredIn(environment);
        return this;
    }

    /** Returns the reason that the HA loop gave for its exit, or empty if it has not decided to exit. */
    Optional<String> exitMessage() {
        return Optional.ofNullable(agent.get()).flatMap(Agent::exitMessage);
    }

    @Override
    public int run(Runnable onStarted) throws ConfigException {
        refuseRoot();
        LOG.info(
                "pgregent {}: member {} of {}, {}", Agent.OWN_VERSION, config.name(), config.basePath(), config.rest());
        hints.forEach(LOG::warn);
        StateDirectory.separateVolumeWarning(
                        config.regent().stateDir(),
                        config.postgres().directories().dataDir())
                .ifPresent(LOG::warn);
        config.debianAutostartWarning().ifPresent(LOG::warn);
        BooleanSupplier retryLock = VolumeLock.retryPolicy(stopping::get);
        try (NodeLock lock = NodeLock.acquire(config.regent().stateDir(), retryLock);
                VolumeLock volume = VolumeLock.acquireIfInPod(
                        config.postgres().directories().dataDir(),
                        config.regent().stateDir(),
                        retryLock)) {
            LOG.debug("Acquired the locks {} and {}", lock, volume);
            // Report startup as complete now: the agent already supervises PostgreSQL while it waits for the DCS.
            onStarted.run();
            return runWithLocks();
        }
    }

    /** Refuses to run as root, because the agent executes commands that are configured in the DCS. */
    static void refuseRoot() throws ConfigException {
        if (AsUser.isRunningAsRoot()) {
            throw new ConfigException(
                    "PostgreSQL cannot run as root: start this application as the user who owns the data directory");
        }
    }

    private int runWithLocks() throws ConfigException {
        Optional<Dcs> dcs = Optional.empty();
        try (PgPostgres postgres = injector.getInstance(PgPostgres.class);
                GuardProcess guard = injector.getInstance(GuardProcess.class)) {
            LOG.debug("Created the PostgreSQL adapter {} and the guard client {}", postgres, guard);
            try {
                postgres.requireNoHiddenPostmaster();
            } catch (PostgresException e) {
                throw new ConfigException(e.getMessage());
            }
            postgres.cleanUpAfterPreviousAgent();
            try {
                if (onListening.isPresent()) {
                    DcsPorts.requireFree(config);
                }
                dcs = Optional.of(injector.getInstance(Dcs.class));
                credentials =
                        Optional.of(new DcsCredentials(dcs.get(), config.dcs().settings()));
                applyPendingReload();
                if (config.dcs().settings().containsKey("embedded")) {
                    agent.set(injector.getInstance(Agent.class));
                    socket = Optional.of(new MembersSocket(config.regent().stateDir(), restApi()));
                }
                if (onListening.isPresent()) {
                    startRestEarly();
                    onListening.get().run();
                }
                // Stop waiting for the DCS if 'regent recover' has removed this node. It may never reach a DCS again,
                // but its HA loop must run to keep PostgreSQL stopped.
                injector.getInstance(DuplicateNameCheck.class)
                        .check(() -> stopping.get() || isRemoved(), new WaitingForTheDcs());
                if (stopping.get()) {
                    LOG.info("Shutting down before the DCS was reached");
                    injector.getInstance(UnmanagedServerCheck.class).stopGuardIfServerStopped();
                    return 0;
                }
                return runAgent(postgres);
            } catch (ConfigException | ProvisionException e) {
                // The agent is about to exit. Stop a running primary, unless the guard process will kill it when the
                // lease expires.
                injector.getInstance(UnmanagedServerCheck.class).stopIfUnguarded();
                throw e;
            }
        } catch (PostgresException e) {
            throw new ConfigException(e.getMessage());
        } catch (ProvisionException e) {
            throw toConfigException(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return 1;
        } finally {
            closeRest();
            socket.ifPresent(MembersSocket::close);
            events.ifPresent(EventService::close);
            Optional.ofNullable(agent.get()).ifPresent(Agent::close);
            dcs.ifPresent(Dcs::close);
        }
    }

    /** The events are served as early as the REST API, because they matter most while the DCS is down. */
    private RestApi restApi() {
        RestApi api = injector.getInstance(RestApi.class);
        if (events.isEmpty()) {
            events = Optional.of(injector.getInstance(EventService.class));
            events.get().start();
        }
        return api;
    }

    private boolean isRemoved() {
        return Optional.ofNullable(agent.get())
                .flatMap(created -> created.recoveries().view().removedBy())
                .isPresent();
    }

    /** Starts a REST API that answers only failsafe requests and {@code regentctl health} until the DCS is reached. */
    private void startRestEarly() throws ConfigException {
        agent.set(injector.getInstance(Agent.class));
        try {
            if (rest.get() == null) {
                rest.set(RestServer.startForFailsafe(config.rest(), restApi()));
            }
        } catch (IOException e) {
            throw new ConfigException(e.getMessage());
        }
    }

    private final class WaitingForTheDcs implements DuplicateNameCheck.Outage {

        /** In failsafe mode, starts the REST API early: the primary demotes itself if a member does not answer it. */
        @Override
        public void beforeRequest() throws ConfigException {
            Optional.ofNullable(agent.get()).ifPresent(Agent::checkForRecovery);
            if (!Wiring.lastKnown(injector.getInstance(LocalNode.class)).failsafeMode()) {
                return;
            }
            agent.set(injector.getInstance(Agent.class));
            agent.get()
                    .prepareForFailsafeRequests(
                            injector.getInstance(SavedFailsafeKey.class).read());
            startRestEarly();
        }

        @Override
        public void afterFailure() throws ConfigException, InterruptedException {
            injector.getInstance(UnmanagedServerCheck.class).stopIfUnguarded();
            try {
                if (rest.get() == null) {
                    DcsPorts.tryBind(config.rest().listen());
                    startRestEarly();
                }
            } catch (IOException e) {
                // At boot, the address may appear only together with the network that leads to the DCS.
                LOG.debug("The REST API cannot listen yet; still waiting for the DCS", e);
            }
        }

        @Override
        public void afterSuccess() {
            Optional.ofNullable(rest.get()).ifPresent(RestServer::stopListening);
        }
    }

    private int runAgent(PgPostgres postgres) throws ConfigException {
        Agent created = injector.getInstance(Agent.class);
        agent.set(created);
        watchers.forEach(created.statusBoard()::onCycle);
        created.statusBoard().onCycle(injector.getInstance(SavedFailsafeKey.class)::save);
        created.statusBoard().onCycle(injector.getInstance(ServerConfig.class)::onCycle);
        PgGenerations generations = injector.getInstance(PgGenerations.class);
        OperationRegistry operations = injector.getInstance(OperationRegistry.class);
        try (ServiceRegistration services = injector.getInstance(ServiceRegistration.class);
                PgClients clients = injector.getInstance(PgClients.class);
                IncludedPooler pooler = injector.getInstance(IncludedPooler.class);
                Backups backups = injector.getInstance(Backups.class);
                generations;
                operations) {
            created.statusBoard().onCycle(cycle -> {
                Observation seen = new Observation(
                        config.name(),
                        cycle.cluster(),
                        cycle.node().postgres(),
                        cycle.settings().postgres());
                created.announce(BackupRecords.FIELD, backups.update(seen));
                generations.update(seen);
            });
            created.statusBoard()
                    .onCycle(cycle -> pooler.update(
                            created.dynamicConfig(),
                            cycle.settings(),
                            cycle.node().postgres()));
            LOG.debug("Created the service registration {} and the pooler client {}", services, clients);
            created.statusBoard().onCycle(cycle -> credentials.orElseThrow().onCycle(cycle, services::registerAgain));
            requireValidCredentials(postgres);
            AgentRestarts restarts = new AgentRestarts(injector.getInstance(Dispatcher.class), supervision::obstacle);
            restarts.serve();
            supervision.exitCode().ifPresent(code -> created.allowRestart(restarts.process()));
            RestServer early = rest.get();
            if (early == null) {
                rest.set(RestServer.start(config.rest(), restApi()));
            } else {
                // The port is still open if the wait for the DCS ended because 'regent recover' removed this node.
                early.stopListening();
                early.serveAll();
            }
            applyPendingReload();
            if (stopping.get()) {
                created.requestShutdown();
            }
            Meters.Meter cycleMeter = injector.getInstance(Meters.class).cycles();
            FaultHandler faults = injector.getInstance(FaultHandler.class);
            int code = new AgentThread(() -> runCycle(created, cycleMeter), created::exitCode, waker, failure -> {
                        try {
                            faults.accept(failure);
                        } finally {
                            afterFault.run();
                        }
                    })
                    .run();

            if (code == 0) {
                injector.getInstance(ManagedPostmaster.class)
                        .forgetIfPaused(created.statusBoard().last());
            }
            return code == 0 && created.isToldToRestart()
                    ? supervision.exitCode().orElseThrow()
                    : code;
        } catch (IOException | PostgresException e) {
            throw new ConfigException(e.getMessage());
        }
    }

    /** Ends the HA loop, as if the error that has killed another thread of the agent had occurred there. */
    void failWith(Error error) {
        otherThreadsError.set(error);
    }

    private Duration runCycle(Agent agent, Meters.Meter meter) {
        Error error = otherThreadsError.get();
        if (error != null) {
            throw error;
        }
        long started = System.nanoTime();
        try {
            return agent.step();
        } finally {
            meter.done(started);
        }
    }

    /**
     * Refuses to start if a running PostgreSQL rejects the configured credentials and this node has never been a
     * member. An existing member starts anyway, because without an agent its primary would be killed when the lease
     * expires.
     */
    private static void requireValidCredentials(PgPostgres postgres) throws ConfigException, PostgresException {
        Optional<String> refusal = postgres.recordedCluster().isPresent()
                ? Optional.empty()
                : postgres.authenticationError(Duration.ofSeconds(5));
        if (refusal.isPresent()) {
            throw new ConfigException(refusal.get() + ". PostgreSQL was left running");
        }
    }

    private synchronized void applyPendingReload() {
        changed.ifPresent(this::reconfigure);
    }

    /** Applies a reloaded configuration, and saves it for components that are not running yet. */
    private synchronized void reconfigure(LauncherConfig next) {
        changed = Optional.of(next);
        reloadListener.accept(next);
        credentials.ifPresent(used -> used.reload(next.dcs().settings()));
        injector.getInstance(GuardProcess.class).use(next.watchdog());
        boolean restReconfigured = Optional.ofNullable(rest.get())
                .map(server -> server.reconfigure(next.rest()))
                .orElse(false);
        injector.getInstance(HttpPeers.class).reconfigure(next.rest().outgoing());
        injector.getInstance(Webhook.class).use(next.regent().webhook());
        injector.getInstance(MemberTransport.class).reconfigure(next.rest());
        injector.getInstance(HttpFailsafe.class).reconfigure(next.rest().outgoingCredentials());
        Optional.ofNullable(agent.get()).ifPresent(running -> {
            injector.getInstance(PgClients.class).configure(next.regent().drain());
            injector.getInstance(IncludedPooler.class).use(next.regent().pgbouncer());
            ServerConfig server = injector.getInstance(ServerConfig.class);
            // Lock ServerConfig, because the HA cycle uses it concurrently to change the agent's settings.
            synchronized (server) {
                if (restReconfigured) {
                    running.setApiUrl(next.rest().apiUrl());
                    injector.getInstance(ServiceRegistration.class)
                            .setApiUrl(next.rest().apiUrl());
                }
                server.local(next);
                running.reconfigure(next.tags(), next.postgresql());
            }
        });
    }

    /** Only requests the shutdown; the HA loop performs it and then exits. */
    @Override
    public void stop() {
        stopping.set(true);
        Optional.ofNullable(agent.get()).ifPresent(Agent::requestShutdown);
        waker.run();
        // This comes last: if it failed or hung before the request, the agent would keep the leader key without an API.
        closeRest();
    }

    @Override
    public boolean keptTheLeaderKey() {
        return Optional.ofNullable(agent.get())
                .flatMap(exited -> exited.statusBoard().last())
                .flatMap(cycle -> cycle.cluster().leader())
                .filter(leader -> leader.name().equals(config.name()))
                .isPresent();
    }

    @Override
    public void reload() {
        reload.run();
    }

    private void closeRest() {
        Optional.ofNullable(rest.getAndSet(null)).ifPresent(RestServer::close);
    }

    /**
     * Converts an expected failure to construct a component into a ConfigException. Any other cause is a bug and is
     * rethrown.
     */
    private static ConfigException toConfigException(ProvisionException e) {
        Throwable cause = e.getCause();
        if (cause instanceof DcsException || cause instanceof PostgresException || cause instanceof IOException) {
            return new ConfigException(
                    cause instanceof IOException
                            ? "the state directory cannot be created: " + cause
                            : cause.getMessage());
        }
        throw e;
    }
}
