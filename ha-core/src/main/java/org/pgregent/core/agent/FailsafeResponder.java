package org.pgregent.core.agent;

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.locks.ReentrantLock;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.FailsafeView.Acceptance;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Failsafe;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Answers {@code POST /failsafe}. To accept a primary is to promise it that this node will not promote for one ttl.
 * Requests are answered on their own threads, because the HA loop may be waiting for the DCS. {@link #accept} and
 * {@link #mayBecomePrimary} share a lock, so this node never both accepts a primary and promotes.
 */
public final class FailsafeResponder {

    private static final Logger LOG = LoggerFactory.getLogger(FailsafeResponder.class);

    /** The maximum age of the PostgreSQL status that a member reports through its REST API. */
    private static final Duration MAX_STATUS_AGE = Duration.ofSeconds(1);

    public enum Outcome {
        ACCEPTED,
        MODE_OFF,
        LEADS,
        UNKNOWN_CALLER,
        NOT_NOTED
    }

    /** {@code binds} is how long this node promises not to become primary, counted from the request's arrival. */
    public record Answer(Outcome outcome, Duration binds) {}

    private record Observed(ClusterView cluster, NodeName me, Settings settings) {}

    private final Failsafe port;
    private final Clock clock;
    private final Map<NodeName, Acceptance> accepted = new TreeMap<>();
    private Optional<Observed> last = Optional.empty();
    private boolean leads;

    /** Protects {@link #savedAcceptances}. The HA loop never blocks on this lock. */
    private final ReentrantLock diskLock = new ReentrantLock();

    /** The accepted primaries as saved on disk. Empty after a failed write, which leaves the file's content unknown. */
    private Optional<Map<NodeName, Duration>> savedAcceptances;

    /** Loads the saved promises not to promote. Each runs for its full time again, as a reboot resets the clock. */
    FailsafeResponder(Failsafe port, Clock clock) {
        this.port = port;
        this.clock = clock;
        Map<NodeName, Duration> former = port.loadAccepted();
        this.savedAcceptances = Optional.of(former);
        long now = clock.monotonicNanos();
        former.forEach((name, ttl) -> accepted.put(name, new Acceptance(name, now, now + ttl.toNanos(), Map.of())));
    }

    /** Handles POST /failsafe. Thread-safe; blocks until the promise not to promote is saved on disk. */
    public Answer accept(NodeName primary, Map<String, Lsn> slots) {
        Answer answer = promise(primary, slots);
        if (answer.outcome() != Outcome.ACCEPTED) {
            return answer;
        }
        diskLock.lock();
        try {
            return saveAcceptances() ? answer : refused(Outcome.NOT_NOTED);
        } finally {
            diskLock.unlock();
        }
    }

    private synchronized Answer promise(NodeName primary, Map<String, Lsn> slots) {
        if (last.isEmpty() || !last.get().settings().failsafeMode()) {
            return refused(Outcome.MODE_OFF);
        }
        if (leads) {
            return refused(Outcome.LEADS);
        }
        ClusterView cluster = last.get().cluster();
        // An agent started during a DCS outage may know no members, so it accepts any caller. This is safe, because
        // accepting only prevents this node from becoming primary.
        boolean knowsNoMembers =
                !cluster.reachable() && cluster.isBlank() && cluster.failsafe().isEmpty();
        boolean known =
                cluster.failsafeMap().names(primary) || cluster.member(primary).isPresent() || knowsNoMembers;
        if (!known || primary.equals(last.get().me())) {
            return refused(Outcome.UNKNOWN_CALLER);
        }
        long now = clock.monotonicNanos();
        Duration ttl = last.get().settings().ttl();
        // Never shorten an earlier promise not to promote: the primary relies on it even if ttl was lowered.
        long left = Optional.ofNullable(accepted.get(primary))
                .map(a -> a.untilNanos() - now)
                .orElse(0L);
        accepted.put(primary, new Acceptance(primary, now, now + Math.max(left, ttl.toNanos()), Map.copyOf(slots)));
        return new Answer(Outcome.ACCEPTED, ttl);
    }

    private static Answer refused(Outcome why) {
        return new Answer(why, Duration.ZERO);
    }

    /** Returns this node's unexpired promises to failsafe primaries that it will not promote. Thread-safe. */
    public synchronized List<Acceptance> activeAcceptances() {
        accepted.values().removeIf(a -> clock.monotonicNanos() - a.untilNanos() >= 0);
        return List.copyOf(accepted.values());
    }

    /**
     * Drops this node's promise not to promote once the primary that received it reports being stopped or read-only.
     * This is safe, because that node needs the leader key to become primary again.
     */
    synchronized void releaseDemotedPrimaries(PeerAnswers peers) {
        accepted.values()
                .removeIf(a -> !hasMoved(a.primary())
                        && peers.queriedNanos()
                                .filter(at -> at - a.atNanos() > MAX_STATUS_AGE.toNanos())
                                .isPresent()
                        && peers.answers().stream()
                                .anyMatch(p -> p.name().equals(a.primary())
                                        && (p.down() || (p.reachable() && !p.writable()))));
    }

    /**
     * Whether the primary's API URL in its member key differs from that in the /failsafe key. If so, the URL may belong
     * to a new Kubernetes pod, while the force-deleted old pod of the same name still accepts writes.
     */
    private boolean hasMoved(NodeName primary) {
        return last.map(Observed::cluster)
                .flatMap(cluster -> cluster.member(primary)
                        .flatMap(MemberView::apiUrl)
                        .filter(url ->
                                !url.equals(cluster.failsafeMap().apiUrls().getOrDefault(primary.value(), url))))
                .isPresent();
    }

    /** Stores the state used to answer POST /failsafe. Each HA cycle calls this before it executes its action. */
    void updateState(ClusterView cluster, NodeView node, Settings settings, boolean hasLeaderKey) {
        synchronized (this) {
            last = Optional.of(new Observed(cluster, node.name(), settings));
            boolean isConfirmedLeader = cluster.reachable() && hasLeaderKey;
            leads = node.mayBeWritable() || isConfirmedLeader;
        }
        if (diskLock.tryLock()) {
            try {
                if (savedAcceptances.isPresent() && activeAcceptances().isEmpty()) {
                    saveAcceptances();
                }
            } finally {
                diskLock.unlock();
            }
        }
    }

    /**
     * Returns true if every {@code POST /failsafe} that this node has accepted has expired. After returning true, this
     * node refuses such requests until an HA cycle finds that the local PostgreSQL is not writable.
     */
    synchronized boolean mayBecomePrimary() {
        boolean free = activeAcceptances().isEmpty();
        leads |= free;
        return free;
    }

    private boolean saveAcceptances() {
        Map<NodeName, Duration> wanted = new TreeMap<>();
        activeAcceptances().forEach(a -> wanted.put(a.primary(), Duration.ofNanos(a.untilNanos() - a.atNanos())));
        try {
            if (!savedAcceptances.equals(Optional.of(wanted))) {
                port.saveAccepted(wanted);
                savedAcceptances = Optional.of(wanted);
            }
            return true;
        } catch (IOException e) {
            LOG.warn("Refusing failsafe requests until they can be recorded in the state directory: {}", e.toString());
            savedAcceptances = Optional.empty();
            return false;
        }
    }
}
