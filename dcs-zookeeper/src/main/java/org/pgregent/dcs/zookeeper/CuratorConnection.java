package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.apache.curator.framework.AuthInfo;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.framework.api.BackgroundCallback;
import org.apache.curator.framework.api.CuratorEvent;
import org.apache.curator.framework.api.transaction.CuratorOp;
import org.apache.zookeeper.KeeperException.Code;
import org.apache.zookeeper.Op;
import org.apache.zookeeper.OpResult;
import org.apache.zookeeper.Watcher;
import org.apache.zookeeper.ZooKeeper;
import org.apache.zookeeper.client.ZKClientConfig;
import org.pgregent.dcs.spi.HostPort;

/**
 * The Curator client of a {@link Session}. Curator normally opens a new session when one expires, and abandons a
 * session based on its own clock. To prevent both, this class gives Curator the same ZooKeeper handle every time.
 */
final class CuratorConnection implements OrderedHosts.Client {

    private static final int PREPARE_MIN_MS = 2000;

    interface Call {
        void send(CuratorFramework curator, BackgroundCallback answer) throws Exception;
    }

    private final ZooKeeperSettings settings;
    private final Optional<ZooKeeperTls> tls;
    private final int ttlMs;
    private final Optional<SavedSession> resumed;
    private final Watcher events;
    private final OrderedHosts hosts;
    private final CuratorFramework curator;
    private volatile ResumableZooKeeper handle;
    private volatile long openedNanos;
    private volatile boolean connectedOnce;

    /** {@code events} receives connection events on ZooKeeper's event thread and must not block. */
    CuratorConnection(
            ZooKeeperSettings settings,
            Optional<ZooKeeperTls> tls,
            ServerFinder finder,
            Duration ttl,
            Optional<SavedSession> resumed,
            Watcher events) {
        this.settings = settings;
        this.tls = tls;
        this.ttlMs = Math.toIntExact(ttl.toMillis());
        this.resumed = resumed;
        this.events = events;
        this.hosts = new OrderedHosts(settings.hosts(), ttl, finder, this);
        this.curator = client();
    }

    private CuratorFramework client() {
        ZKClientConfig config = new ZKClientConfig();
        config.setProperty(ZKClientConfig.ENABLE_CLIENT_SASL_KEY, "false");
        tls.ifPresent(files -> files.configure(config));
        List<AuthInfo> auth = settings.authData().entrySet().stream()
                .map(entry -> new AuthInfo(entry.getKey(), entry.getValue()))
                .toList();
        CuratorFrameworkFactory.Builder builder = CuratorFrameworkFactory.builder()
                .connectString(hosts.toString())
                .ensembleTracker(false)
                .sessionTimeoutMs(ttlMs)
                .connectionTimeoutMs(ttlMs)
                .retryPolicy((count, elapsed, sleeper) -> false)
                .dontUseContainerParents()
                .maxCloseWaitMs(500)
                .zkClientConfig(config)
                .aclProvider(settings.aclProvider())
                .zookeeperFactory(new SingleHandle(this::handle));
        if (!auth.isEmpty()) {
            builder.authorization(auth);
        }
        return builder.build();
    }

    @Override
    public void beforeConnect(HostPort server) {
        ReconnectDelay.skip();
        if (!isClosed()) {
            tls.ifPresent(files -> files.beforeConnect(server, Math.max(PREPARE_MIN_MS, ttlMs / 6)));
        }
    }

    @Override
    public boolean isClosed() {
        ResumableZooKeeper current = handle;
        return current != null && !current.getState().isAlive();
    }

    OptionalLong acceptedAttemptNanos() {
        return hosts.acceptedAttemptNanos();
    }

    private synchronized ResumableZooKeeper handle(Watcher curatorsWatcher, ZKClientConfig config) throws IOException {
        if (handle == null) {
            Watcher watcher = event -> {
                connectedOnce |= event.getState() == Watcher.Event.KeeperState.SyncConnected;
                curatorsWatcher.process(event);
                events.process(event);
            };
            openedNanos = System.nanoTime();
            handle = resumed.isPresent()
                    ? new ResumableZooKeeper(hosts, resumed.get(), watcher, config)
                    : new ResumableZooKeeper(hosts, ttlMs, watcher, config);
        }
        return handle;
    }

    void start() {
        curator.start();
    }

    /** Returns the session ID, or {@code 0} if a new session has not connected yet. */
    long sessionId() {
        ResumableZooKeeper current = handle;
        return resumed.map(SavedSession::id).orElseGet(() -> current == null ? 0 : current.getSessionId());
    }

    byte[] sessionPassword() {
        return handle.getSessionPasswd();
    }

    Duration negotiatedTtl() {
        return Duration.ofMillis(handle.getSessionTimeout());
    }

    /**
     * Returns whether the server really expired the session. The client library also reports an expiry on its own,
     * after 4/3 of the ttl without a response. Only a real expiry sets the handle's session timeout to 0. But that
     * timeout is also 0 before the first connection. In that case an expiry counts as real only within the first ttl,
     * when the library cannot have reported one yet. The method is synchronized because an expiry may be reported while
     * {@link #handle} is still creating the handle.
     */
    synchronized boolean isExpiredByServer() {
        if (handle.getState() != ZooKeeper.States.CLOSED) {
            return true;
        }
        if (handle.getSessionTimeout() > 0) {
            return false;
        }
        return connectedOnce || System.nanoTime() - openedNanos < TimeUnit.MILLISECONDS.toNanos(ttlMs);
    }

    CuratorFramework curator() {
        return curator;
    }

    /** Sends a request without waiting for a connection, so the result may be a connection loss. */
    CompletableFuture<CuratorEvent> send(Call call) {
        CompletableFuture<CuratorEvent> answer = new CompletableFuture<>();
        try {
            call.send(curator, (client, event) -> answer.complete(event));
        } catch (Exception e) {
            if (e instanceof InterruptedException) {
                Thread.currentThread().interrupt();
            }
            answer.completeExceptionally(e);
        }
        return answer;
    }

    CompletableFuture<CuratorEvent> multi(List<CuratorOp> operations) {
        return send(
                (client, answer) -> client.transaction().inBackground(answer).forOperations(operations));
    }

    /**
     * Sends a no-op write. Its response means that the quorum has committed it, so later reads see all earlier writes.
     * The check is wrapped in a transaction because the connected server would answer a plain read locally.
     */
    CompletableFuture<CuratorEvent> barrier() {
        try {
            return multi(List.of(curator.transactionOp().check().forPath("/")));
        } catch (Exception e) {
            return CompletableFuture.failedFuture(e);
        }
    }

    /** Sends several reads as one request, which Curator cannot do. The list is empty if the request has failed. */
    CompletableFuture<List<OpResult>> readTogether(List<Op> reads) {
        CompletableFuture<List<OpResult>> answer = new CompletableFuture<>();
        handle.multi(
                reads, (code, path, context, results) -> answer.complete(results == null ? List.of() : results), null);
        return answer;
    }

    void breakConnection() throws IOException {
        handle.breakConnection();
    }

    /** Requests that the server close the session. The caller may cancel the returned future after a timeout. */
    CompletableFuture<Code> closeSession() {
        CompletableFuture<Code> code = new CompletableFuture<>();
        ResumableZooKeeper current = handle;
        Thread closing = inBackground("zookeeper-close", () -> {
            try {
                code.complete(current.closeSession());
            } catch (InterruptedException e) {
                code.complete(Code.OPERATIONTIMEOUT);
            }
        });
        code.whenComplete((result, failure) -> {
            if (code.isCancelled()) {
                closing.interrupt();
            }
        });
        return code;
    }

    /** Disconnects without closing the session, in the background because a DNS lookup may block the client. */
    CompletableFuture<Void> disconnect() {
        CompletableFuture<Void> disconnected = new CompletableFuture<>();
        inBackground("zookeeper-disconnect", () -> {
            try {
                if (handle != null) {
                    handle.disconnect();
                }
                curator.close();
            } finally {
                disconnected.complete(null);
            }
        });
        return disconnected;
    }

    private static Thread inBackground(String name, Runnable work) {
        Thread thread = new Thread(work, name);
        thread.setDaemon(true);
        thread.start();
        return thread;
    }
}
