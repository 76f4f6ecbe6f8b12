package org.pgregent.launcher.run;

import com.google.inject.AbstractModule;
import com.google.inject.Provides;
import com.google.inject.Singleton;
import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Supplier;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.Ports;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Deadman;
import org.pgregent.core.port.Peers;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.PostgresException;
import org.pgregent.core.port.Tasks;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.launcher.config.ClusterConfigHints;
import org.pgregent.launcher.config.ClustersKeys;
import org.pgregent.launcher.config.LauncherConfig;
import org.pgregent.launcher.config.ServerConfig;
import org.pgregent.launcher.rest.AgentDesk;
import org.pgregent.launcher.rest.ConfigApi;
import org.pgregent.launcher.rest.HandoverApi;
import org.pgregent.launcher.rest.HttpFailsafe;
import org.pgregent.launcher.rest.HttpPeers;
import org.pgregent.launcher.rest.Meters;
import org.pgregent.launcher.rest.OperationsApi;
import org.pgregent.launcher.rest.RestApi;
import org.pgregent.launcher.rest.StoreDesk;
import org.pgregent.pg.GuardProcess;
import org.pgregent.pg.PgPostgres;
import org.pgregent.pg.process.BootClock;

/** Puts the parts of one agent together; each exists once. */
final class Wiring extends AbstractModule {

    private final LauncherConfig own;
    private final LauncherConfig config;
    private final DynamicConfig known;
    private final DynamicConfigFile cached;
    private final Optional<Map<String, Object>> lastSeen;
    private final Runnable reload;

    /** @param reload reads the configuration again */
    Wiring(LauncherConfig own, Runnable reload) {
        this.cached = new DynamicConfigFile(own.postgres().folders().dataDir());
        this.lastSeen = cached.load();
        this.known = new DynamicConfig(lastSeen.or(own::bootstrap).orElse(Map.of()));
        this.own = own;
        this.config = ClustersKeys.under(own, ClustersKeys.all(known.section("postgresql")));
        this.reload = reload;
    }

    @Override
    protected void configure() {
        bind(LauncherConfig.class).toInstance(config);
        bind(Clock.class).to(BootClock.class).in(Singleton.class);
        bind(Waker.class).in(Singleton.class);
        bind(Tasks.class).to(ThreadTasks.class).in(Singleton.class);
        bind(Meters.class).in(Singleton.class);
        bind(Peers.class).to(HttpPeers.class);
        bind(Postgres.class).to(PgPostgres.class);
        bind(Deadman.class).to(GuardProcess.class);
    }

    @Provides
    @Singleton
    DynamicConfigFile dynamicConfigFile() {
        return cached;
    }

    @Provides
    @Singleton
    LocalNode localNode() {
        return new LocalNode(
                config.scope(),
                config.name(),
                config.basePath(),
                config.connUrl(),
                config.proxyUrl(),
                config.rest().apiUrl(),
                config.tags(),
                config.bootstrap(),
                lastSeen,
                config.own().minimumTtl(),
                config.postgresql());
    }

    @Provides
    @Singleton
    PgPostgres postgres() throws PostgresException {
        return new PgPostgres(config.postgres());
    }

    @Provides
    @Singleton
    GuardProcess guard() {
        GuardProcess guard = new GuardProcess(config.postgres());
        guard.use(config.watchdog());
        return guard;
    }

    @Provides
    @Singleton
    HttpPeers peers() throws IOException {
        return new HttpPeers(config.rest().outgoing());
    }

    @Provides
    @Singleton
    HttpFailsafe failsafe(HttpPeers peers, LocalNode local) throws IOException {
        return new HttpFailsafe(
                peers,
                local.scope(),
                config.rest().outgoingLogin(),
                config.own().privateFolder("launcher").resolve("failsafe"));
    }

    @Provides
    @Singleton
    Dcs dcs(LocalNode local, Meters meters) throws DcsException, IOException {
        LauncherConfig.Store store = config.store();
        Dcs dcs = store.provider()
                .connect(new DcsConfig(
                        store.section(),
                        store.settings(),
                        config.name().value(),
                        config.own().privateFolder("store"),
                        lastKnown(local).ttl()));
        return new MeasuredDcs(dcs, meters);
    }

    @Provides
    @Singleton
    DuplicateName duplicateName(Dcs dcs, LocalNode local, HttpPeers peers, Waker waker) {
        // Whichever of its interfaces is used, people know it by one name.
        String store = config.store().section().equals("etcd3")
                ? "etcd"
                : config.store().section();
        return new DuplicateName(
                store,
                dcs,
                lastKnown(local).retryTimeout(),
                new ClusterLayout(local.basePath()),
                local.name(),
                peers,
                waker);
    }

    @Provides
    @Singleton
    SavedFailsafeKey savedFailsafeKey() throws IOException {
        return new SavedFailsafeKey(config.own().privateFolder("launcher").resolve("failsafe-key"));
    }

    @Provides
    @Singleton
    OwnServer ownServer() throws IOException {
        return new OwnServer(config.own().privateFolder("launcher").resolve("server"));
    }

    @Provides
    @Singleton
    LeftRunning leftRunning(LocalNode local, Postgres postgres, Deadman deadman, OwnServer own) {
        return new LeftRunning(postgres, deadman, own, lastKnown(local));
    }

    static Settings lastKnown(LocalNode local) {
        Map<String, Object> dynamic =
                local.cachedConfig().or(local::bootstrapConfig).orElse(Map.of());
        return Settings.from(new DynamicConfig(dynamic), local.shortestTtl());
    }

    @Provides
    @Singleton
    ServiceRegistration serviceRegistration(LocalNode local, Dcs dcs) {
        return new ServiceRegistration(local, dcs.services());
    }

    @Provides
    @Singleton
    Agent agent(
            LocalNode local,
            Dcs dcs,
            Postgres postgres,
            GuardProcess deadman,
            Peers peers,
            HttpFailsafe failsafe,
            Clock clock,
            Tasks tasks,
            PgPostgres server,
            Waker waker,
            DynamicConfigFile cached,
            OwnServer own,
            ServiceRegistration services) {
        Agent agent = new Agent(
                local,
                new Ports(
                        dcs,
                        postgres,
                        deadman,
                        peers,
                        failsafe,
                        clock,
                        tasks,
                        server.scripts(),
                        () -> ThreadLocalRandom.current().nextLong(),
                        waker));
        agent.statusBoard()
                .onPass(pass -> deadman.onPass(pass.settings(), pass.node().mayBeWritable()));
        agent.statusBoard().onPass(cached::keep);
        agent.statusBoard().onPass(own::keep);
        agent.statusBoard().onPass(new ClusterConfigHints()::onPass);
        agent.statusBoard().onPass(services::onPass);
        return agent;
    }

    @Provides
    @Singleton
    ServerConfig serverConfig(PgPostgres server, Agent agent, ServiceRegistration services) {
        return new ServerConfig(own, known, server::reconfigure, server::listensWhereWanted, now -> {
            agent.postgresAt(now.connUrl(), now.proxyUrl());
            services.postgresAt(now.connUrl());
        });
    }

    @Provides
    @Singleton
    FaultHandler faultHandler(Postgres postgres, Deadman guard, Agent agent) {
        return new FaultHandler(
                postgres,
                guard,
                () -> agent.statusBoard()
                        .last()
                        .map(pass -> pass.settings().paused())
                        .orElse(false),
                () -> agent.statusBoard()
                        .last()
                        .map(pass -> pass.decision().memory().fencing().mustStop())
                        .orElse(false));
    }

    @Provides
    @Singleton
    RestApi restApi(
            LocalNode local,
            Agent agent,
            Dcs dcs,
            Postgres postgres,
            Clock clock,
            Peers peers,
            Waker waker,
            Meters meters) {
        ClusterLayout layout = new ClusterLayout(local.basePath());
        Supplier<Duration> retryTimeout = agent.statusBoard()::retryTimeout;
        StoreDesk desk = new StoreDesk(dcs, layout, peers, clock, agent.statusBoard(), waker);
        return new RestApi(
                local,
                agent.statusBoard(),
                dcs,
                postgres,
                clock,
                HandoverApi.over(desk, local.shortestTtl()),
                new ConfigApi(dcs, retryTimeout, layout, local.shortestTtl(), waker),
                OperationsApi.over(new AgentDesk(agent, local, clock, reload)),
                meters,
                config.rest());
    }
}
