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

/** What the last pass saw and decided, and the last changes of mind. Written by the agent's thread, read by any. */
public final class StatusBoard {

    private static final Logger LOG = LoggerFactory.getLogger(StatusBoard.class);
    private static final int CHANGES_MAX = 100;

    /**
     * One pass.
     *
     * @param atNanos when it was decided, on the monotonic clock
     */
    public record Pass(
            ClusterView cluster, NodeView node, Settings settings, Decision decision, long atNanos, Instant wall) {

        /** Until when this primary may write without the store. */
        public WriteRight failsafeRight() {
            return decision.memory().fencing().failsafe().right();
        }

        /** Whether the failsafe key keeps this member from leading. */
        public boolean failsafeBars(NodeName name) {
            return decision.memory().fencing().failsafe().bars(name, cluster, settings);
        }
    }

    /** A decision whose sentence differs from the one before. */
    public record Change(Instant wall, String action, String because, String rule) {}

    private volatile Optional<Pass> last = Optional.empty();
    private final Deque<Change> changes = new ArrayDeque<>();
    private final List<Consumer<Pass>> listeners = new CopyOnWriteArrayList<>();
    private volatile Optional<ClusterView> remembered = Optional.empty();
    private String complained = "";

    /** True if the sentence changed. */
    boolean show(Pass pass) {
        boolean changed = last.map(
                        p -> !p.decision().because().equals(pass.decision().because()))
                .orElse(true);
        last = Optional.of(pass);
        if (changed) {
            synchronized (changes) {
                changes.addLast(new Change(
                        pass.wall(),
                        pass.decision().action().getClass().getSimpleName(),
                        pass.decision().because(),
                        pass.decision().rule()));
                if (changes.size() > CHANGES_MAX) {
                    changes.removeFirst();
                }
            }
        }
        listeners.forEach(listener -> tell(listener, pass));
        return changed;
    }

    private void tell(Consumer<Pass> listener, Pass pass) {
        try {
            listener.accept(pass);
        } catch (RuntimeException e) {
            if (!complained.equals(e.toString())) {
                LOG.error("the agent goes on, but a part that is told of each pass failed", e);
            }
            complained = e.toString();
        }
    }

    /** Empty before the first pass. */
    public Optional<Pass> last() {
        return last;
    }

    void remember(ClusterView cluster) {
        remembered = Optional.of(cluster);
    }

    /** The cluster as of the last HA cycle; before the first one, what a former process has saved. */
    public Optional<ClusterView> cluster() {
        return last.map(Pass::cluster).or(() -> remembered);
    }

    /** The time limit for DCS calls outside the HA cycle: {@code retry_timeout} as of the last cycle, or its default before the first. */
    public Duration retryTimeout() {
        return last.map(pass -> pass.settings().retryTimeout())
                .orElse(Duration.ofSeconds(NumberKey.RETRY_TIMEOUT.fallback()));
    }

    /** The last 100, oldest first. */
    public List<Change> changes() {
        synchronized (changes) {
            return List.copyOf(changes);
        }
    }

    /** Called after every pass on the agent's thread: it must be quick. What it throws is logged. */
    public void onPass(Consumer<Pass> listener) {
        listeners.add(listener);
    }
}
