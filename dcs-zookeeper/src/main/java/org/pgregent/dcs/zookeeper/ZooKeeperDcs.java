package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.nio.file.Path;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicReference;
import java.util.concurrent.locks.ReentrantLock;
import java.util.function.BooleanSupplier;
import org.apache.zookeeper.CreateMode;
import org.apache.zookeeper.KeeperException.Code;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The {@link Dcs} implementation for ZooKeeper: the lease is the session, and a leased key is an ephemeral node.
 * Heartbeats keep the session alive, but stop after one ttl without {@link #renew}, so a hung agent loses its keys.
 */
public final class ZooKeeperDcs implements Dcs {

    private static final Logger LOG = LoggerFactory.getLogger(ZooKeeperDcs.class);

    /** The maximum size of a value. ZooKeeper closes the connection if a whole request exceeds 1 MiB minus one byte. */
    static final int VALUE_BYTES_MAX = 1_000_000;

    private interface Work<T> {
        T in(Session session) throws DcsException, SessionEndedException;
    }

    private final ZooKeeperSettings settings;
    private final AtomicReference<Optional<KnownTree>> knownTree = new AtomicReference<>(Optional.empty());
    private final Path stateDir;
    private final Watches watches = new Watches();
    private final Sessions sessions;
    private final ReentrantLock granting = new ReentrantLock();
    private volatile long renewedNanos;
    private final Optional<InProcessServer> embedded;

    /** Creates a client without an embedded server. */
    public ZooKeeperDcs(ZooKeeperSettings settings, Path stateDir, Duration ttl) {
        this(settings, stateDir, ttl, Optional.empty());
    }

    /** {@link #close} also stops the embedded server. */
    ZooKeeperDcs(ZooKeeperSettings settings, Path stateDir, Duration ttl, Optional<InProcessServer> embedded) {
        this.embedded = embedded;
        this.settings = settings;
        this.stateDir = stateDir;
        Map<HostPort, BooleanSupplier> ownServer = new HashMap<>();
        embedded.ifPresent(server -> ownServer.put(server.clientAddress(), server::isServing));
        this.sessions = new Sessions(settings, stateDir, ttl, watches, ownServer);
    }

    @Override
    public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
        DcsDeadline deadline = DcsDeadline.in(timeout);
        // Reading a known tree at once is tested only with the version of ZooKeeper that is embedded.
        AtomicReference<Optional<KnownTree>> known =
                settings.ownsTree() ? knownTree : new AtomicReference<>(Optional.empty());
        return inAnySession(deadline, session -> new TreeReader(session, deadline).read(prefix, known));
    }

    @Override
    public WriteResult put(String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
            throws DcsException {
        DcsDeadline deadline = DcsDeadline.in(timeout);
        if (value.length > VALUE_BYTES_MAX) {
            throw new DcsRefusedException("the value of " + key + " has " + value.length
                    + " bytes, but ZooKeeper accepts " + VALUE_BYTES_MAX + " at most");
        }
        if (lease.isEmpty()) {
            return inAnySession(deadline, session -> new KeyWriter(session, key, deadline)
                    .put(value, expect, CreateMode.PERSISTENT));
        }
        return inSessionOf(lease.get(), session -> new KeyWriter(session, key, deadline)
                        .put(value, expect, CreateMode.EPHEMERAL))
                .orElseGet(WriteResult.LeaseGone::new);
    }

    @Override
    public WriteResult delete(String key, Expect expect, Duration timeout) throws DcsException {
        DcsDeadline deadline = DcsDeadline.in(timeout);
        return inAnySession(deadline, session -> new KeyWriter(session, key, deadline).delete(expect));
    }

    /**
     * Grants a session as the lease. The first call resumes the previous agent process's session, whatever its ttl. A
     * later call with another ttl opens a new session, and the old one expires with its keys.
     */
    @Override
    public Lease grant(Duration ttl, Duration timeout) throws DcsException {
        DcsDeadline deadline = DcsDeadline.in(timeout);
        if (ttl.compareTo(settings.slack().multipliedBy(2)) < 0) {
            throw new DcsRefusedException(
                    "a ttl of " + ttl.toMillis() + " ms is too short for ZooKeeper with a tick of "
                            + settings.tick().toMillis() + " ms, which may expire a session "
                            + settings.slack().toMillis()
                            + " ms early; raise ttl, or lower tickTime of the servers and tick_time here");
        }
        try {
            if (!granting.tryLock(Math.max(0, deadline.leftNanos()), TimeUnit.NANOSECONDS)) {
                throw new DcsUnavailableException("timed out waiting for a concurrent lease request to ZooKeeper");
            }
        } catch (InterruptedException e) {
            throw DcsDeadline.interrupted(e, "ZooKeeper");
        }
        try {
            return grantSession(ttl, deadline);
        } finally {
            granting.unlock();
        }
    }

    private Lease grantSession(Duration ttl, DcsDeadline deadline) throws DcsException {
        long before = System.nanoTime();
        while (true) {
            Session inUse = sessions.toLease();
            boolean inherited = sessions.isInherited(inUse);
            Session session = inherited || inUse.ttl().equals(ttl) ? inUse : sessions.openWithTtl(ttl);
            boolean used = session == inUse;
            try {
                session.awaitConnected(deadline);
                Duration negotiatedTtl = session.negotiatedTtl();
                if (!inherited && negotiatedTtl.compareTo(ttl) < 0) {
                    throw sessionTooShort(negotiatedTtl, ttl);
                }
                session.heartbeat().recordRenewal();
                // Connecting restarts the session's timeout, so a new connection need not wait for heartbeats. It must
                // still write, because LeaseAwareDatabase sees only renewals that are in the transaction log.
                if (session.connectedSinceNanos() - before < 0) {
                    confirm(session, deadline);
                } else {
                    commit(session, deadline);
                }
                session.saved().write(stateDir);
                sessions.use(session);
                used = true;
                renewedNanos = System.nanoTime();
                return new Lease(session.name(), negotiatedTtl, settings.slack());
            } catch (SessionEndedException ended) {
                LOG.info("Opening a new session: {}", ended.getMessage());
            } catch (IOException e) {
                throw new DcsRefusedException(
                        "could not save the ZooKeeper session in " + stateDir + "; make the directory writable", e);
            } finally {
                if (!used) {
                    session.detach();
                }
            }
        }
    }

    @Override
    public boolean renew(Lease lease, Duration timeout) throws DcsException {
        DcsDeadline deadline = DcsDeadline.in(timeout);
        return inSessionOf(lease, session -> renew(session, lease, deadline)).orElse(false);
    }

    private boolean renew(Session session, Lease lease, DcsDeadline deadline)
            throws DcsException, SessionEndedException {
        session.heartbeat().recordRenewal();
        session.awaitConnected(deadline);
        confirm(session, deadline);
        if (session.negotiatedTtl().compareTo(lease.ttl()) < 0) {
            refuseShortenedSession(session, lease, deadline);
            return false;
        }
        renewedNanos = System.nanoTime();
        return true;
    }

    /**
     * Each server limits the session timeout when the client connects to it, so the client tries another. Reconnecting
     * keeps the session alive, and with it the leader key. It is therefore closed when the lease would have expired.
     */
    private void refuseShortenedSession(Session session, Lease lease, DcsDeadline deadline) throws DcsException {
        DcsRefusedException tooShort = sessionTooShort(session.negotiatedTtl(), lease.ttl());
        if (System.nanoTime() - renewedNanos > lease.ttl().toNanos() && session.closeSession(deadline)) {
            return;
        }
        try {
            session.breakConnection();
        } catch (IOException e) {
            tooShort.addSuppressed(e);
        }
        throw tooShort;
    }

    private static DcsRefusedException sessionTooShort(Duration granted, Duration requested) {
        return new DcsRefusedException("ZooKeeper granted a session timeout of only " + granted.toMillis()
                + " ms instead of the requested " + requested.toMillis()
                + " ms; raise maxSessionTimeout of the servers (20 ticks by default, see tickTime) or lower ttl");
    }

    /** Confirms a renewal: waits until the ZooKeeper leader knows of a heartbeat, then commits a no-op write. */
    private static void confirm(Session session, DcsDeadline deadline) throws DcsException, SessionEndedException {
        if (!session.heartbeat().awaitProvable(deadline)) {
            session.awaitConnected(deadline);
            throw new DcsUnavailableException(
                    "the session's heartbeats had gaps, so its renewal was not confirmed within "
                            + deadline.timeout().toMillis() + " ms");
        }
        commit(session, deadline);
    }

    private static void commit(Session session, DcsDeadline deadline) throws DcsException, SessionEndedException {
        Code code = session.write(Replies.await(deadline, session.barrier()), deadline);
        // NOAUTH (no access to "/") also proves the session alive, because the write went through the quorum.
        if (code != Code.OK && code != Code.NOAUTH) {
            throw new DcsIndeterminateException("ZooKeeper returned " + code + " when renewing the lease");
        }
    }

    @Override
    public void revoke(Lease lease, Duration timeout) throws DcsException {
        DcsDeadline deadline = DcsDeadline.in(timeout);
        Optional<Session> session = sessions.of(lease);
        if (session.isEmpty()) {
            return;
        }
        try {
            session.get().awaitConnected(deadline);
            if (!session.get().closeSession(deadline)) {
                throw new DcsIndeterminateException("ZooKeeper did not confirm the closing of session " + lease.id());
            }
        } catch (SessionEndedException ended) {
            LOG.debug("Lease {} need not be revoked because it has already expired", lease.id(), ended);
        }
    }

    @Override
    public Watch watch(Set<String> keys, Runnable hint) {
        Watch watch = watches.register(keys, hint);
        try {
            Session session = sessions.current();
            // Without a connection, the watches are registered as soon as one is established.
            if (session.isConnected()) {
                watches.set(session, keys);
            }
        } catch (DcsUnavailableException closed) {
            LOG.debug("Not watching {} because the ZooKeeper client is closed", keys, closed);
        }
        return watch;
    }

    @Override
    public List<Server> servers(Duration timeout) {
        List<CompletableFuture<Server>> probes =
                embedded.map(InProcessServer::votingServers).orElse(settings.hosts()).stream()
                        .map(host -> CompletableFuture.supplyAsync(
                                () -> probe(host, timeout), probe -> new Thread(probe, "zookeeper-probe").start()))
                        .toList();
        return probes.stream().map(CompletableFuture::join).toList();
    }

    private Server probe(HostPort host, Duration timeout) {
        List<X509Certificate> presented = new ArrayList<>();
        return new Server(
                host,
                ServerStatus.of(host, sessions.tls, timeout, presented::add) == ServerStatus.SERVING,
                embedded.filter(own -> own.clientAddress().equals(host)).isPresent(),
                presented.stream().findFirst());
    }

    @Override
    public void close() {
        watches.clear();
        sessions.close();
        embedded.ifPresent(InProcessServer::close);
    }

    /**
     * Runs an operation in the ZooKeeper session of a lease. Returns empty if the session has expired. An expiry counts
     * only after a new ZooKeeper client has confirmed it.
     */
    private <T> Optional<T> inSessionOf(Lease lease, Work<T> work) throws DcsException {
        for (Optional<Session> session = sessions.of(lease); session.isPresent(); session = sessions.of(lease)) {
            try {
                return Optional.of(work.in(session.get()));
            } catch (SessionEndedException ended) {
                LOG.debug("ZooKeeper reports that the session of lease {} has expired", lease.id(), ended);
            }
        }
        return Optional.empty();
    }

    /** Runs an operation that needs no lease, and repeats it in a new session if the current one has expired. */
    private <T> T inAnySession(DcsDeadline deadline, Work<T> work) throws DcsException {
        while (true) {
            try {
                return work.in(sessions.current());
            } catch (SessionEndedException ended) {
                LOG.debug("The ZooKeeper session has expired; retrying the request in a new session", ended);
                if (deadline.isOver()) {
                    throw new DcsUnavailableException(
                            "the ZooKeeper session expired, and no new session could be opened before the timeout",
                            ended);
                }
            }
        }
    }
}
