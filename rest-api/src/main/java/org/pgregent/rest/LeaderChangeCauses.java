package org.pgregent.rest;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.NavigableMap;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentSkipListMap;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.decide.Action;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Versioned;
import org.pgregent.host.AtomicFiles;
import org.pgregent.rest.metrics.LeaderChangeTimings;
import org.pgregent.rest.metrics.LeaderChangeTimings.LeaderChange;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Records why the leader key was released or lost on each timeline, as far as this agent saw it. The /history key
 * cannot hold the cause, because Patroni defines its format, so each agent keeps a file. Thread-safe.
 */
public final class LeaderChangeCauses {

    private static final Logger LOG = LoggerFactory.getLogger(LeaderChangeCauses.class);
    private static final int ENTRIES_MAX = 100;

    private final Path file;
    private final LeaderChangeTimings timings;
    private final NavigableMap<Long, Object> byTimeline = new ConcurrentSkipListMap<>();
    private CompletableFuture<Void> saved = CompletableFuture.completedFuture(null);
    private Optional<String> lastCause = Optional.empty();
    private Optional<MemberView> leader = Optional.empty();
    private Optional<Timeline> timeline = Optional.empty();
    private Optional<Timeline> awaitingPhases = Optional.empty();

    public LeaderChangeCauses(Path file, NodeName name) {
        this.file = file;
        this.timings = new LeaderChangeTimings(name);
        try {
            Json.object(Files.readString(file))
                    .orElse(Map.of())
                    .forEach((number, cause) -> byTimeline.put(Long.valueOf(number), cause));
        } catch (NoSuchFileException e) {
            LOG.debug("No leader change has been recorded in {} yet", file);
        } catch (IOException | NumberFormatException e) {
            LOG.warn("Cannot read the causes of earlier leader changes from {}: {}", file, e.toString());
        }
    }

    /**
     * Returns, for each timeline, the {@code cause} of its end, whether this node was the {@code leader}, and the
     * seconds that the {@code phases} of the change took.
     */
    public Map<Long, Object> byTimeline() {
        return new TreeMap<>(byTimeline);
    }

    /** Returns the leader change that this cycle has completed, if any. */
    Optional<LeaderChange> onCycle(Cycle cycle) {
        recordCause(cycle);
        Optional<LeaderChange> completed = timings.onCycle(cycle);
        completed.ifPresent(this::recordPhases);
        return completed;
    }

    /** Only the HA loop's thread may call this. */
    Optional<String> lastCause() {
        return lastCause;
    }

    private void recordPhases(LeaderChange change) {
        if (awaitingPhases.map(ended -> byTimeline.get(ended.number())).orElse(null) instanceof Map<?, ?> recorded) {
            Map<Object, Object> entry = new LinkedHashMap<>(recorded);
            entry.put("phases", change.secondsByPhase());
            byTimeline.put(awaitingPhases.get().number(), entry);
            saveLater();
        }
        awaitingPhases = Optional.empty();
    }

    private void recordCause(Cycle cycle) {
        ClusterView cluster = cycle.cluster();
        if (!cluster.reachable()) {
            return;
        }
        Action action = cycle.decision().action();
        if (action instanceof Action.ReleaseLeadership || action instanceof Action.ReleaseAtPosition) {
            // A node that releases the key without having been promoted has not ended the timeline.
            if (leader.filter(last -> last.name().equals(cycle.node().name())).isPresent()) {
                record(cycle.node().name() + ": " + cycle.decision().because(), true);
            }
            return;
        }
        if (leader.isPresent() && !cluster.isLeader(leader.get().name())) {
            record(observedCause(cluster, leader.get()), false);
        } else if (leader.isPresent()) {
            leader = cluster.leaderMember().or(() -> leader);
        }
        cluster.leaderMember()
                .filter(member -> member.isRunning()
                        && member.reportsPrimary()
                        && member.timeline().isPresent())
                .ifPresent(primary -> {
                    leader = Optional.of(primary);
                    timeline = primary.timeline();
                    // The same primary has regained the key, so the recorded cause did not end its timeline.
                    if (byTimeline.remove(timeline.orElseThrow().number()) != null) {
                        saveLater();
                    }
                });
    }

    private static String observedCause(ClusterView cluster, MemberView lastSeen) {
        Optional<FailoverRequest> request = cluster.failover()
                .map(Versioned::value)
                .filter(key -> !key.isEmpty() && key.scheduledAt().isEmpty());
        MemberView former = cluster.member(lastSeen.name()).orElse(lastSeen);
        return request.map(key -> key.description() + " from " + former.name())
                .orElse(
                        former.isRunning() && former.reportsPrimary()
                                ? former.name()
                                        + " lost the leader key: its machine,"
                                        + " its agent or its connection to the DCS failed"
                                : "%s gave up the leader key; its PostgreSQL was in the state '%s'"
                                        .formatted(former.name(), former.state()));
    }

    private void record(String cause, boolean wasLeader) {
        byTimeline.put(timeline.orElseThrow().number(), Map.of("cause", cause, "leader", wasLeader));
        leader = Optional.empty();
        awaitingPhases = timeline;
        lastCause = Optional.of(cause);
        if (byTimeline.size() > ENTRIES_MAX) {
            byTimeline.pollFirstEntry();
        }
        saveLater();
    }

    /** Writes on another thread, because a slow disk must not delay a failover. */
    private void saveLater() {
        saved = saved.thenRunAsync(this::save, work -> new Thread(work, "leader-changes").start());
    }

    private void save() {
        try {
            AtomicFiles.write(file, Json.spaced(byTimeline), AtomicFiles.PRIVATE_FILE);
        } catch (IOException e) {
            LOG.warn("Cannot save the cause of the leader change to {}: {}", file, e.toString());
        }
    }
}
