package org.pgregent.dcs.zookeeper.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.net.BindException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.apache.zookeeper.KeeperException.Code;
import org.apache.zookeeper.ZooDefs.OpCode;
import org.apache.zookeeper.proto.ExistsRequest;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.spi.Lease;

/** Attacks the ports of embedded ZooKeeper servers. Most tests share three servers with a secret and without TLS. */
@Tag("ci")
@Tag("dcs")
@Timeout(value = 300, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class QuorumAttacksIT {

    private static final Duration TTL = Duration.ofSeconds(60);
    private static final Duration CALL = Duration.ofSeconds(20);

    /** The path of this request is longer than the request. */
    private static final byte[] UNPARSABLE = {0, 0, 0, 9};

    private static Ensemble shared;

    @BeforeAll
    static void start() throws Exception {
        shared = new Ensemble(3, Optional.of(Ensemble.SECRET));
        shared.startAll();
        shared.awaitQuorum(1, 2, 3);
    }

    @AfterAll
    static void stop() throws IOException {
        shared.close();
    }

    private static Socket socket(Ensemble ensemble, int id) throws IOException {
        return new Socket(ensemble.client(id).host(), ensemble.client(id).port());
    }

    private static boolean writes(Dcs dcs) throws DcsException {
        return dcs.put("/it/a", new byte[1], Expect.anything(), Optional.empty(), CALL)
                .written();
    }

    @Test
    void anUnparsableWriteDoesNotReachTheLeader() throws Exception {
        int leader = shared.leader();
        try (Dcs dcs = shared.connect("writer", TTL);
                RawClient stranger = new RawClient(socket(shared, leader));
                RawClient agent = new RawClient(socket(shared, leader)).authenticate(Ensemble.SECRET)) {
            assertThat(stranger.call(OpCode.create, UNPARSABLE)).isEqualTo(Code.NOAUTH.intValue());
            assertThatThrownBy(() -> agent.call(OpCode.create, UNPARSABLE)).isInstanceOf(IOException.class);
            assertThat(writes(dcs)).isTrue();
            assertThat(shared.log(leader)).doesNotContain("restarting it");
        }
    }

    /** Without a secret there is no gate, so the unparsable write stalls the leader. */
    @Test
    void aLeaderThatCommitsNothingIsRestarted() throws Exception {
        try (Ensemble open = new Ensemble(3, Optional.empty())) {
            open.startAll();
            open.awaitQuorum(1, 2, 3);
            int leader = open.leader();
            try (Dcs dcs = open.connect("writer", TTL);
                    RawClient client = new RawClient(socket(open, leader))) {
                assertThat(writes(dcs)).isTrue();
                client.send(OpCode.create, UNPARSABLE);
                Ensemble.await(
                        "the restart", () -> writes(dcs) && open.log(leader).contains("none of the pending"));
            }
        }
    }

    /** The server could win the next election, and would then be unable to accept its followers. */
    @Test
    void aLocalUserCannotTakeAFollowersReplicationPort() throws Exception {
        int follower = shared.leader() % 3 + 1;
        HostPort port = EmbeddedSettings.Server.parse(shared.servers().get(follower - 1))
                .peer();
        try (ServerSocket squatter = new ServerSocket()) {
            squatter.setReuseAddress(true);
            assertThatThrownBy(() -> squatter.bind(port.resolve())).isInstanceOf(BindException.class);
        }
    }

    @Test
    void aStrangerCannotSetWatches() throws Exception {
        try (RawClient stranger = new RawClient(socket(shared, 1))) {
            assertThatThrownBy(() -> {
                        for (int i = 0; i < 18_000; i++) {
                            byte[] watch = RawClient.bytes(new ExistsRequest("/" + "x".repeat(4000) + i, true));
                            assertThat(stranger.call(OpCode.exists, watch)).isEqualTo(Code.NOAUTH.intValue());
                        }
                    })
                    .isInstanceOf(IOException.class);
        }
    }

    /** The stranger learns the ID from that of its own session, and computes the password as ZooKeeper does. */
    @Test
    void aStrangerCannotEndTheLeadersSession() throws Exception {
        try (Dcs dcs = shared.connect("leader", TTL, 1)) {
            Lease lease = dcs.grant(TTL, CALL);
            dcs.put("/it/leader", new byte[1], Expect.absent(), Optional.of(lease), CALL);
            try (RawClient own = new RawClient(socket(shared, 1))) {
                for (long guess = own.session - 5; guess < own.session; guess++) {
                    byte[] password = new byte[16];
                    new Random(guess ^ 0xB3415C00L).nextBytes(password);
                    try (RawClient thief = new RawClient(socket(shared, 1), guess, password)) {
                        if (thief.session != 0) {
                            thief.call(OpCode.closeSession, new byte[0]);
                        }
                    }
                }
            }
            assertThat(dcs.readAll("/it", CALL).get("/it/leader")).isPresent();
            assertThat(dcs.renew(lease, CALL)).isTrue();
        }
    }

    /**
     * With an unsigned password, an agent would be told at its next reconnection that its lease has expired. This is a
     * race.
     */
    @Test
    void thePasswordIsSignedEvenIfTheAuthenticationIsAnsweredFirst() throws Exception {
        byte[] early = RawClient.authentication(Ensemble.SECRET);
        int follower = shared.leader() % 3 + 1;
        try (RawClient first = new RawClient(socket(shared, follower)).authenticate(Ensemble.SECRET)) {
            for (int i = 0; i < 3000; i++) {
                try (RawClient again = new RawClient(socket(shared, follower), first.session, first.password, early)) {
                    assertThat(again.password).as("connection %d", i).isEqualTo(first.password);
                }
            }
        }
    }

    @Test
    void aStrangersSessionEndsWithItsConnection() throws Exception {
        for (int id = 1; id <= 3; id++) {
            int server = id;
            RawClient stranger = new RawClient(socket(shared, server));
            stranger.close();
            Ensemble.await("the end of the session", () -> {
                try (RawClient again = new RawClient(socket(shared, server), stranger.session, stranger.password)) {
                    return again.session == 0;
                }
            });
        }
    }

    @Test
    void slowStrangersDoNotKeepAServerOutOfTheQuorum() throws Exception {
        ScheduledExecutorService attacker = Executors.newSingleThreadScheduledExecutor();
        List<SlowConnection> slow = new ArrayList<>();
        try (Ensemble ensemble = new Ensemble(3, Optional.of(Ensemble.SECRET)).withTls()) {
            ensemble.startAll();
            ensemble.awaitAllServing();
            for (String address : ensemble.servers()) {
                EmbeddedSettings.Server server = EmbeddedSettings.Server.parse(address);
                for (int i = 0; i < 25; i++) {
                    slow.addAll(List.of(new SlowConnection(server.election()), new SlowConnection(server.peer())));
                }
            }
            attacker.scheduleWithFixedDelay(() -> slow.forEach(SlowConnection::proceed), 0, 200, TimeUnit.MILLISECONDS);
            ensemble.kill(1);
            ensemble.start(1);
            ensemble.awaitServing(1);
            // The remaining two must elect a leader, or keep it, while the attack continues.
            ensemble.kill(3);
            try (Dcs dcs = ensemble.connect("writer", TTL, 1, 2)) {
                Ensemble.await("a write", () -> writes(dcs));
            }
        } finally {
            attacker.shutdownNow();
        }
    }

    /** Begins a TLS record of 16 kB, sends one byte of it at a time, and connects again when it is closed. */
    private static final class SlowConnection {
        private final HostPort port;
        private Socket socket = new Socket();

        SlowConnection(HostPort port) {
            this.port = port;
        }

        void proceed() {
            try {
                socket.getOutputStream().write(0);
            } catch (IOException closed) {
                try {
                    socket.close();
                    socket = new Socket(port.host(), port.port(), InetAddress.getByName("127.0.0.77"), 0);
                    socket.getOutputStream().write(new byte[] {22, 3, 3, 0x3f, 0});
                } catch (IOException notListening) {
                    // The server is down.
                }
            }
        }
    }
}
