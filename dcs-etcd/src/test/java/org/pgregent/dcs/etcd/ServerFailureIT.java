package org.pgregent.dcs.etcd;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.pgregent.dcs.etcd.EtcdTestSupport.CALL;

import io.etcd.jetcd.Client;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.ServerProcess;

/** Tests the client against a three-server etcd cluster in which one server fails in various ways. */
class ServerFailureIT {

    private static final Duration SHORT = Duration.ofSeconds(2);

    private EtcdServer cluster;

    @BeforeEach
    void start() throws Exception {
        cluster = EtcdServer.start(EtcdServer.Setup.of(3));
    }

    @AfterEach
    void stop() throws Exception {
        cluster.close();
    }

    /**
     * Returns a configuration section that lists all three servers, ordered so that the client tries the given server
     * first.
     */
    private Map<String, Object> startingAt(int member) {
        List<String> hosts = cluster.hosts();
        return Map.of("hosts", List.of(hosts.get(member), hosts.get((member + 1) % 3), hosts.get((member + 2) % 3)));
    }

    @Test
    void logsEachServerSwitchOnce() throws Exception {
        PrintStream before = System.err;
        ByteArrayOutputStream stderr = new ByteArrayOutputStream();
        System.setErr(new PrintStream(stderr, true, StandardCharsets.UTF_8));
        try (Dcs dcs = EtcdTestSupport.connect(startingAt(0))) {
            // Block servers 1 and 2 so that the client starts with server 0, even if a busy machine triggers an etcd
            // election.
            cluster.clientProxy(1).drop();
            cluster.clientProxy(2).drop();
            EtcdTestSupport.eventually("read", () -> dcs.readAll("/lost", CALL) != null);
            cluster.clientProxy(1).restore();
            cluster.clientProxy(2).restore();
            cluster.kill(0);
            for (int i = 0; i < 2; i++) {
                EtcdTestSupport.eventually("a read from another server", () -> dcs.readAll("/lost", CALL) != null);
            }
        } finally {
            System.setErr(before);
        }
        List<String> selected = stderr.toString(StandardCharsets.UTF_8)
                .lines()
                .filter(line -> line.contains("Selected new etcd server "))
                .map(line -> line.substring(line.lastIndexOf('/') + 1))
                .toList();
        // The client may switch to either remaining server, and may need more than one attempt.
        assertThat(selected).hasSizeGreaterThan(1).startsWith(cluster.hosts().get(0));
        assertThat(selected.get(selected.size() - 1))
                .isNotEqualTo(cluster.hosts().get(0));
        for (int i = 1; i < selected.size(); i++) {
            assertThat(selected.get(i)).as("%s", selected).isNotEqualTo(selected.get(i - 1));
        }
    }

    @Test
    void theLeaseSurvivesTheLossOfTheEtcdLeader() throws Exception {
        int leader = cluster.awaitLeader();
        AtomicInteger hints = new AtomicInteger();
        try (Dcs dcs = EtcdTestSupport.connect(startingAt(leader));
                Watch watch = dcs.watch(Set.of("/lost/a"), hints::incrementAndGet)) {
            Lease lease = grantLeaseWithKey(dcs);
            int before = hints.get();
            cluster.kill(leader);
            EtcdTestSupport.eventually("a renewal through the remaining servers", () -> dcs.renew(lease, SHORT));
            EtcdTestSupport.eventually(
                    "a watch notification after the etcd leader was killed", () -> hints.get() > before);
            EtcdTestSupport.eventually("the holder writes", () -> dcs.put(
                            "/lost/a", new byte[1], Expect.heldBy(lease), Optional.of(lease), CALL)
                    .written());
            int now = hints.get();
            EtcdTestSupport.eventually("the watch is alive", () -> {
                EtcdTestSupport.put(dcs, "/lost/a", "x", Expect.anything());
                return hints.get() > now;
            });
            assertThat(watch).isNotNull();
        }
    }

    @Test
    void switchesAwayFromAFrozenServer() throws Exception {
        int follower = (cluster.awaitLeader() + 1) % 3;
        AtomicInteger hints = new AtomicInteger();
        try (Dcs dcs = EtcdTestSupport.connect(startingAt(follower));
                Watch watch = dcs.watch(Set.of("/lost/a"), hints::incrementAndGet)) {
            // Block the other two servers, so that the client stays on the server to be frozen even if an etcd election
            // occurs.
            cluster.clientProxy((follower + 1) % 3).drop();
            cluster.clientProxy((follower + 2) % 3).drop();
            EtcdTestSupport.eventually("a watch notification for a write", () -> {
                EtcdTestSupport.put(dcs, "/lost/a", "x", Expect.anything());
                return hints.get() > 0;
            });
            EtcdTestSupport.eventually("a write is sent to the frozen server", () -> {
                cluster.thaw(follower);
                EtcdTestSupport.put(dcs, "/lost/a", "x", Expect.anything());
                cluster.freeze(follower);
                try {
                    dcs.put("/lost/b", new byte[0], Expect.anything(), Optional.empty(), SHORT);
                    throw new AssertionError("a frozen server confirmed the write");
                } catch (DcsIndeterminateException indeterminate) {
                    return true;
                }
            });
            int before = hints.get();
            cluster.clientProxy((follower + 1) % 3).restore();
            cluster.clientProxy((follower + 2) % 3).restore();
            EtcdTestSupport.eventually("the next call goes to another server", () -> EtcdTestSupport.put(
                            dcs, "/lost/a", "y", Expect.anything())
                    .written());
            EtcdTestSupport.eventually("the watch has moved, too", () -> hints.get() > before);
            cluster.thaw(follower);
            assertThat(watch).isNotNull();
        }
    }

    /**
     * If a server is unreachable and the request has not been sent yet, the client tries the next server within the
     * same call.
     */
    @Test
    void skipsUnreachableServersWithinOneCall() throws Exception {
        cluster.clientProxy(0).drop();
        cluster.clientProxy(1).blackHole();
        // Each attempt uses a new client, whose first call must get past the unreachable servers 0 and 1 to server 2.
        // More than one attempt is needed only if a busy machine triggers an etcd election.
        EtcdTestSupport.eventually("the first call of a connection succeeds", () -> {
            try (Dcs dcs = EtcdTestSupport.connect(startingAt(0))) {
                return dcs.put("/lost/a", new byte[1], Expect.anything(), Optional.empty(), Duration.ofSeconds(10))
                        .written();
            }
        });
        cluster.clientProxy(0).restore();
        cluster.clientProxy(1).restore();
    }

    @Test
    void discoversTheOtherServersFromOneAddress() throws Exception {
        try (Dcs dcs = EtcdTestSupport.connect(Map.of("host", cluster.hosts().get(0)))) {
            EtcdTestSupport.eventually("a read from a discovered server", () -> {
                dcs.readAll("/lost", CALL);
                // Give the client time to discover the other servers.
                TimeUnit.MILLISECONDS.sleep(100);
                cluster.clientProxy(0).drop();
                try {
                    dcs.readAll("/lost", SHORT);
                    return true;
                } finally {
                    cluster.clientProxy(0).restore();
                }
            });
        }
    }

    @Test
    void neverBypassesAProxy() throws Exception {
        try (Dcs dcs = EtcdTestSupport.connect(
                Map.of("proxy", "http://" + cluster.hosts().get(0)))) {
            EtcdTestSupport.eventually("a read", () -> dcs.readAll("/lost", CALL) != null);
            TimeUnit.SECONDS.sleep(1);
            cluster.clientProxy(0).drop();
            assertThatThrownBy(() -> dcs.readAll("/lost", SHORT)).isInstanceOf(DcsUnavailableException.class);
            cluster.clientProxy(0).restore();
        }
    }

    /** A new connection needs a handshake and a token, which together take more than one server's share of a call. */
    @Test
    void aLeaseIsRenewedAlthoughAllServersAreSlowAndRequireAuthentication() throws Exception {
        cluster.enableAuthentication("agent", "secret");
        Map<String, Object> section = new HashMap<>(startingAt(0));
        section.putAll(Map.of("username", "agent", "password", "secret"));
        try (Dcs dcs = EtcdTestSupport.connect(section)) {
            Lease lease = dcs.grant(Duration.ofMinutes(10), CALL);
            for (int member = 0; member < 3; member++) {
                cluster.clientProxy(member).delay(Duration.ofMillis(800));
            }
            assertThatThrownBy(() -> dcs.renew(lease, SHORT)).isInstanceOf(DcsException.class);

            EtcdTestSupport.eventually("a renewal within the default retry_timeout", () -> {
                try {
                    return dcs.renew(lease, Duration.ofSeconds(10));
                } catch (DcsException notYet) {
                    return false;
                }
            });
        }
    }

    /** The proxy answers the renewal of an unknown lease with a TTL of -1, where a server answers with 0. */
    @Test
    void aLeaseThatIsGoneIsNotRenewedThroughTheGrpcProxy(@TempDir Path directory) throws Exception {
        String address = "127.0.0.1:" + FreePorts.take();
        List<String> command = List.of(
                "etcd", "grpc-proxy", "start", "--endpoints=" + cluster.hosts().get(0), "--listen-addr=" + address);
        try (ServerProcess proxy = ServerProcess.start("proxy", directory, command);
                Dcs dcs = EtcdTestSupport.connect(Map.of("proxy", "http://" + address))) {
            EtcdTestSupport.eventually("the proxy to listen", () -> proxy.log().contains("listening for gRPC"));
            Lease lease = dcs.grant(Duration.ofMinutes(10), CALL);
            assertThat(dcs.renew(lease, CALL)).isTrue();

            cluster.ctl(0, "lease", "revoke", lease.id());

            assertThat(dcs.renew(lease, CALL)).isFalse();
        }
    }

    /** The client recovers from a half-closed connection and keeps working on a slow network. */
    @Test
    void recoversFromAHalfClosedConnection() throws Exception {
        try (Dcs dcs = EtcdTestSupport.connect(startingAt(0))) {
            EtcdTestSupport.eventually("a read", () -> dcs.readAll("/lost", CALL) != null);
            cluster.clientProxy(0).halfClose();
            EtcdTestSupport.eventually("a read after reconnecting", () -> {
                dcs.readAll("/lost", SHORT);
                return true;
            });
            cluster.clientProxies().forEach(proxy -> proxy.delay(Duration.ofMillis(100)));
            EtcdTestSupport.eventually(
                    "a write over a slow network", () -> EtcdTestSupport.put(dcs, "/lost/a", "slow", Expect.anything())
                            .written());
            EtcdTestSupport.eventually(
                    "a renewal over a slow network", () -> dcs.renew(dcs.grant(Duration.ofSeconds(30), CALL), CALL));
        }
    }

    @Test
    void aWatchResumesAfterAMissedCompaction() throws Exception {
        AtomicInteger hints = new AtomicInteger();
        try (Dcs watching = EtcdTestSupport.connect(startingAt(0));
                Dcs writing = EtcdTestSupport.connect(startingAt(1));
                Watch watch = watching.watch(Set.of("/lost/a"), hints::incrementAndGet)) {
            EtcdTestSupport.eventually("a watch notification for a write", () -> {
                EtcdTestSupport.put(writing, "/lost/a", "x", Expect.anything());
                return hints.get() > 0;
            });
            AtomicReference<String> last = new AtomicReference<>("");
            cluster.freeze(0);
            try {
                for (int i = 0; i < 50; i++) {
                    EtcdTestSupport.eventually("a write through the remaining servers", () -> {
                        last.set(version(EtcdTestSupport.put(writing, "/lost/a", "x", Expect.anything())));
                        return true;
                    });
                }
                cluster.ctl(1, "compact", last.get());
            } finally {
                cluster.thaw(0);
            }
            int before = hints.get();
            EtcdTestSupport.eventually("watch notifications resume", () -> {
                EtcdTestSupport.put(writing, "/lost/a", "y", Expect.anything());
                return hints.get() > before;
            });
            assertThat(watch).isNotNull();
        }
    }

    private static String version(org.pgregent.dcs.spi.WriteResult result) {
        return ((org.pgregent.dcs.spi.WriteResult.Written) result).version().token();
    }

    /**
     * An etcd server that has lost leadership without noticing must not confirm the agent's lease renewal. The test
     * freezes the etcd leader until another server is elected, then resumes it in isolation. For a moment it still acts
     * as leader and can confirm a raw etcd keep-alive that no other server knows about.
     */
    @Test
    void aDeposedEtcdLeaderConfirmsNoRenewal() throws Exception {
        int deposed = cluster.awaitLeader();
        int next = (deposed + 1) % 3;
        int last = (deposed + 2) % 3;
        String server = cluster.hosts().get(deposed);
        try (Dcs dcs = EtcdTestSupport.connect(Map.of("host", server, "use_proxies", true));
                Client rawClient =
                        Client.builder().endpoints("http://" + server).build()) {
            Lease lease = grantLeaseWithKey(dcs);
            // Warm up (open the connection, load classes) before the timing-sensitive part of the test.
            EtcdTestSupport.eventually("a renewal with the raw etcd client", () -> confirms(rawClient, lease));

            cluster.freeze(deposed);
            EtcdTestSupport.eventually("another etcd leader is elected", () -> cluster.leaderExcluding(deposed)
                    .isPresent());
            cluster.partition();
            cluster.freeze(next);
            cluster.freeze(last);
            cluster.thaw(deposed);
            boolean etcdItselfConfirmed = confirms(rawClient, lease);
            for (int i = 0; i < 5; i++) {
                assertThat(confirms(dcs, lease)).isFalse();
            }
            System.out.println("The deposed etcd leader confirmed a raw keep-alive: " + etcdItselfConfirmed);

            cluster.thaw(next);
            cluster.thaw(last);
            cluster.heal();
            EtcdTestSupport.eventually("a definite renewal result", () -> {
                boolean renewed = dcs.renew(lease, SHORT);
                assertThat(dcs.readAll("/lost", CALL).get("/lost/a").isPresent())
                        .isEqualTo(renewed);
                return true;
            });
        }
    }

    /** Grants a lease that outlasts the test, attaches a key to it and renews it. */
    private static Lease grantLeaseWithKey(Dcs dcs) throws Exception {
        AtomicReference<Lease> lease = new AtomicReference<>();
        EtcdTestSupport.eventually("a lease with an attached key", () -> {
            lease.set(dcs.grant(Duration.ofSeconds(180), CALL));
            return dcs.put("/lost/a", new byte[0], Expect.anything(), Optional.of(lease.get()), CALL)
                            .written()
                    && dcs.renew(lease.get(), CALL);
        });
        return lease.get();
    }

    private static boolean confirms(Client rawClient, Lease lease) throws InterruptedException {
        try {
            LeaseKeepAliveResponse answer = rawClient
                    .getLeaseClient()
                    .keepAliveOnce(Leases.number(lease))
                    .get(400, TimeUnit.MILLISECONDS);
            return answer.getTTL() > 0;
        } catch (ExecutionException | TimeoutException e) {
            return false;
        }
    }

    private static boolean confirms(Dcs dcs, Lease lease) throws DcsRefusedException {
        try {
            return dcs.renew(lease, Duration.ofMillis(300));
        } catch (DcsRefusedException refused) {
            throw refused;
        } catch (DcsException notConfirmed) {
            return false;
        }
    }

    @Test
    void leavesNoNonDaemonThreadAfterClose() throws Exception {
        Dcs dcs = EtcdTestSupport.connect(startingAt(0));
        dcs.watch(Set.of("/lost/a"), () -> {});
        grantLeaseWithKey(dcs);
        dcs.close();
        EtcdTestSupport.eventually(
                "all non-daemon threads of the etcd client exit", () -> Thread.getAllStackTraces().keySet().stream()
                        .filter(thread -> !thread.isDaemon())
                        .noneMatch(
                                thread -> thread.getName().matches("(?i).*(netty|vert\\.x|etcd|grpc|globalEvent).*")));
    }
}
