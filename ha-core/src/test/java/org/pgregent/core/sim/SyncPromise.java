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
 * The promise of synchronous mode: while the key sync exists, no acknowledged commit is lost. It is checked on the true WAL of all
 * nodes, not only at a promotion: at every moment, each group that could elect a leader must have the last commit.
 */
final class SyncPromise {

    private static final ObjectMapper JSON = new ObjectMapper();
    private static final long SECOND = 1_000_000_000L;

    private static final Pattern NODE_COUNT = Pattern.compile("\"synchronous_node_count\":(\\d+)");

    private record Key(SimNode leader, int quorum, List<SimNode> voters) {}

    private final SimCluster cluster;
    private final SplittableRandom chance;
    private final CommitStalls stalls;
    private Optional<Key> key = Optional.empty();
    private Optional<Point> promised = Optional.empty();

    /** Strict mode was on from the beginning. */
    private boolean strict;

    /** A person went behind the agent's back, and the agent has until then to notice. */
    private long excusedUntil;

    SyncPromise(SimCluster cluster) {
        this.cluster = cluster;
        this.chance = new SplittableRandom(cluster.setup().seed() * 61);
        this.stalls = new CommitStalls(cluster);
        this.strict = cluster.setup().isStrict();
    }

    boolean isActive() {
        return key.isPresent();
    }

    int nodeCount() {
        String config = cluster.store().text(SimCluster.BASE + "/config").orElse("");
        Matcher count = NODE_COUNT.matcher(config);
        return count.find() ? Integer.parseInt(count.group(1)) : 1;
    }

    /** Clients were told that all up to here is committed, or can read it on a primary in strict mode. */
    void told(SimNode primary, Point wal) {
        if (key.isPresent() && promised.filter(wal::isPrefixOf).isEmpty()) {
            promised = Optional.of(wal);
        }
        boolean twice = cluster.nodes().stream().anyMatch(node -> node != primary && !lacks(node, wal));
        if (strict && !twice && !isExcused()) {
            cluster.violated(
                    Invariant.STRICT_ON_TWO,
                    "clients of " + primary.name() + " rely on " + wal + ", which no standby has");
        }
    }

    /** All that the primary began with is visible from now on, with the first record of its own. */
    void admitsClients(SimNode primary) {
        Branch branch = primary.postgres().wal.branch();
        if (strict) {
            told(primary, new Point(branch, branch.start() + 1));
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

    void forget() {
        key = Optional.empty();
        promised = Optional.empty();
    }

    void written(Optional<String> value) {
        if (value.isEmpty()) {
            forget();
            return;
        }
        Key next = parse(value.get());
        boolean claim = key.filter(former -> former.leader() != next.leader()).isPresent()
                && next.leader().postgres().standbySignal;
        if (cluster.orders().wasForcedLately(next.leader())
                && next.voters().isEmpty()
                && next.leader().postgres().standbySignal) {
            promised = Optional.empty();
            cluster.ledger().lossAccepted();
        } else if (claim && next.voters().size() < key.get().voters().size()) {
            cluster.violated(
                    Invariant.SYNC_ELECTS,
                    "if " + next.leader().name() + " dies during its promotion, former members cannot replace it");
        }
        key = Optional.of(next);
        check();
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
            throw new IllegalStateException("the key sync is not JSON: " + text, broken);
        }
    }

    /** After a write of one of the two keys. */
    void checkFailsafeKey() {
        cluster.store().text(SimCluster.BASE + "/failsafe").ifPresent(map -> key.stream()
                .flatMap(now -> now.voters().stream())
                .filter(voter -> !map.contains('"' + voter.name() + '"'))
                .forEach(voter -> cluster.violated(
                        Invariant.SYNC_ELECTS,
                        "the voter " + voter.name() + " may not lead, by the failsafe key " + map)));
    }

    void check() {
        cluster.primary().filter(primary -> isActive()).ifPresentOrElse(stalls::check, stalls::reset);
        if (promised.isEmpty() || isExcused()) {
            return;
        }
        Key now = key.orElseThrow();
        List<String> without = now.voters().stream()
                .filter(node -> lacks(node, promised.get()))
                .map(SimNode::name)
                .toList();
        if (without.size() > now.quorum() || lacks(now.leader(), promised.get())) {
            cluster.violated(
                    Invariant.SYNC_COVERS,
                    "%s could elect a leader without the commit at %s"
                            .formatted(
                                    without.size() > now.quorum()
                                            ? without
                                            : now.leader().name(),
                                    promised.get()));
        }
    }

    /** A node that lost its data is no danger as long as it knows that. */
    private boolean lacks(SimNode node, Point commit) {
        return takesPart(node) && !commit.isPrefixOf(node.postgres().wal);
    }

    private boolean takesPart(SimNode node) {
        PgServer pg = node.postgres();
        return pg.wal != null
                && !pg.sync.freshCopy
                && pg.systemId.equals(cluster.ledger().clusterId());
    }

    /** Whether these nodes must elect one of them: the leader in the key sync is among them, or enough voters that reach each other. */
    boolean canElect(List<SimNode> living) {
        List<SimNode> fit = living.stream()
                .filter(node -> takesPart(node) && node.postgres().isReplica() && !node.isForbidden())
                .toList();
        return cluster.operator().wantsSynchronousMode()
                && key.filter(now -> {
                            List<SimNode> voters =
                                    now.voters().stream().filter(fit::contains).toList();
                            boolean connected = voters.stream().allMatch(one -> voters.stream()
                                    .allMatch(other -> cluster.replication().reaches(one, other)));
                            return fit.contains(now.leader()) || connected && voters.size() > now.quorum();
                        })
                        .isPresent();
    }

    /** What a healed cluster lacks. */
    Optional<String> missing(SimNode primary) {
        PgServer pg = primary.postgres();
        if (pg.sync.clientsHeld
                || pg.sync.acknowledged() < pg.wal.lsn() - 2 * cluster.setup().commitBytes()) {
            return Optional.of("commits on " + primary.name() + " hang, or clients are refused");
        }
        boolean canFailOver = key.filter(
                        now -> now.leader() == primary && now.voters().size() > now.quorum())
                .isPresent();
        return cluster.operator().wantsSynchronousMode() != canFailOver || !canFailOver && !pg.sync.inFile.isEmpty()
                ? Optional.of("the key sync or the names do not follow synchronous_mode")
                : Optional.empty();
    }

    /** Now and then an operator changes the settings. In clusters without other faults, operators go behind the agent's back instead. */
    void meddle() {
        cluster.scheduler().after(chance.nextLong(120 * SECOND), () -> {
            if (cluster.faults().isOn() && cluster.setup().isQuiet()) {
                cluster.primary().ifPresent(this::behindTheBack);
            } else if (cluster.faults().isOn()) {
                changeSettings();
            }
            meddle();
        });
    }

    /** The agent needs several HA cycles to undo what the operator did, and each of them waits for a slow DCS. */
    private boolean isExcused() {
        return excusedUntil > 0
                && cluster.scheduler().now()
                        <= excusedUntil + 40 * cluster.liveness().storeRoundTrip();
    }

    private void behindTheBack(SimNode primary) {
        PgSync sync = primary.postgres().sync;
        excusedUntil =
                cluster.scheduler().now() + 2 * cluster.setup().loopWait().toNanos() + 10 * SECOND;
        if (chance.nextBoolean()) {
            sync.foreign = sync.inFile.standbys().stream().findFirst();
            cluster.trace().add("person", "starts pg_receivewal with the name " + sync.foreign);
        } else {
            cluster.trace().add("person", "empties synchronous_standby_names");
            sync.inFile = StandbyNames.NONE;
            sync.reload();
        }
    }

    private void changeSettings() {
        Operator operator = cluster.operator();
        int choice = chance.nextInt(cluster.setup().seed() % 5 == 0 ? 5 : 3);
        strict &= choice < 3;
        switch (choice) {
            case 0 -> operator.set("synchronous_node_count", 1 + chance.nextInt(3));
            case 1 -> operator.set("synchronous_mode", chance.nextBoolean() ? "quorum" : "on");
            case 2 ->
                operator.set(
                        "maximum_lag_on_syncnode",
                        chance.nextInt(2) * 20L * cluster.setup().commitBytes());
            case 3 -> operator.set("synchronous_mode_strict", chance.nextBoolean());
            default -> operator.set("synchronous_mode", "off");
        }
    }
}
