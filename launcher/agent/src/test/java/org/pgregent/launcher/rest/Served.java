package org.pgregent.launcher.rest;

import java.io.IOException;
import java.lang.reflect.Proxy;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import org.pgregent.core.agent.Boards;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.StatusBoard;
import org.pgregent.core.agent.StatusBoard.Pass;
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
import org.pgregent.dcs.spi.tls.TlsFiles;
import org.pgregent.dcs.testkit.MemoryDcs;
import org.pgregent.dcs.testkit.MemoryStore;
import org.pgregent.launcher.config.Address;
import org.pgregent.launcher.config.RestConfig;
import org.pgregent.launcher.config.RestConfig.Headers;
import org.pgregent.launcher.config.RestConfig.Rights;
import org.pgregent.launcher.config.RestConfig.ServerTokens;
import org.pgregent.launcher.config.RestConfig.Tls;

/** A captured cluster in a store in memory, and a node's REST interface on it, with real HTTP and a simulated PostgreSQL. */
final class Served {

    private static final Duration TIMEOUT = Duration.ofSeconds(1);

    final ClusterLayout layout = new ClusterLayout("/service/bench");
    final MemoryDcs dcs = new MemoryDcs(new MemoryStore(System::nanoTime));
    final AtomicInteger wakes = new AtomicInteger();
    final SystemClock clock = new SystemClock();
    final StatusBoard board = new StatusBoard();
    PostgresView postgres = Statuses.primary().postgres();

    Served() throws IOException, DcsException {
        for (Map.Entry<String, Object> key : Json.object(Captured.text("01-three-nodes-store.json"))
                .orElseThrow()
                .entrySet()) {
            store(key.getKey(), key.getValue().toString());
        }
    }

    void store(String key, String value) throws DcsException {
        dcs.put(key, value.getBytes(StandardCharsets.UTF_8), Expect.anything(), Optional.empty(), TIMEOUT);
    }

    /** The whole content of the store, to see whether a request has changed anything. */
    String stored() throws DcsException {
        StringBuilder all = new StringBuilder();
        dcs.readAll(layout.base(), TIMEOUT)
                .entries()
                .forEach((key, entry) ->
                        all.append(key).append('=').append(entry.text()).append('\n'));
        return all.toString();
    }

    /** Shows a pass as if the agent had made it. */
    void pass(Pass pass) {
        Boards.show(board, pass);
    }

    static RestConfig config(String host, int port, Rights rights, Optional<Tls> tls) {
        Address address = new Address(host, port);
        TlsFiles nothing = new TlsFiles(Optional.empty(), Optional.empty(), Optional.empty(), Optional.empty(), false);
        return new RestConfig(
                address,
                address,
                rights,
                tls,
                new Headers(Map.of("X-Own", "yes"), Map.of("X-Safe", "yes"), ServerTokens.MINIMAL),
                nothing,
                5,
                5,
                Optional.empty());
    }

    static Rights rights(Optional<String> credentials, boolean allowAll) {
        return new Rights(credentials, allowAll, List.of(), false);
    }

    RestApi api(RestConfig config) {
        return api(config, dcs);
    }

    /** @param changed the store for requests that change something */
    RestApi api(RestConfig config, Dcs changed) {
        LocalNode local = new LocalNode(
                "bench",
                new NodeName("n0"),
                layout.base(),
                "postgres://127.0.0.1:5432/postgres",
                "http://127.0.0.1:8008/patroni",
                Tags.NONE,
                Optional.empty(),
                Optional.empty(),
                Duration.ofSeconds(20));
        Postgres looked = (Postgres) Proxy.newProxyInstance(
                Postgres.class.getClassLoader(), new Class<?>[] {Postgres.class}, (proxy, method, arguments) -> {
                    if (method.getName().equals("observe")) {
                        return postgres;
                    }
                    throw new IllegalStateException(method.getName());
                });
        Peers peers = (asked, timeout, done) -> done.accept(
                asked.stream().map(peer -> PeerAnswer.unreachable(peer.name())).toList());
        return new RestApi(
                local,
                board,
                dcs,
                looked,
                clock,
                HandoverApi.over(
                        new StoreDesk(changed, layout, peers, clock, board, wakes::incrementAndGet),
                        local.shortestTtl()),
                new ConfigApi(
                        changed, () -> Duration.ofSeconds(3), layout, local.shortestTtl(), wakes::incrementAndGet),
                new OperationsApi(new FakeNode()),
                new Meters(),
                config);
    }

    /** A clock that tests can stop. */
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
