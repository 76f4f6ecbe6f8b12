package org.pgregent.core.sim;

import java.time.Instant;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.function.Consumer;
import org.pgregent.core.cluster.RecoveryProof;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.QuorumRecovery;
import org.pgregent.core.model.RecoveryNotice;
import org.pgregent.core.model.RecoveryReport;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.sim.Branch.Point;

/**
 * All machines but one lose power, the operator runs {@code regent recover}, and the others return with their former
 * quorum. Machines and agents then restart at random, and the network between the sides comes and goes.
 */
final class MajorityLoss {

    static final List<Mutant> MUTANTS = List.of(
            mutant(
                    "recovery-is-ignored",
                    Invariant.REMOVED_STAYS_STOPPED,
                    "a lost machine ignores the notice of a recovery",
                    disk -> disk.ignoresNotices = true),
            mutant(
                    "recovery-is-forgotten",
                    Invariant.REMOVED_STAYS_STOPPED,
                    "a restarted agent has forgotten that a recovery removed its node",
                    disk -> disk.losesRemoval = true),
            mutant(
                    "recovery-needs-no-proof",
                    Invariant.SURVIVOR_IS_NOT_REMOVED,
                    "a node believes any notice of a recovery that it does not know",
                    disk -> disk.skipsProof = true));

    /** The other invariants assume one DCS. Two primaries are possible while the sides cannot reach each other. */
    private static final Set<String> IN_FORCE = Set.of(
            Invariant.REMOVED_STAYS_STOPPED,
            Invariant.SURVIVOR_IS_NOT_REMOVED,
            Invariant.NO_BUSY_LOOP,
            Invariant.NO_ERROR_IS_LOGGED,
            Invariant.NOTHING_IS_THROWN);

    private static final long SECOND = 1_000_000_000L;
    private static final int DISTURBANCES = 10;

    private final SimCluster cluster;
    private final SplittableRandom random;
    private final Map<SimNode, Long> outOfContactAt = new HashMap<>();

    /** The end of the WAL of each lost machine that has had the time to learn of the recovery. */
    private final Map<SimNode, Point> informed = new HashMap<>();

    private List<SimNode> lost = List.of();
    private SimNode survivor;

    /** Whether the agents have an embedded quorum, which can be recovered. */
    boolean possible;

    MajorityLoss(SimCluster cluster) {
        this.cluster = cluster;
        this.random = new SplittableRandom(cluster.setup().seed() * 107 + 53);
    }

    private static Mutant mutant(String name, String invariant, String description, Consumer<SimRecoveries.Disk> bug) {
        return Mutant.world(
                name, invariant, description, world -> world.nodes().forEach(node -> bug.accept(node.recoveries)));
    }

    boolean suspends(String invariant) {
        return !lost.isEmpty() && !IN_FORCE.contains(invariant);
    }

    /** Begins with a healthy cluster, and ends when the survivor is the only primary. */
    void run() {
        long ttl = cluster.setup().ttl().toNanos();
        runFor(ttl);
        List<SimNode> candidates = cluster.nodes().stream()
                .filter(node -> !node.tags().noFailover())
                .toList();
        survivor = candidates.get(random.nextInt(candidates.size()));
        lost = cluster.nodes().stream().filter(node -> node != survivor).toList();
        cluster.nodes().forEach(SimNode::crashMachine);
        recover();
        runFor(random.nextLong(4 * ttl));
        for (int i = 0; i < DISTURBANCES; i++) {
            disturb(ttl);
            runFor(random.nextLong(2 * timeToLearn()));
        }
        cluster.network().heal();
        cluster.nodes().forEach(SimNode::startAgent);
        runFor(timeToLearn() + 5 * ttl);
        if (!cluster.primary().equals(Optional.of(survivor)) || informed.size() < lost.size()) {
            throw new Violation(
                    Invariant.CONVERGES, "the survivor " + survivor.name() + " reports: " + survivor.lastReason());
        }
    }

    private void recover() {
        cluster.trace().add("operator", "runs 'regent recover' on " + survivor.name());
        survivor.recoveries.history = List.of(recoveryOn(survivor));
        survivor.recoveries.quorumSecret = "second";
        survivor.usesSecondDcs = true;
        survivor.startAgent();
        if (random.nextBoolean()) {
            SimNode liar = lost.get(0);
            cluster.trace().add(liar.name(), "FAULT claims a later recovery, with the secret that it has");
            List<RecoveryNotice> notices = List.of(
                    survivor.recoveries.history.get(0).notice(),
                    recoveryOn(liar).notice());
            liar.recoveries.forgedReport =
                    Optional.of(new RecoveryReport("forged", liar.localName(), RecoveryReport.State.ACTIVE, notices));
        }
    }

    private QuorumRecovery recoveryOn(SimNode node) {
        SortedMap<NodeName, String> others = new TreeMap<>();
        cluster.nodes().forEach(other -> others.put(other.localName(), "http://" + other.name() + ":8008/patroni"));
        others.remove(node.localName());
        return new QuorumRecovery(
                RecoveryProof.sign(node.recoveries.quorumSecret, node.localName(), node.index(), Instant.EPOCH),
                others,
                new SystemId(node.postgres().systemId.orElseThrow()),
                new Timeline(cluster.highestTimeline()));
    }

    private void disturb(long ttl) {
        long until = cluster.scheduler().now() + random.nextLong(4 * ttl);
        switch (random.nextInt(5)) {
            case 0 -> lost.forEach(node -> cluster.network().cut(node.index(), survivor.index(), until));
            case 1 -> survivor.shutDownAgent();
            case 2 -> {
                cluster.nodes().forEach(SimNode::crashMachine);
                cluster.scheduler().at(until, survivor::startAgent);
            }
            case 3 -> lost.get(random.nextInt(lost.size())).crashAgent();
            default -> lost.forEach(SimNode::crashMachine);
        }
        lost.forEach(node -> cluster.scheduler().after(random.nextLong(5 * SECOND), node::startAgent));
    }

    private void runFor(long nanos) {
        cluster.scheduler().runUntil(cluster.scheduler().now() + nanos);
    }

    /** A query may just have been lost, the next begins with an HA cycle, and PostgreSQL needs a moment to exit. */
    private long timeToLearn() {
        return cluster.setup()
                        .retryTimeout()
                        .plus(cluster.setup().loopWait())
                        .multipliedBy(2)
                        .toNanos()
                + 5 * SECOND;
    }

    Optional<String> removedNodeRuns() {
        long now = cluster.scheduler().now();
        for (SimNode node : lost) {
            boolean inContact = node.isAgentResponsive()
                    && survivor.isAgentResponsive()
                    && cluster.network().openBothWays(node.index(), survivor.index());
            PgServer pg = node.postgres();
            if (!inContact) {
                outOfContactAt.put(node, now);
            } else if (now - outOfContactAt.computeIfAbsent(node, first -> now) > timeToLearn()) {
                informed.putIfAbsent(node, pg.wal);
            }
            if (informed.containsKey(node) && (pg.isAlive() || !Objects.equals(informed.get(node), pg.wal))) {
                return Optional.of(node.name() + " has reached the survivor, but runs PostgreSQL or changes its data");
            }
        }
        return Optional.empty();
    }

    Optional<String> survivorIsRemoved() {
        if (lost.isEmpty()) {
            return Optional.empty();
        }
        return survivor.recoveries.removal.map(notice -> survivor.name() + " believes " + notice.survivor());
    }
}
