package org.pgregent.dcs.zookeeper;

import java.io.IOException;
import java.time.Duration;
import java.util.OptionalLong;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.apache.zookeeper.KeeperException.Code;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.host.net.OwnThreads;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Keeps a ZooKeeper session alive with frequent cheap reads (see {@link SessionLivenessProof}). It also switches
 * servers when one stops responding, and disconnects if the agent stops renewing, so that the session expires.
 */
final class Heartbeat {

    private static final Logger LOG = LoggerFactory.getLogger(Heartbeat.class);

    private final Session session;
    private final Duration interval;
    private final Duration forwardDelay;
    private final Duration responseTimeout;
    private final SessionLivenessProof livenessProof;
    private final ScheduledExecutorService thread;
    private volatile boolean leased;
    private volatile long renewedNanos;
    private volatile boolean unanswered;
    private volatile long unansweredSinceNanos;

    Heartbeat(Session session, ZooKeeperSettings settings) {
        this.session = session;
        this.interval = SessionLivenessProof.interval(settings.tick());
        this.forwardDelay = SessionLivenessProof.forwardDelay(settings.tick());
        this.responseTimeout = settings.responseTimeout(session.ttl());
        this.livenessProof = new SessionLivenessProof(settings.tick());
        this.thread = Executors.newSingleThreadScheduledExecutor(task -> {
            Thread daemon = new Thread(task, "zookeeper-heartbeat");
            daemon.setDaemon(true);
            return daemon;
        });
    }

    void start() {
        thread.scheduleWithFixedDelay(
                OwnThreads.despiteFullHeap(new ResilientTask(this::beat)),
                interval.toNanos(),
                interval.toNanos(),
                TimeUnit.NANOSECONDS);
    }

    void stop() {
        thread.shutdown();
    }

    /**
     * Records that the agent has renewed its lease. From the first call on, the heartbeat disconnects, and so lets the
     * session expire, if a whole ttl passes without another call.
     */
    void recordRenewal() {
        renewedNanos = System.nanoTime();
        leased = true;
    }

    /** Copies the renewal time from the session's previous client, so that reconnecting does not extend the lease. */
    void inheritRenewal(Heartbeat previous) {
        renewedNanos = previous.renewedNanos;
        leased = previous.leased;
    }

    void connectionChanged() {
        livenessProof.reset();
        unanswered = false;
    }

    /**
     * Waits until a recent heartbeat is certain to have reached the ZooKeeper leader. Followers forward heartbeats
     * within {@code forwardDelay}, so the wait ends once heartbeats have been answered without a gap for that long. A
     * slow server always causes gaps, so the wait also ends when {@code forwardDelay} has passed since the answer to a
     * new heartbeat. A new connection needs no wait. Returns false at the deadline or when disconnected. See
     * {@link SessionLivenessProof}.
     */
    boolean awaitProvable(DcsDeadline deadline) throws DcsException {
        long startNanos = System.nanoTime();
        OptionalLong forwardedAt = OptionalLong.empty();
        while (!deadline.isOver() && session.isConnected()) {
            if (livenessProof.isProvedByConnecting(session.acceptedAttemptNanos(), startNanos)) {
                return true;
            }
            if (forwardedAt.isEmpty() && livenessProof.answeredSince(startNanos)) {
                forwardedAt = OptionalLong.of(System.nanoTime() + forwardDelay.toNanos());
            }
            long now = System.nanoTime();
            long left = livenessProof.untilProofNanos(now);
            boolean wasForwarded = forwardedAt.isPresent() && now - forwardedAt.getAsLong() >= 0;
            if (left <= 0 || wasForwarded) {
                return true;
            }
            deadline.sleep(Math.min(left, interval.toNanos()), "ZooKeeper");
        }
        return false;
    }

    private void beat() {
        long now = System.nanoTime();
        if (leased && now - renewedNanos > session.ttl().toNanos()) {
            LOG.warn(
                    "ZooKeeper session {} was not renewed for {} s; disconnecting so that it expires",
                    session.name(),
                    session.ttl().toMillis() / 1000.0);
            session.detach();
        } else if (session.isConnected()) {
            if (unanswered && now - unansweredSinceNanos > responseTimeout.toNanos()) {
                switchServer();
            } else if (!livenessProof.maySkip(now)) {
                sendHeartbeat(now);
            }
        } else {
            session.diagnoseConnection();
        }
    }

    private void switchServer() {
        LOG.warn(
                "The ZooKeeper server did not answer within {} s; trying the next server",
                responseTimeout.toMillis() / 1000.0);
        unanswered = false;
        try {
            session.breakConnection();
        } catch (IOException e) {
            LOG.warn("Could not disconnect from the unresponsive ZooKeeper server; will retry", e);
        }
    }

    private void sendHeartbeat(long now) {
        if (!unanswered) {
            unansweredSinceNanos = now;
            unanswered = true;
        }
        long connection = session.connectedSinceNanos();
        session.send((client, answer) ->
                        client.checkExists().inBackground(answer).forPath("/"))
                .thenAccept(event -> {
                    boolean answered = event.getResultCode() == Code.OK.intValue()
                            || event.getResultCode() == Code.NOAUTH.intValue();
                    if (answered && session.isConnected() && connection == session.connectedSinceNanos()) {
                        livenessProof.answered(now, System.nanoTime());
                        unanswered = false;
                    }
                });
    }
}
