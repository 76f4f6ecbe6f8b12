package org.pgregent.dcs.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.zookeeper.FakeServer.State;
import org.pgregent.dcs.zookeeper.embedded.Ensemble;

/** The ttl is an hour, so a client that waits for a silent server fails these tests on a machine of any speed. */
@Timeout(60)
class ReconnectionTest {

    private static final Duration TTL = Duration.ofHours(1);

    private final FakeServer first = new FakeServer(State.SERVING);
    private final FakeServer frozen = new FakeServer(State.FROZEN);
    private final FakeServer third = new FakeServer(State.ELECTING);
    private final List<Session> sessions = new ArrayList<>();

    ReconnectionTest() throws IOException {}

    @AfterEach
    void close() throws IOException {
        sessions.forEach(Session::detach);
        for (FakeServer server : List.of(first, frozen, third)) {
            server.close();
        }
    }

    private Session connect(Map<HostPort, BooleanSupplier> embedded) throws Exception {
        ZooKeeperSettings settings = new ZooKeeperSettings(
                "zookeeper",
                List.of(first.address(), frozen.address(), third.address()),
                "",
                Map.of(),
                List.of(),
                Duration.ofMinutes(5),
                false,
                Optional.empty());
        ServerFinder finder = new ServerFinder(Optional.empty(), embedded);
        Session session = new Session(settings, Optional.empty(), finder, TTL, Optional.empty(), changed -> {});
        sessions.add(session);
        session.awaitConnected(DcsDeadline.in(TTL));
        return session;
    }

    private void beginElection() throws Exception {
        first.state = State.ELECTING;
        first.disconnectClients();
        Ensemble.await("repeated probes", () -> third.probes.get() >= 3);
    }

    @Test
    void theClientWaitsForTheElectionAndNotForTheFrozenServer() throws Exception {
        connect(Map.of());
        beginElection();
        third.state = State.SERVING;
        Ensemble.await("the session on the third server", () -> third.sessions.get() == 1);
    }

    @Test
    void theClientReturnsToTheServerInItsJvm() throws Exception {
        connect(Map.of(first.address(), () -> first.state == State.SERVING));
        beginElection();
        first.state = State.SERVING;
        Ensemble.await("the session on the first server", () -> first.sessions.get() == 2);
    }

    @Test
    void aNewClientSkipsTheFrozenServerToo() throws Exception {
        first.state = State.ELECTING;
        third.state = State.SERVING;
        assertThat(connect(Map.of()).isConnected()).isTrue();
    }

    @Test
    void closingTheClientCancelsTheSearch() throws Exception {
        Session session = connect(Map.of());
        beginElection();
        assertThat(session.detach()).succeedsWithin(Duration.ofSeconds(50));
    }

    @Test
    void withoutAQuorumAServerThatRespondsIsPreferred() throws Exception {
        ServerFinder finder = new ServerFinder(Optional.empty(), Map.of());
        assertThat(finder.find(List.of(frozen.address(), third.address()), TTL, () -> third.probes.get() >= 2))
                .isEqualTo(third.address());
    }

    /** The fake server answers no heartbeat. */
    @Test
    void aRenewalOnANewConnectionDoesNotWaitForHeartbeats() throws Exception {
        assertThat(connect(Map.of()).heartbeat().awaitProvable(DcsDeadline.in(Duration.ofSeconds(20))))
                .isTrue();
    }

    @Test
    void theClientDoesNotSleepOnceItHasChosenAServer() throws Exception {
        Session session = connect(Map.of());
        for (int i = 0; i < 4; i++) {
            long previous = session.connectedSinceNanos();
            first.disconnectClients();
            Ensemble.await("a new connection", () -> {
                assertThat(Thread.getAllStackTraces().values()).noneMatch(ReconnectionTest::sleepsBeforeConnecting);
                return session.connectedSinceNanos() != previous;
            });
        }
    }

    private static boolean sleepsBeforeConnecting(StackTraceElement[] stack) {
        List<String> methods =
                Stream.of(stack).map(StackTraceElement::getMethodName).toList();
        return methods.containsAll(List.of("sleep", "startConnect"));
    }
}
