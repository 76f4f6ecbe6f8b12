package org.pgregent.rest.metrics;

import java.time.Duration;
import java.time.Instant;
import java.util.Collections;
import java.util.EnumMap;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.stop.PlannedStop;
import org.pgregent.operations.health.LastCommit;

/**
 * Measures the phases of the last failover and switchover from this agent's HA cycles. The timings are exact for the
 * new leader's own phases; other nodes see a phase change only in their next cycle.
 */
public final class LeaderChangeTimings {

    public enum Kind {
        FAILOVER,
        SWITCHOVER;

        public String label() {
            return name().toLowerCase(Locale.ROOT);
        }
    }

    /**
     * A completed leader change. {@code from} equals {@code to} if the same node became leader again. {@code phases}
     * holds the duration of each step, such as detection, checkpoint, stop, without_leader and promote.
     */
    public record LeaderChange(Kind kind, String from, String to, Instant began, Map<String, Duration> phases) {

        public LeaderChange {
            phases = Collections.unmodifiableMap(new LinkedHashMap<>(phases));
        }

        public Map<String, Double> secondsByPhase() {
            Map<String, Double> seconds = new LinkedHashMap<>();
            phases.forEach((phase, time) -> seconds.put(phase, time.toMillis() / 1000.0));
            return seconds;
        }

        public Duration total() {
            return phases.values().stream().reduce(Duration.ZERO, Duration::plus);
        }
    }

    private static final class ChangeInProgress {
        private final String from;
        private final Instant began;
        private final Map<String, Duration> phases = new LinkedHashMap<>();
        private Kind kind = Kind.FAILOVER;
        private String phase;
        private long sinceNanos;

        ChangeInProgress(String from, Cycle cycle, String phase) {
            this.from = from;
            this.began = cycle.wall();
            this.phase = phase;
            this.sinceNanos = cycle.atNanos();
        }

        void enter(String next, Cycle cycle) {
            if (!next.equals(phase)) {
                phases.merge(phase, Duration.ofNanos(cycle.atNanos() - sinceNanos), Duration::plus);
                phase = next;
                sinceNanos = cycle.atNanos();
            }
        }
    }

    private final NodeName me;
    private final LastCommit lastCommit = new LastCommit();
    private volatile Map<Kind, LeaderChange> last = Map.of();
    private Optional<String> leader = Optional.empty();
    private Optional<ChangeInProgress> inProgress = Optional.empty();

    public LeaderChangeTimings(NodeName me) {
        this.me = me;
    }

    public Map<Kind, LeaderChange> last() {
        return last;
    }

    /** Returns the leader change that this cycle has completed, if any. */
    public Optional<LeaderChange> onCycle(Cycle cycle) {
        lastCommit.onCycle(cycle);
        ClusterView cluster = cycle.cluster();
        if (!cluster.reachable()) {
            return Optional.empty();
        }
        Optional<String> now = cluster.leader().map(l -> l.name().value());
        Optional<PlannedStop> handover = cycle.decision().memory().handover().stop();
        if (now.isPresent() && now.equals(leader) && inProgress.isEmpty() && handover.isEmpty()) {
            return Optional.empty();
        }
        if (now.isPresent() && handover.isPresent() && now.get().equals(me.value())) {
            enter(handover.get().phase().name().toLowerCase(Locale.ROOT), cycle);
        } else if (now.isEmpty()) {
            enter("without_leader", cycle);
        } else if (now.equals(leader)
                && inProgress
                        .map(c -> !c.phases.containsKey("without_leader") && !c.phase.equals("without_leader"))
                        .orElse(false)) {
            // The old leader never released the leader key, so the switchover was abandoned. Discard its timings.
            inProgress = Optional.empty();
        } else {
            enter("promote", cycle);
            leader = now;
            if (takesWrites(cycle, now.get())) {
                return finish(cycle, now.get());
            }
        }
        return Optional.empty();
    }

    /** Starts timing the given phase of a leader change. The election of a cluster's first leader is not timed. */
    private void enter(String phase, Cycle cycle) {
        if (inProgress.isEmpty()) {
            inProgress = leader.map(from -> new ChangeInProgress(from, cycle, phase));
            // If the old leader's member key is gone too, writes stopped long before the leader key expired. Count the
            // time since the last commit as the detection phase.
            inProgress
                    .filter(change -> cycle.cluster().members().stream()
                            .noneMatch(member -> member.name().value().equals(change.from)))
                    .ifPresent(change -> change.phases.put(
                            "detection", lastCommit.ago(cycle.atNanos()).orElseThrow()));
        } else {
            inProgress.get().enter(phase, cycle);
        }
        boolean switchoverRequested = cycle.cluster()
                .failover()
                .map(Versioned::value)
                .filter(request ->
                        request.isSwitchover() && request.scheduledAt().isEmpty())
                .isPresent();
        if (switchoverRequested) {
            inProgress.ifPresent(c -> c.kind = Kind.SWITCHOVER);
        }
    }

    private boolean takesWrites(Cycle cycle, String now) {
        return now.equals(me.value())
                ? cycle.node().postgres().isPrimary()
                : cycle.cluster()
                        .leaderMember()
                        .map(member -> member.isRunning() && member.reportsPrimary())
                        .orElse(false);
    }

    private Optional<LeaderChange> finish(Cycle cycle, String to) {
        Optional<LeaderChange> finished = inProgress.map(done -> {
            done.enter("", cycle);
            return new LeaderChange(done.kind, done.from, to, done.began, done.phases);
        });
        finished.ifPresent(change -> {
            Map<Kind, LeaderChange> next = new EnumMap<>(Kind.class);
            next.putAll(last);
            next.put(change.kind(), change);
            last = Collections.unmodifiableMap(next);
        });
        inProgress = Optional.empty();
        return finished;
    }
}
