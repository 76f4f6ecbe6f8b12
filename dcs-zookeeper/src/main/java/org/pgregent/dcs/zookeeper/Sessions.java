package org.pgregent.dcs.zookeeper;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.BooleanSupplier;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.spi.Lease;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Holds this process's current ZooKeeper session and replaces it when necessary. Opening one does not block. */
final class Sessions {

    private static final Logger LOG = LoggerFactory.getLogger(Sessions.class);

    private static final Duration CLOSE_TIMEOUT = Duration.ofSeconds(2);

    private final ZooKeeperSettings settings;
    private final Path stateDir;
    private final Duration defaultTtl;
    private final Watches watches;
    final Optional<ZooKeeperTls> tls;
    private final ServerFinder finder;
    private Session current;
    private boolean leased;
    /** The ID of the session resumed from the previous agent process, until it is granted as a lease. */
    private Optional<String> inheritedSessionId = Optional.empty();

    private boolean closed;

    Sessions(
            ZooKeeperSettings settings,
            Path stateDir,
            Duration defaultTtl,
            Watches watches,
            Map<HostPort, BooleanSupplier> embedded) {
        this.settings = settings;
        this.stateDir = stateDir;
        this.defaultTtl = defaultTtl;
        this.watches = watches;
        this.tls = settings.tls().map(given -> new ZooKeeperTls(given, stateDir, "zookeeper-tls"));
        this.finder = new ServerFinder(tls, embedded);
    }

    /**
     * Returns a session for calls that need no lease. It never resumes a detached or saved session, because reads must
     * not keep ephemeral keys alive: an agent in a crash loop must lose its keys like an agent that is down.
     */
    synchronized Session current() throws DcsUnavailableException {
        requireOpen();
        replaceClientIfNeeded();
        if (current == null || current.isEnded() || current.isDetached()) {
            open(current == null ? defaultTtl : current.ttl(), Optional.empty());
        }
        return current;
    }

    /**
     * Returns the session to use as a lease. The first call resumes the saved session of the previous agent process,
     * which is safe because the caller is going to renew the lease.
     */
    synchronized Session toLease() throws DcsUnavailableException {
        requireOpen();
        if (!leased) {
            leased = true;
            Optional<SavedSession> saved = SavedSession.read(stateDir);
            if (saved.isPresent()) {
                LOG.info(
                        "Resuming ZooKeeper session {} of the previous agent process",
                        saved.get().name());
                open(saved.get().ttl(), saved);
                inheritedSessionId = Optional.of(saved.get().name());
            }
        }
        return current();
    }

    /**
     * Returns whether the session was resumed from the previous agent process and is not yet granted as a lease. It is
     * granted even if its ttl is not the requested one, because the leader key may still be attached to it.
     */
    synchronized boolean isInherited(Session session) {
        return inheritedSessionId.equals(Optional.of(session.name()));
    }

    /** Opens an additional session, which becomes the current one only through {@link #use}. */
    synchronized Session openWithTtl(Duration ttl) throws DcsUnavailableException {
        requireOpen();
        return new Session(settings, tls, finder, ttl, Optional.empty(), watches::connectionChanged);
    }

    /** Makes {@code next} the current session. The previous one is disconnected and expires with its keys. */
    synchronized void use(Session next) throws DcsUnavailableException {
        requireOpen();
        inheritedSessionId = Optional.empty();
        if (next != current) {
            current.detach();
            current = next;
        }
    }

    /**
     * Returns the session of the given lease, or empty if it has expired. A process has only one lease, so any other
     * lease counts as expired. A disconnected session is resumed, because it may still be alive.
     */
    synchronized Optional<Session> of(Lease lease) throws DcsUnavailableException {
        requireOpen();
        replaceClientIfNeeded();
        if (current == null || current.isEnded() || !current.name().equals(lease.id())) {
            return Optional.empty();
        }
        if (current.isDetached()) {
            open(current.ttl(), Optional.of(current.saved()));
        }
        return Optional.of(current);
    }

    /** Replaces a client that has stopped reconnecting, and resumes its session without extending the lease. */
    private void replaceClientIfNeeded() {
        if (current == null || current.isDetached() || !current.needsNewClient()) {
            return;
        }
        Session previous = current;
        SavedSession saved = previous.saved();
        LOG.info("Reconnecting to ZooKeeper to resume session {}", saved.name());
        open(previous.ttl(), saved.id() == 0 ? Optional.empty() : Optional.of(saved));
        current.heartbeat().inheritRenewal(previous.heartbeat());
    }

    private void open(Duration ttl, Optional<SavedSession> resumed) {
        if (current != null) {
            current.detach();
        }
        current = new Session(settings, tls, finder, ttl, resumed, watches::connectionChanged);
        if (resumed.isPresent()) {
            // Start the renewal timer, so that a resumed session and its keys expire unless the agent renews it.
            current.heartbeat().recordRenewal();
        }
    }

    private void requireOpen() throws DcsUnavailableException {
        if (closed) {
            throw new DcsUnavailableException("the connection to ZooKeeper was closed");
        }
    }

    /** Disconnects and waits up to 2 s for completion, so that the next agent can resume the session undisturbed. */
    void close() {
        Optional<Session> last;
        synchronized (this) {
            closed = true;
            last = Optional.ofNullable(current);
        }
        if (last.isPresent()) {
            try {
                last.get().detach().get(CLOSE_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            } catch (ExecutionException | TimeoutException e) {
                LOG.warn(
                        "The connection to ZooKeeper did not close within {} s; continuing",
                        CLOSE_TIMEOUT.toSeconds(),
                        e);
            }
        }
    }
}
