package org.pgregent.dcs.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.zookeeper.embedded.Ensemble;

/**
 * Tests cases in which the ZooKeeper client library abandons a session, although the session (and thus the lease) still
 * exists on the servers.
 */
@Timeout(value = 300, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
class AbandonedSessionIT {

    private static final Duration CALL = Duration.ofSeconds(25);
    private static final String PROVIDERS = "org.apache.zookeeper.server.auth.";

    @TempDir
    private Path state;

    private ZooKeeperServer servers;

    @AfterEach
    void stop() throws IOException {
        if (servers != null) {
            servers.close();
        }
    }

    private Dcs connect(Map<String, Object> auth, Duration ttl) throws DcsException {
        Map<String, Object> section = Map.of("hosts", servers.hosts(), "tick_time", 500, "auth_data", auth);
        return new ZooKeeperProvider().connect(new DcsConfig("zookeeper", section, "n1", state, ttl));
    }

    private static void awaitRenewed(Dcs dcs, Lease lease) throws InterruptedException {
        Ensemble.await("a renewal", () -> {
            assertThat(dcs.renew(lease, CALL)).isTrue();
            return true;
        });
    }

    /**
     * After 4/3 of the TTL without a connection, the ZooKeeper client library declares its session expired. Restarted
     * servers, however, keep every session and restart its timeout. The lease must therefore still be renewable after
     * such an outage.
     */
    @Test
    void theLeaseSurvivesAClientSideSessionExpiry() throws Exception {
        Duration ttl = Duration.ofSeconds(15);
        servers = ZooKeeperServer.of(1).started();
        try (Dcs dcs = connect(Map.of(), ttl)) {
            Lease lease = dcs.grant(ttl, CALL);
            servers.killAll();
            long deadline = System.nanoTime() + ttl.multipliedBy(5).dividedBy(3).toNanos();
            while (System.nanoTime() - deadline < 0) {
                assertThatThrownBy(() -> dcs.renew(lease, Duration.ofMillis(500)))
                        .isInstanceOf(DcsException.class);
            }
            servers.started();
            awaitRenewed(dcs, lease);
        }
    }

    /** A primary that believed a single such answer would stop although it still holds the leader key. */
    @Test
    void theLeaseSurvivesAFalseReportOfItsExpiry() throws Exception {
        Duration ttl = Duration.ofSeconds(120);
        servers = ZooKeeperServer.of(1).started();
        int port = FreePorts.take();
        List<String> hosts = new ArrayList<>(servers.hosts());
        hosts.add("127.0.0.1:" + port);
        Map<String, Object> section = Map.of("hosts", hosts, "tick_time", 500);
        try (Dcs dcs = new ZooKeeperProvider().connect(new DcsConfig("zookeeper", section, "n1", state, ttl))) {
            Lease lease = dcs.grant(ttl, CALL);
            servers.killAll();
            rejectOneHandshake(port);
            servers.started();
            awaitRenewed(dcs, lease);
        }
    }

    private static void rejectOneHandshake(int port) throws IOException {
        try (ServerSocket listener = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
            while (true) {
                try (Socket client = listener.accept()) {
                    InputStream in = client.getInputStream();
                    // A handshake begins with its length, and a diagnostic probe with four letters.
                    if (in.read() == 0) {
                        // The response has a session timeout of 0 and a password of 16 zero bytes.
                        client.getOutputStream()
                                .write(ByteBuffer.allocate(41)
                                        .putInt(37)
                                        .putInt(20, 16)
                                        .array());
                        in.readAllBytes();
                        return;
                    }
                }
            }
        }
    }

    /**
     * A temporarily misconfigured server rejects the client's credentials. The client must retry and keep its lease.
     */
    @Test
    void retriesRejectedCredentials() throws Exception {
        Duration ttl = Duration.ofSeconds(120);
        servers = ZooKeeperServer.of(1)
                .with("authProvider.1", PROVIDERS + "EnsembleAuthenticationProvider")
                .started();
        try (Dcs dcs = connect(Map.of("ensemble", "any"), ttl)) {
            Lease lease = dcs.grant(ttl, CALL);
            servers.killAll();
            servers.with("authProvider.1", PROVIDERS + "IPAuthenticationProvider")
                    .started();
            Ensemble.await("the credentials are rejected", () -> {
                try {
                    return !dcs.renew(lease, CALL);
                } catch (DcsRefusedException e) {
                    return true;
                }
            });
            servers.killAll();
            servers.with("authProvider.1", PROVIDERS + "EnsembleAuthenticationProvider")
                    .started();
            awaitRenewed(dcs, lease);
        }
    }
}
