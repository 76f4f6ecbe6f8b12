package org.pgregent.core.sim;

import java.util.Comparator;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SplittableRandom;
import org.pgregent.core.model.NodeRequest;

/**
 * Injects the faults that make a disk or the DCS go back in time, or split the cluster between two DCSs. Some promises
 * cannot be kept under them, so there is one at a time, and {@link #SUSPENDED} lists the invariants that do not apply
 * until the cluster has recovered. All others do, above all: one primary, no primary below the floor, and the last copy
 * is kept.
 */
final class Setbacks {

    static final Set<Fault> FAULTS = EnumSet.range(Fault.DISK_RESTORED, Fault.DISK_HANGS);

    private static final long SECOND = 1_000_000_000L;

    /**
     * Commits above the last floor may be lost, and so may those of which no copy is left. The lost WAL may hold a
     * promotion or a slot's position. An election may have to wait for the node with the commits.
     */
    private static final Set<String> LOST_WAL = Set.of(
            Invariant.SYNC_KEPT,
            Invariant.SYNC_COVERS,
            Invariant.SYNC_ELECTS,
            Invariant.STRICT_ON_TWO,
            Invariant.LOSS_IS_BOUNDED,
            Invariant.LOSSLESS_SWITCHOVER,
            Invariant.NO_CHANGE_SKIPPED,
            Invariant.LEADER_IN_TIME);

    /** The keys that these invariants judge by are outdated, or the primary writes them elsewhere. */
    private static final Set<String> WRONG_KEYS = Set.of(
            Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
            Invariant.ONLY_LEADER_WRITES,
            Invariant.SYNC_KEPT,
            Invariant.SYNC_COVERS,
            Invariant.SYNC_ELECTS,
            Invariant.LOSS_IS_BOUNDED,
            Invariant.PRE_PROMOTE_RESPECTED,
            Invariant.UNRESPONSIVE_STANDBY_REPLACED,
            Invariant.NO_CHANGE_SKIPPED,
            Invariant.LEADER_IN_TIME);

    private static final Map<Fault, Set<String>> SUSPENDED = Map.of(
            Fault.DISK_RESTORED, LOST_WAL,
            Fault.DAMAGED_WAL, LOST_WAL,
            Fault.DCS_RESTORED, WRONG_KEYS,
            Fault.SECOND_DCS, WRONG_KEYS,
            Fault.SCOPE_CHANGED, WRONG_KEYS,
            Fault.DISK_HANGS, Set.of(Invariant.LEADER_IN_TIME, Invariant.SYNC_ELECTS));

    private final SimCluster cluster;
    private final SplittableRandom random;
    private final Map<SimNode, Runnable> images = new HashMap<>();
    private Optional<Runnable> snapshot = Optional.empty();
    private Optional<Fault> current = Optional.empty();
    private long endsAt;
    private boolean healed;
    private long healthySince;
    private long operatorLooksAt;
    private boolean happened;

    Setbacks(SimCluster cluster) {
        this.cluster = cluster;
        this.random = new SplittableRandom(cluster.setup().seed() * 103 + 47);
    }

    boolean isUnderWay() {
        return current.isPresent();
    }

    boolean suspends(String invariant) {
        return current.isPresent() && SUSPENDED.get(current.get()).contains(invariant);
    }

    private long now() {
        return cluster.scheduler().now();
    }

    private long ttl() {
        return cluster.operator().longestTtl().toNanos();
    }

    /** The first call takes the image or the snapshot, and a later one restores it. */
    void inject(Fault fault, SimNode victim) {
        if (isUnderWay()
                || cluster.operator().isPaused()
                || cluster.otherSite().isMoving()
                || !cluster.hasConverged()) {
            return;
        }
        if (fault == Fault.DISK_RESTORED && !images.containsKey(victim)) {
            cluster.nodes().forEach(node -> images.put(node, image(node)));
        } else if (fault == Fault.DCS_RESTORED && snapshot.isEmpty()) {
            snapshot = Optional.of(cluster.dcs().snapshot());
        } else if (fault == Fault.DISK_RESTORED) {
            begin(fault, victim, 3 * ttl());
            restoreDisk(victim);
        } else {
            // With a network fault on top of one of these, no agent could know of the primary or of its commits.
            current = Optional.of(fault);
            endsAt = Long.MAX_VALUE;
            cluster.faults().suspend();
            cluster.faults().healAll();
            whenCalm(fault, victim, 0);
        }
    }

    private void whenCalm(Fault fault, SimNode victim, int attempts) {
        cluster.scheduler().after(2 * ttl(), () -> {
            boolean calm = cluster.hasConverged()
                    && cluster.liveness().isDcsHealthy()
                    && cluster.nodes().stream().allMatch(node -> node.upNanos() > ttl() && node.noThreadsUntil < now());
            if (calm) {
                strike(fault, victim, cluster.primary().orElseThrow());
            } else if (attempts < 2) {
                whenCalm(fault, victim, attempts + 1);
            } else {
                current = Optional.empty();
                cluster.faults().resume();
            }
        });
    }

    private void strike(Fault fault, SimNode victim, SimNode primary) {
        switch (fault) {
            case DCS_RESTORED -> {
                begin(fault, primary, 3 * ttl());
                cluster.floors().forgetSince(now() - ttl());
                cluster.faults().mistakes().recordLeaderKeyLoss();
                snapshot.orElseThrow().run();
                snapshot = Optional.empty();
                if (random.nextBoolean()) {
                    cluster.faults().crashMachine(primary, now() + 3 * ttl());
                }
            }
            case DAMAGED_WAL -> {
                begin(fault, primary, 3 * ttl());
                damageWal(primary);
            }
            case DISK_HANGS -> hangDisk(primary);
            default -> {
                begin(fault, victim, 5 * ttl());
                misconfigure(victim, fault == Fault.SECOND_DCS, fault == Fault.SCOPE_CHANGED);
                cluster.scheduler().after(4 * ttl(), () -> misconfigure(victim, false, false));
            }
        }
    }

    private void begin(Fault fault, SimNode victim, long nanos) {
        cluster.trace().add(victim.name(), "FAULT " + fault);
        current = Optional.of(fault);
        endsAt = now() + nanos;
        healed = false;
        happened = true;
    }

    /** In half of the cases, the state directory is on another volume and keeps its files. */
    private Runnable image(SimNode node) {
        PgServer pg = node.postgres();
        Runnable data = pg.image();
        Optional<String> evidence = pg.evidence;
        boolean withState = random.nextBoolean();
        return () -> {
            data.run();
            pg.evidence = withState ? evidence : pg.evidence;
        };
    }

    private void restoreDisk(SimNode victim) {
        boolean powerFailure = random.nextInt(3) == 0;
        for (SimNode node : cluster.nodes()) {
            if (node == victim) {
                cluster.faults().crashMachine(node, now() + random.nextLong(random.nextBoolean() ? SECOND : 2 * ttl()));
            } else if (powerFailure) {
                cluster.faults().crashMachine(node, now() + 2 * ttl() + random.nextLong(ttl()));
            }
        }
        images.get(victim).run();
        images.clear();
    }

    private void damageWal(SimNode primary) {
        cluster.faults().crashMachine(primary, now() + 3 * ttl());
        SimNode standby = cluster.nodes()
                .get((primary.index() + 1 + random.nextInt(cluster.nodes().size() - 1))
                        % cluster.nodes().size());
        PgServer pg = standby.postgres();
        pg.damagedUpTo = pg.wal.lsn() + cluster.setup().commitBytes();
        pg.wal = pg.wal.backTo(Math.max(
                pg.wal.branch().start() + 1,
                pg.wal.lsn() - (1 + random.nextInt(300)) * cluster.setup().commitBytes()));
    }

    private void hangDisk(SimNode primary) {
        PgServer pg = primary.postgres();
        long limit = Setup.PRIMARY_START_TIMEOUT * SECOND
                + 4 * ttl()
                + cluster.setup().raceBackoff().toNanos();
        long lasts = random.nextBoolean() ? limit : random.nextLong(10 * SECOND);
        begin(Fault.DISK_HANGS, primary, lasts + SECOND);
        pg.hasDeadDisk = true;
        pg.readsWork = true;
        cluster.scheduler().after(lasts, () -> {
            if (cluster.primary().isPresent() != (lasts == limit)) {
                cluster.violated(
                        Invariant.HANGING_DISK_FAILS_OVER,
                        "after " + lasts / SECOND + " s, the primary is "
                                + cluster.primary().map(SimNode::name));
            }
            pg.diskIsBack();
        });
    }

    private void misconfigure(SimNode node, boolean secondDcs, boolean otherScope) {
        cluster.trace()
                .add(
                        "operator",
                        "restarts the agent of " + node.name()
                                + (secondDcs ? " with another DCS" : otherScope ? " with another scope" : ""));
        node.usesSecondDcs = secondDcs;
        node.basePath = otherScope ? "/service/typo" + now() : SimCluster.BASE;
        Faults.restartAfter(node, SECOND / 2);
    }

    void turn() {
        if (now() > operatorLooksAt) {
            operatorLooksAt = now() + 30 * SECOND;
            reinitializeKeptNodes();
        }
        if (!isUnderWay() || now() < endsAt) {
            return;
        }
        if (!healed) {
            healed = true;
            cluster.faults().suspend();
            cluster.faults().healAll();
            cluster.operator().emptyForeignDataDirectories();
            cluster.scheduler().after(Setup.PRIMARY_START_TIMEOUT * SECOND + 3 * ttl(), this::intervene);
        }
        healthySince = cluster.hasConverged() ? healthySince : now();
        if (now() - Math.max(healthySince, endsAt) > ttl()) {
            recovered();
        } else if (now() - endsAt > 900 * SECOND) {
            cluster.violated(
                    Invariant.CONVERGES,
                    "after " + current.orElseThrow() + ": "
                            + cluster.healthProblem().orElse(""));
        }
    }

    private void recovered() {
        cluster.trace().add("all", "the cluster has recovered from " + current.orElseThrow());
        current = Optional.empty();
        cluster.nodes().forEach(node -> node.postgres().damagedUpTo = 0);
        cluster.ledger().startOver();
        cluster.syncGuarantee().startOver();
        cluster.consumer().startOver();
        cluster.liveness().disturbed();
        cluster.faults().resume();
    }

    /** Follows the agents' advice. A cluster may need that only if no node can prove that it has the commits. */
    private void intervene() {
        if (!isUnderWay() || !healed || cluster.hasConverged()) {
            return;
        }
        Optional<SimNode> primary = cluster.primary();
        if (primary.isPresent()) {
            // A primary that was restored to a state above the floor continues its timeline, which pg_rewind cannot
            // undo.
            cluster.nodes().stream()
                    .filter(node -> node.postgres().wal != null
                            && !node.postgres().wal.isPrefixOf(primary.get().postgres().wal))
                    .forEach(node -> cluster.nodeRequests().submit(node, new NodeRequest.Reinitialize(false, true)));
        } else if (cluster.nodes().stream()
                        .anyMatch(node -> Liveness.REASONS.stream().anyMatch(node::reports))
                && SUSPENDED.get(current.orElseThrow()) == LOST_WAL) {
            cluster.nodes().stream()
                    .filter(node -> node.postgres().isReplica() && !node.tags().noFailover())
                    .max(Comparator.comparing((SimNode node) ->
                                    node.postgres().wal.branch().timeline())
                            .thenComparing(node -> node.postgres().wal.lsn()))
                    .ifPresent(cluster.failoverRequests()::failOverTo);
        }
        cluster.scheduler().after(3 * ttl(), this::intervene);
    }

    /**
     * In any other run, a node that keeps its commits has refused an ordinary rejoin, and the cluster does not recover.
     */
    private void reinitializeKeptNodes() {
        if (happened
                || cluster.otherSite().isMoving()
                || cluster.faults().mistakes().wipedSince(now())) {
            for (SimNode node : cluster.nodes()) {
                if (!node.reports("so its data is kept")) {
                    continue;
                }
                if (isUnderWay() && !node.tags().noFailover() && random.nextBoolean()) {
                    cluster.failoverRequests().forceFailoverTo(node);
                } else {
                    cluster.nodeRequests().submit(node, new NodeRequest.Reinitialize(false, true));
                }
            }
        }
    }
}
