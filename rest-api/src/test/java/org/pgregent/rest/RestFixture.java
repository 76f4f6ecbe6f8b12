package org.pgregent.rest;

import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import org.pgregent.config.RestConfig;
import org.pgregent.config.RestConfig.AccessRules;
import org.pgregent.config.RestConfig.Headers;
import org.pgregent.config.RestConfig.ServerTokens;
import org.pgregent.config.RestConfig.Tls;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.agent.StatusBoards;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Tags;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Peers;
import org.pgregent.core.port.Postgres;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.testkit.MemoryDcs;
import org.pgregent.dcs.testkit.MemoryDcsServer;
import org.pgregent.host.tls.TlsFiles;
import org.pgregent.operations.dispatch.Handlers;
import org.pgregent.operations.dispatch.TestAgents;
import org.pgregent.rest.metrics.Meters;

/** Test fixture for one node's REST API: an in-memory DCS holding a captured Patroni cluster, and a fake PostgreSQL. */
public final class RestFixture {

    private static final Duration TIMEOUT = Duration.ofSeconds(1);

    final ClusterLayout layout = new ClusterLayout("/service/bench");
    final MemoryDcs dcs = new MemoryDcs(new MemoryDcsServer(System::nanoTime));
    final AtomicInteger wakes = new AtomicInteger();
    final SystemClock clock = new SystemClock();
    Handlers handlers = new Handlers();
    NodeName name = new NodeName("n0");
    final StatusBoard board = new StatusBoard();
    PostgresView postgres = Statuses.primary().postgres();

    RestFixture() throws IOException, DcsException {
        for (Map.Entry<String, Object> key : Json.object(Captured.text("01-three-nodes-store.json"))
                .orElseThrow()
                .entrySet()) {
            store(key.getKey(), key.getValue().toString());
        }
    }

    void store(String key, String value) throws DcsException {
        dcs.put(key, value.getBytes(StandardCharsets.UTF_8), Expect.anything(), Optional.empty(), TIMEOUT);
    }

    /** Returns all DCS keys and values as text, so that a test can detect whether a request changed anything. */
    String stored() throws DcsException {
        StringBuilder all = new StringBuilder();
        dcs.readAll(layout.base(), TIMEOUT)
                .entries()
                .forEach((key, entry) ->
                        all.append(key).append('=').append(entry.text()).append('\n'));
        return all.toString();
    }

    /** Makes the given HA cycle result visible to the REST API, as the agent does after each cycle. */
    void publishCycle(Cycle cycle) {
        StatusBoards.publish(board, cycle);
    }

    public static RestConfig config(String host, int port, AccessRules accessRules, Optional<Tls> tls) {
        HostPort address = new HostPort(host, port);
        TlsFiles noTls = new TlsFiles(Optional.empty(), Optional.empty(), Optional.empty(), Optional.empty(), false);
        return new RestConfig(
                address,
                address,
                accessRules,
                tls,
                new Headers(Map.of("X-Own", "yes"), Map.of("X-Safe", "yes"), ServerTokens.MINIMAL),
                noTls,
                5,
                5,
                Optional.empty(),
                noTls);
    }

    public static AccessRules accessRules(Optional<String> credentials, boolean allowAll) {
        return new AccessRules(credentials, allowAll, List.of(), false);
    }

    RestApi api(RestConfig config) {
        return api(config, dcs);
    }

    /**
     * Creates the REST API.
     *
     * @param writeDcs the DCS that modifying requests use
     */
    RestApi api(RestConfig config, Dcs writeDcs) {
        LocalNode local = new LocalNode(
                "bench",
                name,
                layout.base(),
                "postgres://127.0.0.1:5432/postgres",
                Optional.empty(),
                "http://127.0.0.1:8008/patroni",
                Tags.NONE,
                Optional.empty(),
                Optional.empty(),
                Duration.ofSeconds(20),
                Map.of());
        Postgres fakePostgres = (Postgres) Proxy.newProxyInstance(
                Postgres.class.getClassLoader(), new Class<?>[] {Postgres.class}, (proxy, method, arguments) -> {
                    if (method.getName().equals("observe")) {
                        return postgres;
                    }
                    throw new IllegalStateException(method.getName());
                });
        Peers peers = (members, timeout, done) -> done.accept(members.stream()
                .map(peer -> PeerAnswer.unreachable(peer.name()))
                .toList());
        return new RestApi(
                local,
                board,
                dcs,
                fakePostgres,
                Map.of(Route.DRAIN, request -> Map.of()),
                handlers,
                List::of,
                clock,
                HandoverApi.over(
                        new DcsClusterOperations(writeDcs, layout, peers, clock, board, wakes::incrementAndGet),
                        local.shortestTtl()),
                new ConfigApi(
                        writeDcs,
                        () -> Duration.ofSeconds(3),
                        layout,
                        local.shortestTtl(),
                        wakes::incrementAndGet,
                        TestAgents.unsavedEvents()),
                new OperationsApi(new FakeNodeOperations()),
                new Meters(),
                TestAgents.unsavedEvents(),
                config);
    }

    /** The system clock, except that a test can freeze its monotonic time. */
    static final class SystemClock implements Clock {
        volatile Optional<Long> stoppedAt = Optional.empty();

        @Override
        public long monotonicNanos() {
            return stoppedAt.orElseGet(System::nanoTime);
        }

        @Override
        public Instant wall() {
            return Instant.now();
        }
    }
}
