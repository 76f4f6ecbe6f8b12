package org.pgregent.core.agent;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.function.Consumer;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.NumberKey;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.WriteRight;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Holds the last HA cycle and the recent decision changes. The HA loop thread writes; any thread may read. */
public final class StatusBoard {

    private static final Logger LOG = LoggerFactory.getLogger(StatusBoard.class);
    private static final int CHANGES_MAX = 100;

    /** The observed state and the decision of one HA cycle; {@code atNanos} is the decision's monotonic time. */
    public record Cycle(
            ClusterView cluster, NodeView node, Settings settings, Decision decision, long atNanos, Instant wall) {

        public WriteRight failsafeRight() {
            return decision.memory().fencing().failsafe().right();
        }

        /** Whether poolers and cooperating clients should hold new transactions, because the primary is drained. */
        public boolean holdsClients() {
            return decision.memory().drain().held().isPresent();
        }

        public boolean failsafeBars(NodeName name) {
            return decision.memory().fencing().failsafe().excludes(name, cluster, settings);
        }
    }

    /** A decision whose reason text differs from that of the previous HA cycle. */
    public record Change(Instant wall, String action, String because, String rule) {}

    private volatile Optional<Cycle> last = Optional.empty();
    private final Deque<Change> changes = new ArrayDeque<>();
    private final List<Consumer<Cycle>> listeners = new CopyOnWriteArrayList<>();
    private volatile Optional<ClusterView> remembered = Optional.empty();
    private String lastListenerError = "";

    /** Publishes an HA cycle to the listeners. Returns true if the reason text of the decision has changed. */
    boolean publish(Cycle cycle) {
        boolean changed = last.map(
                        p -> !p.decision().because().equals(cycle.decision().because()))
                .orElse(true);
        last = Optional.of(cycle);
        if (cycle.cluster().reachable()) {
            remembered = Optional.empty();
        }
        if (changed) {
            synchronized (changes) {
                changes.addLast(new Change(
                        cycle.wall(),
                        cycle.decision().action().getClass().getSimpleName(),
                        cycle.decision().because(),
                        cycle.decision().rule()));
                if (changes.size() > CHANGES_MAX) {
                    changes.removeFirst();
                }
            }
        }
        listeners.forEach(listener -> notifyListener(listener, cycle));
        return changed;
    }

    private void notifyListener(Consumer<Cycle> listener, Cycle cycle) {
        try {
            listener.accept(cycle);
        } catch (RuntimeException e) {
            if (!lastListenerError.equals(e.toString())) {
                LOG.error("An HA cycle listener failed; the agent continues", e);
            }
            lastListenerError = e.toString();
        }
    }

    public Optional<Cycle> last() {
        return last;
    }

    void remember(ClusterView cluster) {
        remembered = Optional.of(cluster);
    }

    /**
     * Returns the last cycle's cluster state or, until a cycle has read the DCS, the state saved by the previous agent.
     */
    public Optional<ClusterView> cluster() {
        return remembered.or(() -> last.map(Cycle::cluster));
    }

    /** Returns the current {@code retry_timeout}, the time limit for DCS calls outside the HA cycle. */
    public Duration retryTimeout() {
        return last.map(cycle -> cycle.settings().retryTimeout())
                .orElse(Duration.ofSeconds(NumberKey.RETRY_TIMEOUT.fallback()));
    }

    public List<Change> changes() {
        synchronized (changes) {
            return List.copyOf(changes);
        }
    }

    /** Adds a listener that the HA loop thread calls in every cycle. It must be quick; its exceptions are logged. */
    public void onCycle(Consumer<Cycle> listener) {
        listeners.add(listener);
    }
}
