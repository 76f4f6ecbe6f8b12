package org.pgregent.rest.status;

import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.agent.LocalNode;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.cluster.MemberFields;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.RestartPlan;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.WriteRight;
import org.pgregent.operations.health.FailsafeStatus;

/**
 * A snapshot of this node's state, from which one REST request is answered.
 *
 * @param lock whether this node considers itself the leader; lasts at most ttl after the last confirmed lease renewal
 * @param dcsFresh whether the DCS was read less than ttl ago
 * @param unlocked whether no leader is known or the cluster state is stale
 * @param optime the leader's last published WAL position; zero if unknown
 * @param alive whether HA cycles are running on time
 * @param unguarded whether this node cannot become leader, for example because its fencing (guard) process failed or
 *     its data directory is inaccessible; other members then ignore it in a leader election
 */
public record NodeStatus(
        String scope,
        NodeName name,
        Map<String, Object> tags,
        Map<String, Object> publishedTags,
        PostgresView postgres,
        String state,
        Role role,
        boolean lock,
        boolean dcsFresh,
        boolean paused,
        boolean unlocked,
        long dcsLastSeen,
        Lsn optime,
        long maximumLag,
        boolean alive,
        boolean unguarded,
        Optional<RestartPlan> plannedRestart,
        SyncStatus sync,
        FailsafeStatus failsafe,
        boolean standbyCluster) {

    /** Builds the status from the last HA cycle, {@code cycle}, which is empty until the first cycle has run. */
    public static NodeStatus of(
            LocalNode local,
            Optional<Cycle> cycle,
            PostgresView postgres,
            long nowNanos,
            Instant wall,
            long startedNanos) {
        ClusterView cluster = cycle.map(Cycle::cluster).orElse(ClusterView.UNKNOWN);
        Duration ttl = cycle.map(p -> p.settings().ttl()).orElse(Duration.ofSeconds(30));
        boolean everRead = cluster.readNanos() != 0;
        Duration age = Duration.ofNanos(nowNanos - cluster.readNanos());
        boolean fresh = everRead && age.compareTo(ttl) < 0;
        // Prefer the tags of the last HA cycle, because a reload may have changed them since startup.
        Tags tags = cycle.map(p -> p.node().tags()).orElse(local.tags());
        FailsafeStatus failsafe = cycle.map(p -> FailsafeStatus.of(p, nowNanos)).orElse(FailsafeStatus.OFF);
        Role role = postgres.role().orElseGet(() -> MemberFields.role(postgres));
        return new NodeStatus(
                local.scope(),
                local.name(),
                tags.all(),
                MemberFields.published(tags),
                postgres,
                state(cycle, postgres),
                cycle.map(p -> p.settings().roleOf(role, cluster.isLeader(local.name())))
                        .orElse(role),
                failsafe.leads()
                        || cycle.map(p -> leads(p, local.name(), fresh, nowNanos))
                                .orElse(false),
                fresh,
                cycle.map(p -> p.settings().paused()).orElse(false),
                !fresh || cluster.leader().isEmpty(),
                everRead ? wall.minus(age).getEpochSecond() : 0,
                cluster.optime().orElse(Lsn.ZERO),
                cycle.map(p -> p.settings().maximumLagOnFailover()).orElse(1_048_576L),
                isAlive(cycle, postgres, nowNanos, startedNanos, ttl),
                cycle.map(p -> p.node().guard().watchdogFailed()
                                || hasGuardFailed(p)
                                || p.node().postgres().dataDir() == DataDir.INACCESSIBLE
                                || p.failsafeBars(local.name()))
                        .orElse(false),
                cycle.flatMap(p -> p.decision().memory().restart().planned()),
                SyncStatus.of(cycle, postgres, fresh),
                failsafe,
                cycle.flatMap(p -> p.settings().standbyCluster()).isPresent());
    }

    private static boolean hasGuardFailed(Cycle cycle) {
        return !cycle.node().guard().alive()
                && cycle.decision().memory().fencing().guardTried().isPresent();
    }

    private static String state(Optional<Cycle> cycle, PostgresView postgres) {
        if (postgres.process() == Process.RUNNING && postgres.role().isEmpty()) {
            return "unknown";
        }
        return cycle.map(p -> MemberFields.state(p.node().with(p.node().tags(), postgres)))
                .orElse(
                        postgres.process() == Process.RUNNING
                                ? "running"
                                : postgres.isStopped() ? "stopped" : "starting");
    }

    /**
     * Returns whether the leader key names this node and is attached to its lease, the lease has not expired, and
     * PostgreSQL is not being fenced. In pause mode, the lease may have expired if the key was read recently.
     */
    private static boolean leads(Cycle cycle, NodeName name, boolean fresh, long nowNanos) {
        boolean ours = cycle.cluster()
                .leader()
                .filter(leader -> leader.name().equals(name))
                .filter(leader -> leader.leaseId().isEmpty()
                        || leader.leaseId().equals(cycle.node().lease().id()))
                .isPresent();
        WriteRight right = cycle.node().lease().writeRight();
        boolean running = right.exists() && right.untilNanos() - nowNanos > 0;
        boolean knownToBePaused = fresh && cycle.settings().paused();
        boolean leaseSuffices = running || knownToBePaused;
        return ours && leaseSuffices && !cycle.decision().memory().fencing().mustStop();
    }

    private static boolean isAlive(
            Optional<Cycle> cycle, PostgresView postgres, long nowNanos, long startedNanos, Duration ttl) {
        if (cycle.map(p -> p.settings().paused()).orElse(false)) {
            return true;
        }
        long planned =
                cycle.map(p -> p.atNanos() + p.decision().revisitIn().toNanos()).orElse(startedNanos);
        Duration timeout = postgres.isPrimary() ? ttl : ttl.multipliedBy(2);
        return planned + timeout.toNanos() - nowNanos > 0;
    }

    /** Returns whether PostgreSQL answered the status query. */
    public boolean answersSql() {
        return postgres.role().isPresent();
    }

    public boolean isRunning() {
        return state.equals("running");
    }

    /** Returns the highest WAL position that the leader is known to have reached. */
    public Lsn leaderPosition() {
        return Lsn.max(optime, postgres.wal().latestEnd().orElse(Lsn.ZERO));
    }

    public Lsn replayed() {
        return postgres.wal().replayed().orElse(Lsn.ZERO);
    }

    public Lsn received() {
        return postgres.wal().received().filter(lsn -> !lsn.isZero()).orElse(replayed());
    }
}
