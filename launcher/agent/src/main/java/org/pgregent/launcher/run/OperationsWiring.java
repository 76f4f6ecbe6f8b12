package org.pgregent.launcher.run;

import com.google.inject.AbstractModule;
import com.google.inject.Provider;
import com.google.inject.Provides;
import com.google.inject.Singleton;
import java.io.IOException;
import org.pgregent.config.LauncherConfig;
import org.pgregent.config.ServerConfig;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.port.Clock;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.operations.backup.Backups;
import org.pgregent.operations.dispatch.ApiSecurity;
import org.pgregent.operations.dispatch.ClusterAccess;
import org.pgregent.operations.dispatch.Dispatcher;
import org.pgregent.operations.dispatch.Handlers;
import org.pgregent.operations.dispatch.MemberCalls;
import org.pgregent.operations.dispatch.OperationRegistry;
import org.pgregent.operations.events.EventLog;
import org.pgregent.operations.events.EventRecorder;
import org.pgregent.operations.events.EventService;
import org.pgregent.operations.events.Webhook;
import org.pgregent.operations.generation.PgGenerations;
import org.pgregent.operations.health.Health;
import org.pgregent.operations.health.NodeChecks;
import org.pgregent.operations.pooler.IncludedPooler;
import org.pgregent.operations.pooler.PgClients;
import org.pgregent.pg.PgPostgres;
import org.pgregent.rest.RestApi;
import org.pgregent.rest.client.HttpPeers;
import org.pgregent.rest.client.MemberTransport;

/** The part of {@link Wiring} that creates the poolers, backups, upgrades and the administration API. */
final class OperationsWiring extends AbstractModule {
    private final LauncherConfig config;

    OperationsWiring(LauncherConfig config) {
        this.config = config;
    }

    @Provides
    @Singleton
    PgClients clients(PgPostgres server, Waker waker) {
        PgClients clients = new PgClients(server.parts(), waker);
        clients.configure(config.regent().drain());
        return clients;
    }

    @Provides
    @Singleton
    IncludedPooler includedPooler(PgPostgres server, PgClients clients) {
        IncludedPooler pooler = new IncludedPooler(server.parts(), clients);
        pooler.use(config.regent().pgbouncer());
        return pooler;
    }

    @Provides
    @Singleton
    EventLog eventLog() {
        return new EventLog(config.regent().stateDir());
    }

    @Provides
    @Singleton
    EventRecorder eventRecorder(EventLog log) {
        return new EventRecorder(config.name(), log);
    }

    @Provides
    @Singleton
    Webhook webhook(EventLog log) {
        Webhook webhook = new Webhook(config.scope(), log);
        webhook.use(config.regent().webhook());
        return webhook;
    }

    @Provides
    @Singleton
    EventService eventService(
            Dispatcher dispatcher, EventLog log, EventRecorder recorder, Webhook webhook, Health health) {
        return new EventService(dispatcher, log, recorder, webhook, health::ofCluster);
    }

    @Provides
    @Singleton
    NodeChecks nodeChecks(
            PgPostgres postgres,
            ServerConfig server,
            PgClients clients,
            IncludedPooler pooler,
            Backups backups,
            PgGenerations generations,
            Webhook webhook) {
        return new NodeChecks(
                config.name(),
                config.postgres().directories().dataDir(),
                server::localValues,
                postgres.diagnostics(),
                clients,
                pooler,
                backups,
                generations,
                webhook);
    }

    @Provides
    @Singleton
    Health health(Agent agent, Clock clock, NodeChecks checks, PgPostgres postgres, Dcs dcs, HttpPeers peers) {
        return new Health(
                config.name(),
                agent.statusBoard(),
                clock,
                checks,
                postgres.diagnostics(),
                dcs,
                agent.recoveries()::view,
                peers::get);
    }

    @Provides
    @Singleton
    OperationRegistry operations(EventRecorder recorder) {
        return new OperationRegistry(config.name(), config.regent().stateDir(), recorder);
    }

    @Provides
    @Singleton
    MemberTransport memberTransport() {
        return new MemberTransport(config.rest());
    }

    @Provides
    @Singleton
    MemberCalls memberCalls(MemberTransport transport) {
        return new MemberCalls(config.name(), new Handlers(), transport);
    }

    @Provides
    @Singleton
    Backups backups(PgPostgres server, MemberCalls members, OperationRegistry operations) {
        return new Backups(server.parts(), members, operations);
    }

    @Provides
    @Singleton
    PgGenerations generations(
            PgPostgres server, Backups backups, MemberCalls members, OperationRegistry operations, Waker waker)
            throws IOException {
        return new PgGenerations(server.parts(), backups, members, operations, waker);
    }

    @Provides
    @Singleton
    Dispatcher dispatcher(
            LocalNode local,
            Agent agent,
            Dcs dcs,
            Clock clock,
            Waker waker,
            MemberCalls members,
            OperationRegistry operations,
            HttpPeers peers,
            EventRecorder recorder,
            Provider<RestApi> rest) {
        return new Dispatcher(
                new ClusterAccess(local, agent.statusBoard(), dcs, clock, waker, recorder),
                members,
                operations,
                new ApiSecurity(() -> rest.get().requiresAuthentication(), peers::verifiesMembers));
    }
}
