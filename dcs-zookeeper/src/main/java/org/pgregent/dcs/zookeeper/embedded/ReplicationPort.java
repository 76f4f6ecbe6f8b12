package org.pgregent.dcs.zookeeper.embedded;

import java.io.Closeable;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.net.Socket;
import java.net.SocketAddress;
import java.net.SocketException;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.Optional;
import java.util.Queue;
import java.util.concurrent.TimeUnit;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.host.net.Handshakes;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The port on which this server accepts its followers. ZooKeeper binds it only while it leads. At other times any local
 * user could take it, and the server would then win one election after another without being able to lead. This class
 * holds the port for as long as the server runs, and lends it to each term of leadership. Thread-safe.
 */
final class ReplicationPort {

    private static final Logger LOG = LoggerFactory.getLogger(ReplicationPort.class);

    /**
     * How long a follower's connection may wait for this server to become the leader. A follower can learn the result
     * of an election before the winner does. After this time, which matches ZooKeeper's retries on a closed port, the
     * follower is disconnected so that it looks for the real leader.
     */
    static final Duration EARLY_MAX = Duration.ofMillis(500);

    private static final Duration ACCEPT_RETRY_DELAY = Duration.ofMillis(100);

    /** Throws unless the connection comes from a server of this quorum. */
    interface Authenticator {
        void authenticate(Socket socket) throws IOException;
    }

    private final ServerSocket listener;
    private final Handshakes handshakes;
    private final Authenticator authenticator;
    private final Duration earlyMax;

    /** Guards the remaining fields. */
    private final Object lock = new Object();

    private final Queue<Socket> admitted = new ArrayDeque<>();
    private Optional<Term> term = Optional.empty();

    /** The listener must not be bound yet. */
    ReplicationPort(ServerSocket listener, Handshakes handshakes, Authenticator authenticator, Duration earlyMax) {
        this.listener = listener;
        this.handshakes = handshakes;
        this.authenticator = authenticator;
        this.earlyMax = earlyMax;
    }

    void bind(InetSocketAddress address) throws IOException {
        try {
            listener.setReuseAddress(true);
            listener.bind(address);
        } catch (IOException e) {
            listener.close();
            throw new IOException(
                    "cannot listen on " + new HostPort(address.getHostString(), address.getPort()) + " ("
                            + e.getMessage() + "): free that port, or correct zookeeper.embedded.servers",
                    e);
        }
        Thread thread = new Thread(this::acceptAll, "zookeeper-follower-gate");
        thread.setDaemon(true);
        thread.start();
    }

    InetAddress host() {
        return listener.getInetAddress();
    }

    /** Returns whether the port is open at this address. A name that cannot be resolved is taken to be unchanged. */
    boolean listensOn(InetSocketAddress address) {
        boolean sameHost = address.isUnresolved() || address.getAddress().equals(listener.getInetAddress());
        return !listener.isClosed() && sameHost && address.getPort() == listener.getLocalPort();
    }

    /** Returns the socket on which a leader accepts its authenticated followers. Closing it leaves the port bound. */
    ServerSocket beginTerm() throws IOException {
        Term next = new Term();
        synchronized (lock) {
            term = Optional.of(next);
            lock.notifyAll();
        }
        return next;
    }

    private void acceptAll() {
        try {
            while (!listener.isClosed()) {
                acceptOne();
            }
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        } finally {
            close();
        }
    }

    private void acceptOne() throws InterruptedException {
        try {
            Socket socket = listener.accept();
            handshakes.start(ZooKeeperInternals.transport(socket), socket.getInetAddress(), () -> {
                socket.setTcpNoDelay(true);
                authenticator.authenticate(socket);
                admit(socket);
            });
        } catch (IOException e) {
            // The port was closed, or the process has run out of file descriptors. This server cannot accept followers,
            // so it gives up its leadership.
            LOG.debug("Could not accept a follower of the embedded ZooKeeper server", e);
            endTerm();
            Thread.sleep(ACCEPT_RETRY_DELAY.toMillis());
        }
    }

    private void admit(Socket socket) throws SocketException {
        long deadline = System.nanoTime() + earlyMax.toNanos();
        synchronized (lock) {
            while (term.isEmpty()) {
                long left = deadline - System.nanoTime();
                if (left <= 0) {
                    throw new SocketException("this server does not lead");
                }
                awaitChange(left);
            }
            admitted.add(socket);
            lock.notifyAll();
        }
    }

    private void awaitChange(long nanos) throws SocketException {
        try {
            TimeUnit.NANOSECONDS.timedWait(lock, nanos);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new SocketException("interrupted while waiting on the replication port");
        }
    }

    private void endTerm() {
        synchronized (lock) {
            term = Optional.empty();
            admitted.forEach(ReplicationPort::release);
            admitted.clear();
            lock.notifyAll();
        }
    }

    void close() {
        release(listener);
        endTerm();
    }

    private static void release(Closeable socket) {
        try {
            socket.close();
        } catch (IOException e) {
            LOG.debug("Could not close {}", socket, e);
        }
    }

    /** The server socket for one term of leadership. It implements only the methods that ZooKeeper's leader uses. */
    private final class Term extends ServerSocket {

        Term() throws IOException {}

        @Override
        public Socket accept() throws IOException {
            synchronized (lock) {
                while (!isClosed()) {
                    if (!admitted.isEmpty()) {
                        return admitted.remove();
                    }
                    awaitChange(Long.MAX_VALUE);
                }
                throw new SocketException("this server no longer leads");
            }
        }

        @Override
        public void close() {
            synchronized (lock) {
                if (!isClosed()) {
                    endTerm();
                }
            }
        }

        @Override
        public boolean isClosed() {
            synchronized (lock) {
                return listener.isClosed() || !term.equals(Optional.of(this));
            }
        }

        @Override
        public SocketAddress getLocalSocketAddress() {
            return listener.getLocalSocketAddress();
        }
    }
}
