package org.pgregent.host.net;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.time.Duration;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Supplier;

/**
 * Authenticates the accepted connections of one port, each on a thread of its own, so that a silent peer delays nobody
 * else. The whole handshake has a deadline, because a peer can defeat a read timeout with an occasional byte.
 * Thread-safe.
 */
public final class Handshakes {

    private static final System.Logger LOG = System.getLogger(Handshakes.class.getName());
    private static final int CONCURRENT_MAX = 32;

    /** The blocking part of a handshake. */
    @FunctionalInterface
    public interface Handshake {
        /** Returns normally if the connection is to stay open. */
        void run() throws IOException;
    }

    private final Duration deadline;
    private final Supplier<Set<InetAddress>> members;
    private final ConnectionLimit<Closeable> limit;

    /**
     * Limits the rate of handshakes from addresses outside the cluster. Each TLS handshake costs milliseconds of CPU
     * time, so a flood could keep the agent from renewing its lease.
     */
    private final RateLimit strangers = new RateLimit(20, 100, Duration.ofSeconds(1));

    /**
     * A separate allowance for each source's first attempts in a second, so that a few busy sources cannot lock out all
     * others.
     */
    private final RateLimit firstAttempts = new RateLimit(2, 200, Duration.ofSeconds(1));

    /** Bounds the threads, including those whose connection was displaced and which have not exited yet. */
    private final Semaphore threads = new Semaphore(2 * CONCURRENT_MAX);

    /**
     * Creates the limits for one port.
     *
     * @param deadline the time that a whole handshake may take
     * @param members returns the addresses of the cluster's members, which are preferred; must not block
     */
    public Handshakes(Duration deadline, Supplier<Set<InetAddress>> members) {
        this.deadline = deadline;
        this.members = members;
        this.limit = new ConnectionLimit<>(CONCURRENT_MAX, members, Handshakes::close);
    }

    /**
     * Registers a connection whose handshake the caller performs itself. The connection is closed unless it
     * authenticates before the deadline.
     *
     * @return a future that the caller must complete when the connection has authenticated or is closed; already done
     *     if the connection was refused
     */
    public CompletableFuture<Void> begin(Closeable connection, InetAddress from) {
        if (!from.isLoopbackAddress()
                && !members.get().contains(from)
                && !firstAttempts.tryAcquire(from)
                && !strangers.tryAcquire(from)) {
            close(connection);
            return CompletableFuture.completedFuture(null);
        }
        limit.add(connection, from);
        CompletableFuture<Void> end = new CompletableFuture<>();
        end.orTimeout(deadline.toNanos(), TimeUnit.NANOSECONDS).whenComplete((none, failure) -> {
            limit.remove(connection);
            if (failure != null) {
                LOG.log(
                        System.Logger.Level.DEBUG,
                        "Closing an unauthenticated connection from {0}: {1}",
                        from,
                        failure);
                close(connection);
            }
        });
        return end;
    }

    /**
     * Runs a blocking handshake on a new thread. Closing {@code connection} must abort the handshake without blocking.
     */
    public void start(Closeable connection, InetAddress from, Handshake handshake) {
        CompletableFuture<Void> end = begin(connection, from);
        if (end.isDone()) {
            return;
        }
        threads.acquireUninterruptibly();
        Thread thread = new Thread(
                () -> {
                    try {
                        handshake.run();
                        end.complete(null);
                    } catch (IOException | RuntimeException e) {
                        end.completeExceptionally(e);
                    } finally {
                        threads.release();
                    }
                },
                "handshake");
        thread.setDaemon(true);
        thread.start();
    }

    private static void close(Closeable connection) {
        try {
            connection.close();
        } catch (IOException e) {
            LOG.log(System.Logger.Level.DEBUG, "Could not close an unauthenticated connection", e);
        }
    }
}
