package org.pgregent.core.sim;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.util.List;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.sim.Branch.Point;

/**
 * Checks the guarantee of synchronous mode: while the /sync key exists, no acknowledged commit is lost. The check runs
 * continuously on the actual WAL of all nodes: every group of nodes that could elect a leader must have the last
 * commit.
 */
final class SyncGuarantee {

    private static final ObjectMapper JSON = new ObjectMapper();
    private static final long SECOND = 1_000_000_000L;

    private static final Pattern NODE_COUNT = Pattern.compile("\"synchronous_node_count\":(\\d+)");

    private record Key(SimNode leader, int quorum, List<SimNode> voters) {}

    private final SimCluster cluster;
    private final SplittableRandom random;
    private final CommitStalls stalls;
    private Optional<Key> key = Optional.empty();
    private Optional<Point> promised = Optional.empty();

    /**
     * Whether {@code synchronous_mode_strict} has been on since the start of the run. Only then is it checked that
     * every commit is on two nodes.
     */
    private boolean strict;

    /** The time by which the agent must have undone a change that an operator made directly in PostgreSQL. */
    private long excusedUntil;

    SyncGuarantee(SimCluster cluster) {
        this.cluster = cluster;
        this.random = new SplittableRandom(cluster.setup().seed() * 61);
        this.stalls = new CommitStalls(cluster);
        this.strict = cluster.setup().isStrict();
    }

    boolean isActive() {
        return key.isPresent();
    }

    int nodeCount() {
        String config = cluster.dcs().text(SimCluster.BASE + "/config").orElse("");
        Matcher count = NODE_COUNT.matcher(config);
        return count.find() ? Integer.parseInt(count.group(1)) : 1;
    }

    /**
     * Records that the WAL up to {@code wal} must never be lost, because a client received a commit acknowledgement for
     * it or, in strict mode, could read its changes. In strict mode, also checks that a standby has this WAL.
     */
    void clientsRelyOn(SimNode primary, Point wal) {
        if (key.isPresent() && promised.filter(wal::isPrefixOf).isEmpty()) {
            promised = Optional.of(wal);
        }
        boolean onAStandby = cluster.nodes().stream().anyMatch(node -> node != primary && !lacks(node, wal));
        if (strict && !onAStandby && !isExcused()) {
            cluster.violated(
                    Invariant.STRICT_ON_TWO,
                    "clients of " + primary.name() + " rely on " + wal + ", which no standby has");
        }
    }

    /**
     * Called when a promoted primary begins to accept clients. They can now read every change made before the
     * promotion, so in strict mode a standby must already have the WAL up to the start of the new timeline.
     */
    void admitsClients(SimNode primary) {
        Branch branch = primary.postgres().wal.branch();
        if (strict) {
            clientsRelyOn(primary, new Point(branch, branch.start() + 1));
        }
    }

    void becamePrimary(SimNode node) {
        promised.filter(last -> !last.isPrefixOf(node.postgres().wal))
                .ifPresent(last -> cluster.violated(
                        Invariant.SYNC_KEPT,
                        node.name() + " is primary at " + node.postgres().wal + " without the commit at " + last));
        if (!node.postgres().sync.clientsHeld) {
            admitsClients(node);
        }
    }

    /** A failover may lose commits only if no eligible standby has them, or if the operator has accepted that. */
    private void checkForcedFailover(SimNode candidate) {
        if (cluster.failoverRequests().acceptsLoss()
                || !cluster.failoverRequests().failedOverTo(candidate)) {
            return;
        }
        promised.filter(last -> !last.isPrefixOf(candidate.postgres().wal))
                .ifPresent(last -> key.orElseThrow().voters().stream()
                        .filter(voter -> takesPart(voter)
                                && !lacks(voter, last)
                                && cluster.ledger().wasWithinReach(candidate, voter))
                        .forEach(voter -> cluster.violated(
                                Invariant.SYNC_KEPT,
                                "the failover promotes %s, although %s has the commit at %s"
                                        .formatted(candidate.name(), voter.name(), last))));
    }

    /** Takes the /sync key as it is now, and promises only the commits from now on. */
    void startOver() {
        key = cluster.dcs().text(SimCluster.BASE + "/sync").map(this::parse);
        promised = Optional.empty();
    }

    void forget() {
        key = Optional.empty();
        promised = Optional.empty();
    }

    void written(String writer, Optional<String> value) {
        if (value.isEmpty()) {
            checkDeletion(writer);
            forget();
            return;
        }
        Key next = parse(value.get());
        // The first key of a generation does not derive from the one before it.
        boolean claim = !cluster.generations().isResetting()
                && key.filter(former -> former.leader() != next.leader()).isPresent()
                && next.leader().postgres().standbySignal;
        if (cluster.failoverRequests().wasForcedLately(next.leader())
                && next.voters().isEmpty()
                && next.leader().postgres().standbySignal) {
            checkForcedFailover(next.leader());
            promised = Optional.empty();
            cluster.ledger().lossAccepted();
        } else if (claim && next.voters().size() < key.get().voters().size()) {
            cluster.violated(
                    Invariant.SYNC_ELECTS,
                    "if " + next.leader().name()
                            + " fails during its promotion, the standbys that"
                            + " it removed from the /sync key cannot replace it");
        }
        key = Optional.of(next);
        check();
    }

    /** The operator may cancel a demotion, and without the /sync key the standby leader would then be promoted. */
    private void checkDeletion(String writer) {
        boolean demoting = !cluster.otherSite().isPrimary()
                && cluster.dcs().text(SimCluster.BASE + "/config").orElse("").contains("\"standby_cluster\":{");
        if (demoting && cluster.operator().wantsSynchronousMode() && !isExcused()) {
            promised.filter(last -> !last.isPrefixOf(cluster.node(writer).postgres().wal))
                    .ifPresent(last -> cluster.violated(
                            Invariant.SYNC_KEPT,
                            writer + " deletes the /sync key during a demotion without the commit at " + last));
        }
    }

    private Key parse(String text) {
        try {
            JsonNode json = JSON.readTree(text);
            return new Key(
                    cluster.node(json.get("leader").asText()),
                    json.get("quorum").asInt(),
                    json.hasNonNull("sync_standby")
                            ? Stream.of(json.get("sync_standby").asText().split(","))
                                    .map(cluster::node)
                                    .toList()
                            : List.of());
        } catch (JsonProcessingException broken) {
            throw new IllegalStateException("the /sync key is not JSON: " + text, broken);
        }
    }

    /** Checks that the /failsafe key lists every standby in the /sync key. Called after a write to either key. */
    void checkFailsafeKey() {
        cluster.dcs().text(SimCluster.BASE + "/failsafe").ifPresent(map -> key.stream()
                .flatMap(now -> now.voters().stream())
                .filter(voter -> !map.contains('"' + voter.name() + '"'))
                .forEach(voter -> cluster.violated(
                        Invariant.SYNC_ELECTS,
                        "the synchronous standby " + voter.name()
                                + " cannot become leader, because it is not in the /failsafe key " + map)));
    }

    void check() {
        cluster.primary().filter(primary -> isActive()).ifPresentOrElse(stalls::check, stalls::reset);
        if (promised.isEmpty() || isExcused()) {
            return;
        }
        Key now = key.orElseThrow();
        List<String> lacking = now.voters().stream()
                .filter(node -> lacks(node, promised.get()))
                .map(SimNode::name)
                .toList();
        if (lacking.size() > now.quorum() || lacks(now.leader(), promised.get())) {
            cluster.violated(
                    Invariant.SYNC_COVERS,
                    "%s could elect a leader without the commit at %s"
                            .formatted(
                                    lacking.size() > now.quorum()
                                            ? lacking
                                            : now.leader().name(),
                                    promised.get()));
        }
    }

    /**
     * Returns whether the node takes part in leader elections without having the commit. A node that has no data, or
     * was just cloned, does not count, because it neither votes nor runs for leader.
     */
    private boolean lacks(SimNode node, Point commit) {
        return takesPart(node) && !commit.isPrefixOf(node.postgres().wal);
    }

    private boolean takesPart(SimNode node) {
        PgServer pg = node.postgres();
        return pg.wal != null
                && !pg.sync.newClone
                && cluster.generations().isCurrent(node)
                && pg.systemId.equals(cluster.ledger().clusterId());
    }

    /**
     * Returns whether the simulator may expect the {@code living} nodes to elect a leader in synchronous mode. Their
     * eligible nodes must include either the leader named in the /sync key, or more than {@code quorum} of the standbys
     * in that key, which must all reach each other.
     */
    boolean canElect(List<SimNode> living) {
        List<SimNode> eligible = living.stream()
                .filter(node -> takesPart(node) && node.postgres().isReplica() && !node.isForbidden())
                .toList();
        return cluster.operator().wantsSynchronousMode()
                && key.filter(now -> {
                            List<SimNode> voters = now.voters().stream()
                                    .filter(eligible::contains)
                                    .toList();
                            boolean connected = voters.stream().allMatch(one -> voters.stream()
                                    .allMatch(other -> cluster.replication().reaches(one, other)));
                            return eligible.contains(now.leader()) || (connected && voters.size() > now.quorum());
                        })
                        .isPresent();
    }

    /** Returns the reason why synchronous replication is not healthy, or empty if it is healthy. */
    Optional<String> healthProblem(SimNode primary) {
        PgServer pg = primary.postgres();
        if (pg.sync.clientsHeld
                || pg.sync.acknowledged() < pg.wal.lsn() - 2 * cluster.setup().commitBytes()) {
            return Optional.of("commits on " + primary.name() + " hang, or clients are refused");
        }
        boolean canFailOver = key.filter(
                        now -> now.leader() == primary && now.voters().size() > now.quorum())
                .isPresent();
        return cluster.operator().wantsSynchronousMode() != canFailOver || (!canFailOver && !pg.sync.inFile.isEmpty())
                ? Optional.of("the /sync key or synchronous_standby_names does not match synchronous_mode")
                : Optional.empty();
    }

    /**
     * Makes an operator change the synchronous settings at random times. In runs without other faults, the operator
     * instead bypasses the agent and interferes with PostgreSQL directly.
     */
    void scheduleOperatorChanges() {
        cluster.scheduler().after(random.nextLong(120 * SECOND), () -> {
            if (cluster.faults().isOn() && cluster.setup().isQuiet()) {
                cluster.primary().ifPresent(this::bypassAgent);
            } else if (cluster.faults().isOn()) {
                changeSettings();
            }
            scheduleOperatorChanges();
        });
    }

    /**
     * Returns whether the agent still has time to undo an operator's interference. That takes several HA cycles, each
     * of which may wait for a slow DCS.
     */
    private boolean isExcused() {
        return excusedUntil > 0
                && cluster.scheduler().now()
                        <= excusedUntil + 40 * cluster.liveness().dcsRoundTrip();
    }

    private void bypassAgent(SimNode primary) {
        PgSync sync = primary.postgres().sync;
        excusedUntil =
                cluster.scheduler().now() + 2 * cluster.setup().loopWait().toNanos() + 10 * SECOND;
        if (random.nextBoolean()) {
            sync.foreign = sync.inFile.standbys().stream().findFirst();
            cluster.trace().add("operator", "starts pg_receivewal with application_name " + sync.foreign);
        } else {
            cluster.trace().add("operator", "empties synchronous_standby_names");
            sync.inFile = StandbyNames.NONE;
            sync.reload();
        }
    }

    private void changeSettings() {
        Operator operator = cluster.operator();
        int choice = random.nextInt(cluster.setup().seed() % 5 == 0 ? 5 : 3);
        strict &= choice < 3;
        switch (choice) {
            case 0 -> operator.set("synchronous_node_count", 1 + random.nextInt(3));
            case 1 -> operator.set("synchronous_mode", random.nextBoolean() ? "quorum" : "on");
            case 2 ->
                operator.set(
                        "maximum_lag_on_syncnode",
                        random.nextInt(2) * 20L * cluster.setup().commitBytes());
            case 3 -> operator.set("synchronous_mode_strict", random.nextBoolean());
            default -> operator.set("synchronous_mode", "off");
        }
    }
}
