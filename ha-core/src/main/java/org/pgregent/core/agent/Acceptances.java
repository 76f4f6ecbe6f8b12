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
 * Answers {@code POST /failsafe}, and keeps what this node has accepted. A request is answered on its own thread, because the loop may be
 * waiting for the store. One lock decides between {@link #accept} and {@link #mayBecomePrimary}: the later of the two is refused.
 */
public final class Acceptances {

    private static final Logger LOG = LoggerFactory.getLogger(Acceptances.class);

    /** A member answers from a look at its PostgreSQL that is younger than this. */
    private static final Duration AGE_OF_A_LOOK = Duration.ofSeconds(1);

    /** What the primary is told. */
    public enum Outcome {
        ACCEPTED,
        MODE_OFF,
        LEADS,
        UNKNOWN_CALLER,
        NOT_NOTED
    }

    /** @param binds for how long this node does not become primary, counted from the request's arrival */
    public record Answer(Outcome outcome, Duration binds) {}

    private record Observed(ClusterView cluster, NodeName me, Settings settings) {}

    private final Failsafe port;
    private final Clock clock;
    private final Map<NodeName, Acceptance> accepted = new TreeMap<>();
    private Optional<Observed> last = Optional.empty();
    private boolean leads;

    /** Guards {@link #noted}. The loop never waits for it. */
    private final ReentrantLock disk = new ReentrantLock();

    /** Empty after a failed write, which may or may not have replaced the note. */
    private Optional<Map<NodeName, Duration>> noted;

    /** What a former agent noted counts in full from now, because the machine may have a new monotonic clock. */
    Acceptances(Failsafe port, Clock clock) {
        this.port = port;
        this.clock = clock;
        Map<NodeName, Duration> former = port.noted();
        this.noted = Optional.of(former);
        long now = clock.monotonicNanos();
        former.forEach((name, ttl) -> accepted.put(name, new Acceptance(name, now, now + ttl.toNanos(), Map.of())));
    }

    /** From any thread. Blocks until the acceptance is on disk. */
    public Answer accept(NodeName primary, Map<String, Lsn> slots) {
        Answer answer = bind(primary, slots);
        if (answer.outcome() != Outcome.ACCEPTED) {
            return answer;
        }
        disk.lock();
        try {
            return note() ? answer : refused(Outcome.NOT_NOTED);
        } finally {
            disk.unlock();
        }
    }

    private synchronized Answer bind(NodeName primary, Map<String, Lsn> slots) {
        if (last.isEmpty() || !last.get().settings().failsafeMode()) {
            return refused(Outcome.MODE_OFF);
        }
        if (leads) {
            return refused(Outcome.LEADS);
        }
        ClusterView cluster = last.get().cluster();
        // An agent that was started during the outage may know no member. To accept only keeps it from leading.
        boolean known = cluster.failsafeMap().names(primary)
                || cluster.member(primary).isPresent()
                || !cluster.reachable()
                        && cluster.isBlank()
                        && cluster.failsafe().isEmpty();
        if (!known || primary.equals(last.get().me())) {
            return refused(Outcome.UNKNOWN_CALLER);
        }
        long now = clock.monotonicNanos();
        Duration ttl = last.get().settings().ttl();
        // If ttl was lowered since the last request, the primary still counts on the former one.
        long left = Optional.ofNullable(accepted.get(primary))
                .map(a -> a.untilNanos() - now)
                .orElse(0L);
        accepted.put(primary, new Acceptance(primary, now, now + Math.max(left, ttl.toNanos()), Map.copyOf(slots)));
        return new Answer(Outcome.ACCEPTED, ttl);
    }

    private static Answer refused(Outcome why) {
        return new Answer(why, Duration.ZERO);
    }

    /** Those that bind this node now. From any thread. */
    public synchronized List<Acceptance> binding() {
        accepted.values().removeIf(a -> clock.monotonicNanos() - a.untilNanos() >= 0);
        return List.copyOf(accepted.values());
    }

    /** Ends the acceptance of a node that has since answered that it is no primary: it needs the leader key to become one again. */
    synchronized void heard(PeerAnswers peers) {
        accepted.values()
                .removeIf(a -> !hasMoved(a.primary())
                        && peers.askedNanos()
                                .filter(at -> at - a.atNanos() > AGE_OF_A_LOOK.toNanos())
                                .isPresent()
                        && peers.answers().stream()
                                .anyMatch(p ->
                                        p.name().equals(a.primary()) && (p.down() || p.reachable() && !p.writable())));
    }

    /** Example: n1 is cut off from Kubernetes and deleted by force. The new pod n1 cannot speak for the old one, which still writes. */
    private boolean hasMoved(NodeName primary) {
        return last.map(Observed::cluster)
                .flatMap(cluster -> cluster.member(primary)
                        .flatMap(MemberView::apiUrl)
                        .filter(url ->
                                !url.equals(cluster.failsafeMap().apiUrls().getOrDefault(primary.value(), url))))
                .isPresent();
    }

    /** After each decision, before its action. */
    void observed(ClusterView cluster, NodeView node, Settings settings, boolean hasLeaderKey) {
        synchronized (this) {
            last = Optional.of(new Observed(cluster, node.name(), settings));
            leads = node.mayBeWritable() || cluster.reachable() && hasLeaderKey;
        }
        if (disk.tryLock()) {
            try {
                if (noted.isPresent() && binding().isEmpty()) {
                    note();
                }
            } finally {
                disk.unlock();
            }
        }
    }

    /** Before a task that makes PostgreSQL writable. If true, requests are refused until a pass sees that PostgreSQL takes no writes. */
    synchronized boolean mayBecomePrimary() {
        boolean free = binding().isEmpty();
        leads |= free;
        return free;
    }

    private boolean note() {
        Map<NodeName, Duration> wanted = new TreeMap<>();
        binding().forEach(a -> wanted.put(a.primary(), Duration.ofNanos(a.untilNanos() - a.atNanos())));
        try {
            if (!noted.equals(Optional.of(wanted))) {
                port.note(wanted);
                noted = Optional.of(wanted);
            }
            return true;
        } catch (IOException e) {
            LOG.warn("failsafe mode: the note of accepted primaries cannot be written: {}", e.toString());
            noted = Optional.empty();
            return false;
        }
    }
}
