package org.pgregent.dcs.zookeeper;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Lease;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The one session this process has at a time. Opening is only the start of a connection, so nothing here blocks. */
final class Sessions {

    private static final Logger LOG = LoggerFactory.getLogger(Sessions.class);

    private static final Duration CLOSE = Duration.ofSeconds(2);

    private final ZooKeeperSettings settings;
    private final Path stateDir;
    private final Duration usualTtl;
    private final Watches watches;
    private final Optional<StoreTls> tls;
    private Session current;
    private boolean leased;
    /** The session that the former process left, until it is taken up as a lease. */
    private Optional<String> formers = Optional.empty();

    private boolean closed;

    Sessions(ZooKeeperSettings settings, Path stateDir, Duration usualTtl, Watches watches) {
        this.settings = settings;
        this.stateDir = stateDir;
        this.usualTtl = usualTtl;
        this.watches = watches;
        this.tls = settings.tls().map(given -> new StoreTls(given, stateDir, "zookeeper-tls"));
    }

    /**
     * The session in use, for calls that need no lease. If it is over, or there is none, a new one is opened. A session that was
     * put down because its lease was not renewed is left to expire: reading must not keep its keys alive. For the same reason the
     * session that the former process left is not taken up here. Example: an agent that reads at its start and then fails, again
     * and again, must lose its keys like one that does not start at all.
     */
    synchronized Session current() throws DcsUnavailableException {
        requireOpen();
        goOnIfForsaken();
        if (current == null || current.isEnded() || current.isPutDown()) {
            open(current == null ? usualTtl : current.ttl(), Optional.empty());
        }
        return current;
    }

    /**
     * The session for a lease: the first time the one that the former process left, if there is one; else the one in use. A
     * caller that asks for a lease is going to renew it.
     */
    synchronized Session toLease() throws DcsUnavailableException {
        requireOpen();
        if (!leased) {
            leased = true;
            Optional<SavedSession> saved = SavedSession.read(stateDir);
            if (saved.isPresent()) {
                LOG.info(
                        "taking up session {} of the former process",
                        saved.get().name());
                open(saved.get().ttl(), saved);
                formers = Optional.of(saved.get().name());
            }
        }
        return current();
    }

    /**
     * Whether it comes from the former process and has not been given out here. Then it is given as it is, whatever its ttl: the
     * keys on it are those of a node that may act on them at this moment.
     */
    synchronized boolean isFormers(Session session) {
        return formers.equals(Optional.of(session.name()));
    }

    /** Begins a session with another ttl. The one in use stays so until {@link #use}. */
    synchronized Session another(Duration ttl) throws DcsUnavailableException {
        requireOpen();
        return new Session(settings, tls, ttl, Optional.empty(), watches::disturbed);
    }

    /** The former session is left to expire with its keys. */
    synchronized void use(Session next) throws DcsUnavailableException {
        requireOpen();
        formers = Optional.empty();
        if (next != current) {
            current.putDown();
            current = next;
        }
    }

    /**
     * The session that is this lease, unless it is over. One process has one lease, so any other lease of it is over. If it was
     * put down it is taken up again: its holder is back, and perhaps it is not over yet.
     */
    synchronized Optional<Session> of(Lease lease) throws DcsUnavailableException {
        requireOpen();
        goOnIfForsaken();
        if (current == null || current.isEnded() || !current.name().equals(lease.id())) {
            return Optional.empty();
        }
        if (current.isPutDown()) {
            open(current.ttl(), Optional.of(current.saved()));
        }
        return Optional.of(current);
    }

    /** With the same session, if there has been one. Reading must not give the lease more time before its next renewal. */
    private void goOnIfForsaken() {
        if (current == null || current.isEnded() || current.isPutDown() || !current.isForsaken()) {
            return;
        }
        Session former = current;
        SavedSession saved = former.saved();
        LOG.info("connecting to ZooKeeper anew, to go on with session {}", saved.name());
        open(former.ttl(), saved.id() == 0 ? Optional.empty() : Optional.of(saved));
        current.heartbeat().goOnFrom(former.heartbeat());
    }

    private void open(Duration ttl, Optional<SavedSession> resumed) {
        if (current != null) {
            current.putDown();
        }
        current = new Session(settings, tls, ttl, resumed, watches::disturbed);
        if (resumed.isPresent()) {
            // It has keys. Its holder has to say within a ttl that it wants them still.
            current.heartbeat().wanted();
        }
    }

    private void requireOpen() throws DcsUnavailableException {
        if (closed) {
            throw new DcsUnavailableException("this connection was closed");
        }
    }

    /** Waits a little for the connection to be gone, so that the next user of the session does not meet it. */
    void close() {
        Optional<Session> last;
        synchronized (this) {
            closed = true;
            last = Optional.ofNullable(current);
        }
        if (last.isPresent()) {
            try {
                last.get().putDown().get(CLOSE.toMillis(), TimeUnit.MILLISECONDS);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            } catch (ExecutionException | TimeoutException e) {
                LOG.warn("the connection to ZooKeeper has not ended within {}", CLOSE, e);
            }
        }
    }
}
