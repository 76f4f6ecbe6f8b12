package org.pgregent.dcs.etcd;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.Client;
import io.etcd.jetcd.ClientBuilder;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import org.pgregent.dcs.spi.DcsRefusedException;

/**
 * A reference-counted jetcd client for one server. After {@link #retire}, it is closed when the last call releases it,
 * so that one failed call does not abort concurrent calls.
 */
final class Connection {

    /** The interval of gRPC keepalive pings, which detect a frozen or unreachable server while no call is running. */
    private static final Duration KEEPALIVE_INTERVAL = Duration.ofSeconds(10);

    private static final Duration MIN_KEEPALIVE_TIMEOUT = Duration.ofSeconds(5);

    private final Endpoint server;
    private final Client client;
    private int users;
    private boolean retired;
    private boolean excused;
    private int unanswered;
    private volatile boolean identified;

    private Connection(Endpoint server, Client client) {
        this.server = server;
        this.client = client;
    }

    /**
     * Creates a client for {@code address}; the certificate must match the host name of {@code server}. The keepalive
     * timeout grows with {@code ttl}, to tolerate slower servers.
     */
    static Connection open(Endpoint server, Endpoint address, Tls tls, Optional<EtcdSettings.Login> login, Duration ttl)
            throws DcsRefusedException {
        ClientBuilder builder = Client.builder()
                .target(DirectResolver.target(address))
                .authority(server.authority())
                .loadBalancerPolicy("pick_first")
                .waitForReady(false)
                // Disable jetcd's retries: the caller decides whether a failed request may be repeated.
                .retryMaxAttempts(0)
                .maxInboundMessageSize(Integer.MAX_VALUE)
                .keepaliveTime(KEEPALIVE_INTERVAL)
                .keepaliveTimeout(Collections.max(List.of(MIN_KEEPALIVE_TIMEOUT, ttl.dividedBy(6))))
                .executorService(new DirectExecutor())
                .interceptor(Attempt.INTERCEPTOR);
        if (server.tls()) {
            builder.sslContext(tls.load());
        }
        if (login.isPresent()) {
            builder.user(bytes(login.get().user())).password(bytes(login.get().password()));
        }
        return new Connection(server, builder.build());
    }

    private static ByteSequence bytes(String text) {
        return ByteSequence.from(text, StandardCharsets.UTF_8);
    }

    Endpoint server() {
        return server;
    }

    Client client() {
        return client;
    }

    boolean isIdentified() {
        return identified;
    }

    void markIdentified() {
        identified = true;
    }

    synchronized void use() {
        users++;
    }

    void release() {
        boolean last;
        synchronized (this) {
            users--;
            last = retired && users == 0;
        }
        if (last) {
            client.close();
        }
    }

    void retire() {
        boolean last;
        synchronized (this) {
            last = !retired && users == 0;
            retired = true;
        }
        if (last) {
            client.close();
        }
    }

    /** Closes the client immediately, even if calls are in progress. */
    void close() {
        synchronized (this) {
            retired = true;
        }
        client.close();
    }

    synchronized void recordResponse() {
        unanswered = 0;
    }

    /** Returns true only at the first call, so that a server that is always slow is given up. */
    synchronized boolean excuseOnce() {
        boolean first = !excused;
        excused = true;
        return first;
    }

    synchronized int recordFailure() {
        return ++unanswered;
    }
}
