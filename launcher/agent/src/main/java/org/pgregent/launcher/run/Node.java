package org.pgregent.launcher.run;

import com.google.inject.Guice;
import com.google.inject.Injector;
import com.google.inject.ProvisionException;
import com.google.inject.Stage;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.port.PostgresException;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.launcher.config.ConfigException;
import org.pgregent.launcher.config.LauncherConfig;
import org.pgregent.launcher.config.Reload;
import org.pgregent.launcher.config.ServerConfig;
import org.pgregent.launcher.config.StateFolder;
import org.pgregent.launcher.plugin.ProviderCatalog;
import org.pgregent.launcher.rest.HttpFailsafe;
import org.pgregent.launcher.rest.HttpPeers;
import org.pgregent.launcher.rest.Meters;
import org.pgregent.launcher.rest.RestApi;
import org.pgregent.launcher.rest.RestServer;
import org.pgregent.pg.GuardProcess;
import org.pgregent.pg.PgPostgres;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** One agent from start to end. */
public final class Node implements Work {

    private static final Logger LOG = LoggerFactory.getLogger(Node.class);

    private final LauncherConfig config;
    private final List<String> hints;
    private final Reload reload;
    private final Consumer<LauncherConfig> around;
    private final Injector injector;
    private final Waker waker;
    private final AtomicBoolean stopping = new AtomicBoolean();
    private final AtomicReference<Agent> agent = new AtomicReference<>();
    private final AtomicReference<RestServer> rest = new AtomicReference<>();
    private final List<Consumer<StatusBoard.Pass>> watchers = new ArrayList<>();
    private Optional<LauncherConfig> changed = Optional.empty();

    /**
     * @param again where the configuration is read again from
     * @param around hears of each configuration that was read again and holds, for what is not the agent's own
     */
    public Node(LauncherConfig config, ProviderCatalog catalog, Reload.Source again, Consumer<LauncherConfig> around) {
        this.around = around;
        this.config = config;
        this.hints = config.hints(catalog);
        this.reload = new Reload(again, catalog, config, this::reconfigure);
        this.injector = Guice.createInjector(Stage.DEVELOPMENT, new Wiring(config, reload::run));
        this.waker = injector.getInstance(Waker.class);
    }

    /** Before {@link #run}: called after each pass, as {@link StatusBoard#onPass} has it. */
    void onPass(Consumer<StatusBoard.Pass> watcher) {
        watchers.add(watcher);
    }

    @Override
    public int run(Runnable begun) throws ConfigException {
        LOG.info(
                "pgregent {}: member {} of {}, {}", Agent.OWN_VERSION, config.name(), config.basePath(), config.rest());
        hints.forEach(LOG::warn);
        StateFolder.severed(config.own().stateDir(), config.postgres().folders().dataDir())
                .ifPresent(LOG::warn);
        config.alsoStartedByDebian().ifPresent(LOG::warn);
        BooleanSupplier patience = VolumeLock.patience(stopping::get);
        try (NodeLock lock = NodeLock.take(config.own().stateDir(), patience);
                VolumeLock volume = VolumeLock.inAPod(
                        config.postgres().folders().dataDir(), config.own().stateDir(), patience)) {
            LOG.debug("holding {} and {}", lock, volume);
            // To wait for the store is work, too: PostgreSQL may have been left running.
            begun.run();
            return runAlone();
        }
    }

    private int runAlone() throws ConfigException {
        Optional<Dcs> dcs = Optional.empty();
        try (PgPostgres postgres = injector.getInstance(PgPostgres.class);
                GuardProcess guard = injector.getInstance(GuardProcess.class)) {
            LOG.debug("with {} and {}", postgres, guard);
            postgres.beginAfterFormer();
            try {
                dcs = Optional.of(injector.getInstance(Dcs.class));
                injector.getInstance(DuplicateName.class).check(stopping::get, new WaitingForTheDcs());
                if (stopping.get()) {
                    LOG.info("ending before the store was reached");
                    injector.getInstance(LeftRunning.class).endGuardIfStopped();
                    return 0;
                }
                return runAgent(postgres);
            } catch (ConfigException | ProvisionException e) {
                // The configuration has to be corrected before this agent can start again.
                injector.getInstance(LeftRunning.class).look();
                throw e;
            }
        } catch (PostgresException e) {
            throw new ConfigException(e.getMessage());
        } catch (ProvisionException e) {
            throw explained(e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return 1;
        } finally {
            closeRest();
            Optional.ofNullable(agent.get()).ifPresent(Agent::close);
            dcs.ifPresent(Dcs::close);
        }
    }

    private final class WaitingForTheDcs implements DuplicateName.Outage {

        /** A primary in failsafe mode stops unless all members answer, so the REST API must not wait for the DCS then. */
        @Override
        public void mayLast() throws ConfigException {
            if (!Wiring.lastKnown(injector.getInstance(LocalNode.class)).failsafeMode()) {
                return;
            }
            agent.set(injector.getInstance(Agent.class));
            agent.get()
                    .prepareForFailsafeRequests(
                            injector.getInstance(SavedFailsafeKey.class).read());
            try {
                if (rest.get() == null) {
                    rest.set(RestServer.startForFailsafe(config.rest(), injector.getInstance(RestApi.class)));
                }
            } catch (IOException e) {
                throw new ConfigException(e.getMessage());
            }
        }

        @Override
        public void continues() throws InterruptedException {
            injector.getInstance(LeftRunning.class).look();
        }

        @Override
        public void ended() {
            Optional.ofNullable(rest.get()).ifPresent(RestServer::stopListening);
        }
    }

    private int runAgent(PgPostgres postgres) throws ConfigException {
        Agent created = injector.getInstance(Agent.class);
        agent.set(created);
        watchers.forEach(created.statusBoard()::onPass);
        created.statusBoard().onPass(injector.getInstance(SavedFailsafeKey.class)::keep);
        created.statusBoard().onPass(injector.getInstance(ServerConfig.class)::onPass);
        try (ServiceRegistration services = injector.getInstance(ServiceRegistration.class)) {
            LOG.debug("with {}", services);
            refuseToStartLockedOut(postgres);
            RestServer early = rest.get();
            if (early == null) {
                rest.set(RestServer.start(config.rest(), injector.getInstance(RestApi.class)));
            } else {
                early.serveAll();
            }
            catchUp();
            if (stopping.get()) {
                created.requestShutdown();
            }
            Meters.Meter passes = injector.getInstance(Meters.class).passes();
            int code = new AgentThread(
                            () -> pass(created, passes),
                            created::ended,
                            waker,
                            injector.getInstance(FaultHandler.class))
                    .run();

            if (code == 0) {
                injector.getInstance(OwnServer.class)
                        .letGo(created.statusBoard().last());
            }
            return code;
        } catch (IOException | PostgresException e) {
            throw new ConfigException(e.getMessage());
        }
    }

    private static Duration pass(Agent agent, Meters.Meter meter) {
        long started = System.nanoTime();
        try {
            return agent.step();
        } finally {
            meter.done(started);
        }
    }

    /**
     * A node that has never been a member does not adopt a server that rejects its credentials. A member must start in any case,
     * because its primary would end with the lease.
     */
    private static void refuseToStartLockedOut(PgPostgres postgres) throws ConfigException, PostgresException {
        Optional<String> refusal =
                postgres.notedCluster().isPresent() ? Optional.empty() : postgres.refusal(Duration.ofSeconds(5));
        if (refusal.isPresent()) {
            throw new ConfigException(refusal.get() + ". PostgreSQL was left running");
        }
    }

    /** The configuration may have been read again before the agent was there. */
    private synchronized void catchUp() {
        changed.ifPresent(this::reconfigure);
    }

    /** Hands on what may change while running. What does not exist yet is told once it does. */
    private synchronized void reconfigure(LauncherConfig next) {
        changed = Optional.of(next);
        around.accept(next);
        injector.getInstance(GuardProcess.class).use(next.watchdog());
        boolean reached = Optional.ofNullable(rest.get())
                .map(server -> server.reconfigure(next.rest()))
                .orElse(false);
        injector.getInstance(HttpPeers.class).reconfigure(next.rest().outgoing());
        injector.getInstance(HttpFailsafe.class).reconfigure(next.rest().outgoingLogin());
        Optional.ofNullable(agent.get()).ifPresent(running -> {
            ServerConfig server = injector.getInstance(ServerConfig.class);
            // It tells the agent of changes on its own, on another thread; the agent hears one at a time.
            synchronized (server) {
                if (reached) {
                    running.reachedAt(next.rest().apiUrl());
                    injector.getInstance(ServiceRegistration.class)
                            .reachedAt(next.rest().apiUrl());
                }
                server.own(next);
                running.reconfigure(next.tags(), next.postgresql());
            }
        });
    }

    /** The loop does the work and ends by itself. */
    @Override
    public void stop() {
        stopping.set(true);
        closeRest();
        Optional.ofNullable(agent.get()).ifPresent(Agent::requestShutdown);
        waker.run();
    }

    @Override
    public boolean keptTheLeaderKey() {
        return Optional.ofNullable(agent.get())
                .flatMap(ended -> ended.statusBoard().last())
                .flatMap(pass -> pass.cluster().leader())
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

    /** What a part refused at its making; anything else is a bug and stays one. */
    private static ConfigException explained(ProvisionException e) {
        Throwable cause = e.getCause();
        if (cause instanceof DcsException || cause instanceof PostgresException || cause instanceof IOException) {
            return new ConfigException(
                    cause instanceof IOException ? "the state folder cannot be made: " + cause : cause.getMessage());
        }
        throw e;
    }
}
