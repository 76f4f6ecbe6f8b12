package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.Condition;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.Consumer;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.api.CuratorEvent;
import org.apache.curator.framework.api.transaction.CuratorOp;
import org.apache.zookeeper.KeeperException.Code;
import org.apache.zookeeper.Op;
import org.apache.zookeeper.OpResult;
import org.apache.zookeeper.WatchedEvent;
import org.apache.zookeeper.Watcher;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tracks one ZooKeeper session and interprets the result codes of its requests. The session is the DCS lease, so this
 * object never switches to another; it is unusable once the session has expired or was closed or detached.
 */
final class Session {

    private static final Logger LOG = LoggerFactory.getLogger(Session.class);

    /** The delay before retrying after an authentication failure, which may since have been fixed on the server. */
    private static final Duration AUTH_RETRY_DELAY = Duration.ofSeconds(5);

    private final ZooKeeperSettings settings;
    private final Duration ttl;
    private final Consumer<Session> connectionListener;
    private final boolean encrypted;
    private final CuratorConnection connection;
    private final RootAclInitializer rootAcls;
    private final ConnectionDiagnostics diagnostics;
    private final Heartbeat heartbeat;
    private final ReentrantLock lock = new ReentrantLock();
    private final Condition changed = lock.newCondition();
    private volatile boolean connected;
    private volatile boolean connectedOnce;
    private volatile boolean ended;
    private volatile boolean detached;
    private volatile boolean givenUp;
    private volatile boolean wrongCredentials;
    private volatile long refusedSinceNanos;
    private volatile long connectedSinceNanos;

    /** {@code connectionListener} is called on ZooKeeper's event thread and must not block. */
    Session(
            ZooKeeperSettings settings,
            Optional<ZooKeeperTls> tls,
            ServerFinder finder,
            Duration ttl,
            Optional<SavedSession> resumed,
            Consumer<Session> connectionListener) {
        this.settings = settings;
        this.encrypted = tls.isPresent();
        this.diagnostics = new ConnectionDiagnostics(new ServerProbe(settings, tls));
        this.ttl = ttl;
        this.connectionListener = connectionListener;
        this.heartbeat = new Heartbeat(this, settings);
        this.connection = new CuratorConnection(settings, tls, finder, ttl, resumed, this::onEvent);
        this.rootAcls = new RootAclInitializer(connection, settings.acls());
        connection.start();
        heartbeat.start();
    }

    private void onEvent(WatchedEvent event) {
        if (event.getType() != Watcher.Event.EventType.None || detached) {
            return;
        }
        lock.lock();
        try {
            switch (event.getState()) {
                case SyncConnected -> {
                    connectedSinceNanos = System.nanoTime();
                    connectedOnce = true;
                    connected = true;
                }
                case Expired -> {
                    connected = false;
                    if (connection.isExpiredByServer()) {
                        markEnded();
                    } else {
                        givenUp = true;
                    }
                }
                case AuthFailed -> {
                    refusedSinceNanos = System.nanoTime();
                    wrongCredentials = true;
                    connected = false;
                }
                default -> connected = false;
            }
            heartbeat.connectionChanged();
            if (connected) {
                diagnostics.connected();
            }
            changed.signalAll();
        } finally {
            lock.unlock();
        }
        if (connected && settings.ownsTree()) {
            rootAcls.restrictAccess();
        }
        connectionListener.accept(this);
    }

    private void markEnded() {
        if (!ended) {
            LOG.info("ZooKeeper reports that session {} has expired or was closed", name());
        }
        ended = true;
        connected = false;
        lock.lock();
        try {
            changed.signalAll();
        } finally {
            lock.unlock();
        }
    }

    static String name(long sessionId) {
        return Long.toHexString(sessionId);
    }

    /** Returns the session ID in hexadecimal, or {@code 0} if a new session has not connected yet. */
    String name() {
        return name(connection.sessionId());
    }

    Duration ttl() {
        return ttl;
    }

    boolean isEnded() {
        return ended;
    }

    boolean isDetached() {
        return detached;
    }

    /**
     * Returns whether the client has stopped reconnecting, although the session may still be alive on the server. A
     * server answers any handshake that it rejects with "expired", even for a live session.
     * So an expiry is final only when a new client is told the same.
     */
    boolean needsNewClient() {
        if (ended) {
            return connectedOnce;
        }
        boolean authenticationRetryIsDue =
                wrongCredentials && System.nanoTime() - refusedSinceNanos > AUTH_RETRY_DELAY.toNanos();
        return givenUp || authenticationRetryIsDue;
    }

    boolean isConnected() {
        return connected;
    }

    long connectedSinceNanos() {
        return connectedSinceNanos;
    }

    /** Returns the start time of the latest successful connection attempt. */
    OptionalLong acceptedAttemptNanos() {
        return connection.acceptedAttemptNanos();
    }

    Duration negotiatedTtl() {
        return connection.negotiatedTtl();
    }

    SavedSession saved() {
        return new SavedSession(connection.sessionId(), connection.sessionPassword(), ttl);
    }

    Heartbeat heartbeat() {
        return heartbeat;
    }

    void breakConnection() throws IOException {
        connection.breakConnection();
    }

    void awaitConnected(DcsDeadline deadline) throws DcsException, SessionEndedException {
        lock.lock();
        try {
            while (!connected) {
                requireAlive();
                long left = deadline.leftNanos();
                if (left <= 0 || givenUp) {
                    throw notConnected(deadline);
                }
                changed.awaitNanos(left);
            }
        } catch (InterruptedException e) {
            throw DcsDeadline.interrupted(e, "ZooKeeper");
        } finally {
            lock.unlock();
        }
    }

    DcsRefusedException accessDenied(String path) {
        String remedy = settings.ownsTree()
                ? "set the same " + settings.section() + ".embedded.secret on all agents"
                : "correct " + settings.section() + ".auth_data" + (encrypted ? " or .cert" : "")
                        + ", or the ACL of that node";
        return new DcsRefusedException("ZooKeeper denied access to " + path + ": " + remedy);
    }

    void diagnoseConnection() {
        diagnostics.probeIfDue();
    }

    private DcsException notConnected(DcsDeadline deadline) {
        String text = "no connection to ZooKeeper at " + settings.hosts() + " within "
                + deadline.timeout().toMillis() + " ms"
                + diagnostics.finding().map(finding -> ": " + finding.text()).orElse("");
        return diagnostics
                        .finding()
                        .map(ConnectionDiagnostics.Finding::permanent)
                        .orElse(false)
                ? new DcsRefusedException(text)
                : new DcsUnavailableException(text);
    }

    private void requireAlive() throws DcsException, SessionEndedException {
        if (wrongCredentials) {
            throw new DcsRefusedException(
                    "ZooKeeper rejected the credentials in " + settings.section() + ".auth_data: correct them");
        }
        if (ended) {
            throw new SessionEndedException(name());
        }
        if (detached) {
            throw new DcsUnavailableException("the connection to ZooKeeper was closed");
        }
    }

    CompletableFuture<CuratorEvent> send(CuratorConnection.Call call) {
        return connection.send(call);
    }

    CompletableFuture<CuratorEvent> multi(List<CuratorOp> operations) {
        return connection.multi(operations);
    }

    CompletableFuture<List<OpResult>> readTogether(List<Op> reads) {
        return connection.readTogether(reads);
    }

    CompletableFuture<CuratorEvent> barrier() {
        return connection.barrier();
    }

    CuratorFramework curator() {
        return connection.curator();
    }

    /** Returns the result code of a read. Throws after a timeout ({@code event} is null) or a connection loss. */
    Code read(CuratorEvent event) throws DcsException, SessionEndedException {
        Code code = checked(event);
        if (code == Code.CONNECTIONLOSS || code == Code.OPERATIONTIMEOUT || code == Code.SESSIONEXPIRED) {
            throw new DcsUnavailableException("the connection to ZooKeeper was lost");
        }
        return code;
    }

    /** Returns the result code of a write. After a timeout or a connection loss, throws an indeterminate error. */
    Code write(CuratorEvent event, DcsDeadline deadline) throws DcsException, SessionEndedException {
        if (event == null) {
            throw new DcsIndeterminateException(
                    "no answer from ZooKeeper within " + deadline.timeout().toMillis() + " ms");
        }
        Code code = checked(event);
        if (code == Code.CONNECTIONLOSS || code == Code.OPERATIONTIMEOUT || code == Code.SESSIONEXPIRED) {
            throw new DcsIndeterminateException("the connection to ZooKeeper was lost before it answered");
        }
        return code;
    }

    private Code checked(CuratorEvent event) throws DcsException, SessionEndedException {
        if (event == null) {
            throw new DcsUnavailableException("ZooKeeper did not answer before the timeout");
        }
        Code code = Code.get(event.getResultCode());
        switch (code) {
            case SESSIONEXPIRED -> {
                // A locally closed handle also returns this code; only an expiry reported by the server counts.
                if (!detached && connection.isExpiredByServer()) {
                    markEnded();
                    throw new SessionEndedException(name());
                }
            }
            case SESSIONMOVED ->
                throw new DcsUnavailableException(
                        "the ZooKeeper session has moved to another server; the request was not applied");
            case AUTHFAILED, SESSIONCLOSEDREQUIRESASLAUTH ->
                throw new DcsRefusedException(
                        "ZooKeeper rejected the credentials in " + settings.section() + ".auth_data: correct them");
            case UNIMPLEMENTED ->
                throw new DcsRefusedException("the ZooKeeper server is too old; version 3.6 or later is required");
            default -> {
                // All other result codes are returned to the caller, which interprets them.
            }
        }
        return code;
    }

    /** Closes the session on the server. Returns true if the server confirmed that the session no longer exists. */
    boolean closeSession(DcsDeadline deadline) throws DcsException {
        CompletableFuture<Code> answer = connection.closeSession();
        boolean closed;
        try {
            Code code = Replies.await(deadline, answer);
            closed = code == Code.OK || (code == Code.SESSIONEXPIRED && !detached && connection.isExpiredByServer());
        } finally {
            answer.cancel(true);
        }
        if (closed) {
            markEnded();
        }
        detach();
        return closed;
    }

    /** Disconnects without closing the session. Idempotent. A pending DNS lookup can delay the returned future. */
    CompletableFuture<Void> detach() {
        lock.lock();
        try {
            detached = true;
            connected = false;
            changed.signalAll();
        } finally {
            lock.unlock();
        }
        heartbeat.stop();
        CompletableFuture<Void> disconnected = connection.disconnect();
        connectionListener.accept(this);
        return disconnected;
    }
}
