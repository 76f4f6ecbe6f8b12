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
import org.pgregent.admin.protocol.ApiJson;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.config.ClusterConfigHints;
import org.pgregent.config.ClusterWideDefaults;
import org.pgregent.config.LauncherConfig;
import org.pgregent.config.ServerConfig;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.Ports;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.RecoveryJson;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Guard;
import org.pgregent.core.port.Postgres;
import org.pgregent.core.port.PostgresException;
import org.pgregent.core.port.Tasks;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.host.StateEntry;
import org.pgregent.operations.backup.BackupActions;
import org.pgregent.operations.backup.BackupClone;
import org.pgregent.operations.backup.Backups;
import org.pgregent.operations.dispatch.Dispatcher;
import org.pgregent.operations.events.EventLog;
import org.pgregent.operations.events.EventRecorder;
import org.pgregent.operations.generation.GenerationActions;
import org.pgregent.operations.generation.PgGenerations;
import org.pgregent.operations.health.Health;
import org.pgregent.operations.maintenance.MachineMaintenance;
import org.pgregent.operations.maintenance.MaintenanceActions;
import org.pgregent.operations.maintenance.NodeConfigCheck;
import org.pgregent.operations.pooler.IncludedPooler;
import org.pgregent.operations.pooler.PgClients;
import org.pgregent.operations.report.BugReport;
import org.pgregent.pg.GuardProcess;
import org.pgregent.pg.PgPostgres;
import org.pgregent.pg.observe.Diagnostics;
import org.pgregent.pg.process.BootClock;
import org.pgregent.rest.AgentNodeOperations;
import org.pgregent.rest.ConfigApi;
import org.pgregent.rest.DcsClusterOperations;
import org.pgregent.rest.DrainJson;
import org.pgregent.rest.HandoverActions;
import org.pgregent.rest.HandoverApi;
import org.pgregent.rest.LeaderChangeCauses;
import org.pgregent.rest.LeaderEvents;
import org.pgregent.rest.Logs;
import org.pgregent.rest.OperationsApi;
import org.pgregent.rest.RestApi;
import org.pgregent.rest.Route;
import org.pgregent.rest.StatusPage;
import org.pgregent.rest.client.HttpFailsafe;
import org.pgregent.rest.client.HttpPeers;
import org.pgregent.rest.client.HttpRecoveries;
import org.pgregent.rest.metrics.Meters;

/** The Guice module that creates the components of one agent, all as singletons. */
final class Wiring extends AbstractModule {

    private final LauncherConfig localConfig;
    private final LauncherConfig config;
    private final DynamicConfig known;
    private final DynamicConfigFile cached;
    private final Optional<Map<String, Object>> lastSeen;
    private final Runnable reload;

    Wiring(LauncherConfig localConfig, Runnable reload) {
        this.cached = new DynamicConfigFile(localConfig.postgres().directories().dataDir());
        this.lastSeen = cached.load();
        this.known = new DynamicConfig(lastSeen.or(localConfig::bootstrap).orElse(Map.of()));
        this.localConfig = localConfig;
        this.config = ClusterWideDefaults.applyTo(localConfig, ClusterWideDefaults.all(known.section("postgresql")));
        this.reload = reload;
    }

    @Override
    protected void configure() {
        bind(LauncherConfig.class).toInstance(config);
        bind(Clock.class).to(BootClock.class).in(Singleton.class);
        bind(Waker.class).in(Singleton.class);
        bind(Tasks.class).to(ThreadTasks.class).in(Singleton.class);
        bind(Meters.class).in(Singleton.class);
        bind(Postgres.class).to(PgPostgres.class);
        bind(Guard.class).to(GuardProcess.class);
        install(new OperationsWiring(config));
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
                config.regent().minimumTtl(),
                config.postgresql());
    }

    @Provides
    @Singleton
    PgPostgres postgres() throws PostgresException {
        return new PgPostgres(config.postgres(), BackupClone::new);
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
                config.rest().outgoingCredentials(),
                config.regent().privateDirectory(StateEntry.LAUNCHER).resolve("failsafe"));
    }

    @Provides
    @Singleton
    Dcs dcs(LocalNode local, Meters meters) throws DcsException, IOException {
        LauncherConfig.DcsSection section = config.dcs();
        Dcs dcs = section.provider()
                .connect(new DcsConfig(
                        section.section(),
                        section.settings(),
                        config.name().value(),
                        config.regent().privateDirectory(StateEntry.DCS),
                        lastKnown(local).ttl()));
        return new MeasuredDcs(dcs, meters);
    }

    @Provides
    @Singleton
    DuplicateNameCheck duplicateName(Dcs dcs, LocalNode local, HttpPeers peers, Waker waker) {
        // Log "etcd" for both the etcd and the etcd3 section, because that is the name operators know.
        String dcsType =
                config.dcs().section().equals("etcd3") ? "etcd" : config.dcs().section();
        return new DuplicateNameCheck(
                dcsType,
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
        return new SavedFailsafeKey(
                config.regent().privateDirectory(StateEntry.LAUNCHER).resolve("failsafe-key"));
    }

    @Provides
    @Singleton
    ManagedPostmaster managedPostmaster() throws IOException {
        return new ManagedPostmaster(
                config.regent().privateDirectory(StateEntry.LAUNCHER).resolve("server"));
    }

    @Provides
    @Singleton
    UnmanagedServerCheck unmanagedServerCheck(
            LocalNode local, Postgres postgres, Guard guard, ManagedPostmaster postmaster) {
        return new UnmanagedServerCheck(postgres, guard, postmaster, lastKnown(local));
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
            GuardProcess guard,
            HttpPeers peers,
            HttpFailsafe failsafe,
            Clock clock,
            Tasks tasks,
            PgPostgres server,
            PgClients clients,
            PgGenerations generations,
            Waker waker,
            DynamicConfigFile cached,
            ManagedPostmaster postmaster,
            ServiceRegistration services)
            throws PostgresException {
        Agent agent = new Agent(
                local,
                new Ports(
                        dcs,
                        postgres,
                        guard,
                        peers,
                        failsafe,
                        clock,
                        tasks,
                        server.scripts(),
                        clients,
                        generations,
                        HttpRecoveries.of(config.dcs().settings(), config.rest().outgoing()),
                        () -> ThreadLocalRandom.current().nextLong(),
                        waker));
        agent.statusBoard()
                .onCycle(cycle -> guard.onCycle(cycle.settings(), cycle.node().mayBeWritable()));
        agent.statusBoard().onCycle(cycle -> cached.save(cycle, agent.dynamicConfig()));
        agent.statusBoard().onCycle(postmaster::save);
        agent.statusBoard().onCycle(new ClusterConfigHints()::onCycle);
        agent.statusBoard().onCycle(services::onCycle);
        agent.statusBoard().onCycle(cycle -> peers.connectBeforeElection(cycle.cluster(), local.name()));
        return agent;
    }

    @Provides
    @Singleton
    ServerConfig serverConfig(PgPostgres server, Agent agent, ServiceRegistration services) {
        return new ServerConfig(localConfig, known, server::reconfigure, server::listensOnConfiguredAddress, now -> {
            agent.setPostgresUrls(now.connUrl(), now.proxyUrl());
            services.setConnUrl(now.connUrl());
        });
    }

    @Provides
    @Singleton
    FaultHandler faultHandler(Postgres postgres, Guard guard, Agent agent) {
        return new FaultHandler(
                postgres,
                guard,
                () -> agent.statusBoard()
                        .last()
                        .map(cycle -> cycle.settings().paused())
                        .orElse(false),
                () -> agent.statusBoard()
                        .last()
                        .map(cycle -> cycle.decision().memory().fencing().mustStop())
                        .orElse(false));
    }

    @Provides
    @Singleton
    RestApi restApi(
            LocalNode local,
            Agent agent,
            Dcs dcs,
            PgPostgres postgres,
            ServerConfig server,
            Health health,
            EventLog events,
            EventRecorder recorder,
            PgClients clients,
            IncludedPooler pooler,
            Backups backups,
            PgGenerations generations,
            Clock clock,
            HttpPeers peers,
            Dispatcher dispatcher,
            Waker waker,
            Meters meters) {
        ClusterLayout layout = new ClusterLayout(local.basePath());
        Supplier<Duration> retryTimeout = agent.statusBoard()::retryTimeout;
        DcsClusterOperations operations =
                new DcsClusterOperations(dcs, layout, peers, clock, agent.statusBoard(), waker);
        Diagnostics diagnostics = postgres.diagnostics();

        LeaderChangeCauses causes = new LeaderChangeCauses(
                StateEntry.LEADER_CHANGES.in(config.regent().stateDir()), local.name());
        agent.statusBoard().onCycle(new LeaderEvents(local.name(), causes, recorder)::onCycle);
        HandoverApi handovers = HandoverApi.over(operations, local.shortestTtl());
        new HandoverActions(dispatcher, handovers).serve();
        new MaintenanceActions(dispatcher).serve();
        new MachineMaintenance(dispatcher).serve();
        new BugReport(dispatcher, health, events, diagnostics, server::localValues, Logs::recent).serve();
        new BackupActions(dispatcher, backups).serve();
        new GenerationActions(dispatcher, generations).serve();
        dispatcher.register(
                PeerEndpoints.CHECK_CONFIG,
                call -> NodeConfigCheck.of(call.request(), postgres.parameterCheck(), pooler));
        RestApi api = new RestApi(
                local,
                agent.statusBoard(),
                dcs,
                postgres,
                Map.of(
                        Route.HEALTH,
                        request -> ApiJson.fields(health.ofCluster()),
                        Route.NODE_HEALTH,
                        request -> health.ofNode(),
                        Route.RECOVERY,
                        request -> RecoveryJson.fields(agent.recoveries().report()),
                        Route.PAGE_DATA,
                        request -> StatusPage.cluster(local, agent.statusBoard(), events.list()),
                        Route.DRAIN,
                        request -> DrainJson.of(clients, agent.statusBoard()),
                        Route.CAUSES,
                        request -> Map.of("timelines", causes.byTimeline()),
                        Route.LOGS,
                        request -> Logs.of(request, diagnostics, pooler)),
                dispatcher.members().handlers(),
                health::known,
                clock,
                handovers,
                new ConfigApi(dcs, retryTimeout, layout, local.shortestTtl(), waker, recorder),
                OperationsApi.over(new AgentNodeOperations(agent, local, clock, reload)),
                meters,
                recorder,
                config.rest());
        clients.watchProxies(api::hasProxies);
        return api;
    }
}
