package org.pgregent.core.sim;

import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.sim.Branch.Point;

/**
 * Records what clients were told, which writes the store applied and which node became primary, and checks that each was allowed.
 */
final class Ledger {

    /** Longer than a peer's answer is valid, plus the time to act on it. */
    private static final long REMEMBERED_NANOS = 5_000_000_000L;

    private record Seen(long at, String node, Point wal, boolean eligible) {}

    private final SimCluster cluster;
    private final Losses losses;
    private final ArrayDeque<List<Seen>> remembered = new ArrayDeque<>();
    private final TreeSet<String> excused = new TreeSet<>();
    private final TreeMap<String, Integer> allowed = new TreeMap<>();
    private Optional<String> claimant = Optional.empty();
    private Optional<String> clusterId = Optional.empty();
    private boolean hadLeader;
    private boolean settled;
    private long timelineMax;
    private long timelineSince;
    private long timelineMaxNanos;
    private final Set<Long> timelinesBegun = new HashSet<>();
    private final Set<String> promotedInAWipe = new HashSet<>();
    private long timelineRecorded;
    private long acknowledged;
    private int leaders;
    private long leaderKeyTaken;

    Ledger(SimCluster cluster) {
        this.cluster = cluster;
        this.losses = new Losses(cluster);
    }

    boolean hadLeader() {
        return hadLeader;
    }

    Optional<String> clusterId() {
        return clusterId;
    }

    long acknowledgedCount() {
        return acknowledged;
    }

    /** How often the leader key changed hands. */
    int leaderCount() {
        return leaders;
    }

    Optional<Point> lastAcknowledged() {
        return losses.lastAcknowledged();
    }

    /** A person has accepted the loss of what was acknowledged so far. */
    void lossAccepted() {
        losses.forget();
    }

    /** From now on nothing may change in a cluster without faults. */
    void settled() {
        settled = true;
    }

    void excused(SimNode node, boolean is) {
        if (is) {
            excused.add(node.name());
        } else if (!excused.isEmpty()) {
            excused.remove(node.name());
        }
    }

    boolean isExcused(SimNode node) {
        return excused.contains(node.name());
    }

    void clientsWrite() {
        for (SimNode node : cluster.nodes()) {
            PgServer pg = node.postgres();
            if (pg.commit()) {
                acknowledge(node, pg);
            }
        }
    }

    private void acknowledge(SimNode node, PgServer pg) {
        Point upTo = new Point(pg.wal.branch(), pg.sync.acknowledged());
        boolean news = upTo.lsn() > upTo.branch().start() + PgServer.RECORD_BYTES
                && lastAcknowledged().filter(upTo::isPrefixOf).isEmpty();
        if (!news) {
            return;
        }
        cluster.promise().told(node, upTo);
        long timeline = pg.wal.branch().timeline();
        checkTimeline(node, timeline);
        timelineMax = timeline;
        losses.acknowledged(upTo);
        acknowledged++;
    }

    /**
     * No write may be acknowledged on an older timeline than the one in the store, or than one that a primary had for a whole
     * lease. Exception: a primary that dies right after its promotion, before it could publish its new timeline. The other nodes
     * cannot know of it, so its writes are lost, as asynchronous replication allows.
     */
    private void checkTimeline(SimNode node, long timeline) {
        long now = cluster.scheduler().now();
        boolean longKnown = timelineMaxNanos > cluster.setup().ttl().toNanos();
        if (timeline < timelineRecorded || (timeline < timelineMax && longKnown)) {
            cluster.violated(
                    Invariant.TIMELINE_FORWARD,
                    node.name() + " acknowledged a write on timeline " + timeline + " after one on timeline "
                            + timelineMax + ", the store knew " + timelineRecorded);
        }
        if (timeline != timelineMax) {
            timelineSince = now;
        }
        timelineMaxNanos = now - timelineSince;
    }

    /** For how long there is a leader now; less than nothing if there is none. */
    private long leaderSince() {
        return cluster.store().holder().isPresent() ? cluster.scheduler().now() - leaderKeyTaken : -1;
    }

    private long longestPass() {
        return 2 * cluster.setup().retryTimeout().toNanos();
    }

    void becamePrimary(SimNode node, String how) {
        cluster.orders().becamePrimary(node);
        cluster.failsafe().becamePrimary(node);
        PgServer pg = node.postgres();
        if (settled && cluster.setup().isQuiet()) {
            cluster.violated(Invariant.QUIET, node.name() + " became primary although nothing had happened");
        }
        if (hadLeader && !clusterId.equals(pg.systemId)) {
            cluster.violated(
                    Invariant.ONE_CLUSTER,
                    node.name() + " " + how + " with system id " + pg.systemId + ", the cluster's is " + clusterId);
        }
        cluster.promise().becamePrimary(node);
        losses.becamePrimary(node);
        acknowledgeFirst(node, pg);
    }

    /** A client may be waiting, so the new primary acknowledges its first write at once. */
    private void acknowledgeFirst(SimNode node, PgServer pg) {
        if (pg.commit()) {
            acknowledge(node, pg);
        }
    }

    /**
     * An agent may not make PostgreSQL writable after D - B, when it should already be stopping it. The guard would end
     * PostgreSQL in time, but must not be needed for that.
     */
    void aboutToBecomeWritable(SimNode node) {
        Optional<Long> stopAt = node.guard().stopAtNanos();
        if (stopAt.isPresent() && node.clock().monotonicNanos() - stopAt.get() >= 0) {
            cluster.violated(
                    Invariant.NOT_ON_A_LEASE_THAT_IS_OVER,
                    node.name() + " goes to make PostgreSQL writable after D - B");
        }
    }

    /** {@code pre_promote} allowed the promotion. That holds only as long as this node keeps the leader key. */
    void promotionAllowed(SimNode node) {
        allowed.put(node.name(), leaders);
    }

    /** @param next the number of the new timeline */
    void promotionAsked(SimNode node, long next) {
        promotedInAWipe.remove(node.name());
        boolean asks = cluster.setup().faults().contains(Fault.SCRIPTS);
        // An operator may have deleted the leader key since {@code pre_promote} ran.
        boolean robbed = cluster.faults().mistakes().wasRobbedLately(node);
        if (asks && !robbed && !cluster.faults().wipedLately() && allowed.getOrDefault(node.name(), -1) != leaders) {
            cluster.violated(
                    Invariant.USERS_ALLOW, node.name() + " is being promoted, and pre_promote did not allow it");
        }
        if (cluster.operator().isPausedForAll() && !cluster.orders().named(node)) {
            cluster.violated(Invariant.PAUSE_PROMOTES_NOBODY, node.name() + " is being promoted in pause");
        }
        if (next <= timelineRecorded) {
            cluster.violated(
                    Invariant.TIMELINE_FORWARD,
                    node.name() + " is being promoted to timeline " + next + ", and the store knows "
                            + timelineRecorded);
        }
    }

    /** If two promotions take the same number, neither a standby nor pg_rewind can tell the two timelines apart. */
    void timelineBegins(SimNode node, long timeline) {
        // If the store lost its data during this promotion, no other node can know the number.
        if (!promotedInAWipe.remove(node.name()) && !timelinesBegun.add(timeline)) {
            cluster.violated(
                    Invariant.TIMELINE_ONCE, node.name() + " begins timeline " + timeline + ", as another did");
        }
    }

    /** The store has lost its history, so nodes can no longer know which timelines there were. */
    void storeWiped() {
        timelineRecorded = 0;
        timelinesBegun.clear();
        cluster.nodes().stream()
                .filter(node -> node.postgres().promoting)
                .forEach(node -> promotedInAWipe.add(node.name()));
        timelineMax = 0;
        timelineMaxNanos = 0;
        claimant = Optional.empty();
        cluster.orders().storeWiped();
        cluster.promise().forget();
    }

    void postmasterEnded(SimNode node) {
        if (settled && cluster.setup().isQuiet()) {
            cluster.violated(Invariant.QUIET, "PostgreSQL of " + node.name() + " ended although nothing had happened");
        }
    }

    /**
     * The guard is for agents that are dead or frozen. An agent that was awake for a whole lease must have stopped its primary by
     * D - B itself.
     */
    void guardHadTo(SimNode node) {
        PgServer pg = node.postgres();
        boolean toldToStop = pg.state == PgServer.State.STOPPING;
        boolean awake = node.upNanos() > cluster.setup().ttl().toNanos();
        if (awake && pg.acceptsWrites() && !toldToStop && !cluster.operator().isPaused()) {
            cluster.violated(
                    Invariant.AGENT_BEFORE_GUARD,
                    "the guard of " + node.name() + " had to stop a primary whose agent was awake");
        }
    }

    /** A data folder is renamed away or deleted. */
    void folderGone(SimNode node, boolean removed) {
        PgServer pg = node.postgres();
        cluster.trace()
                .add(node.name(), "postgres: data folder " + (removed ? "removed" : "set aside") + " at " + pg.wal);
        boolean asked = removed && cluster.operations().explains(node);
        boolean leads =
                cluster.store().holder().map(h -> h.node().equals(node.name())).orElse(false);
        if (pg.folder == DataDir.PRESENT && asked && leads) {
            cluster.violated(Invariant.DATA_KEPT, node.name() + " removed its data folder, and is the leader");
        }
        if (pg.folder == DataDir.PRESENT && removed && !asked && cluster.setup().rewinds()) {
            cluster.violated(Invariant.DATA_KEPT, node.name() + " removed its data folder, which nothing asks for");
        }
        if (hadLeader && pg.folder == DataDir.PRESENT && pg.systemId.equals(clusterId)) {
            boolean last = cluster.nodes().stream()
                    .noneMatch(n -> n != node
                            && n.postgres().folder == DataDir.PRESENT
                            && n.postgres().systemId.equals(clusterId));
            if (last || !removed) {
                cluster.violated(
                        Invariant.DATA_KEPT, node.name() + " took away " + (last ? "the last copy" : "data in use"));
            }
        }
    }

    /**
     * Checks who wrote to a key of the leader. The writer must hold the leader key, or have held it when it sent the write. In
     * the second case the write must be conditional on the version it read, so that it cannot overwrite a new leader's value.
     */
    void landed(SimStore.Landed write) {
        if (!write.key().equals("status")) {
            cluster.trace()
                    .add(
                            "store",
                            write.writer() + " wrote " + write.key()
                                    + (write.key().equals("config")
                                            ? ""
                                            : "=" + write.value().orElse("(deleted)")));
        }
        Optional<String> author = Optional.of(write.writer());
        boolean holder = write.holder().equals(author);
        // If an operator deleted the leader key, the leader may not know it yet.
        boolean robbed = write.holder().isEmpty() && cluster.faults().leaderForgottenLately()
                || cluster.faults().mistakes().wasRobbedLately(cluster.node(write.writer()));
        boolean lateButTied = write.guarded() && (write.holderWhenSent().equals(author) || robbed);
        boolean allowed =
                switch (write.key()) {
                    case "leader" -> write.before().isEmpty() || holder;
                    case "initialize" -> holder || lateButTied || mayInitialize(write);
                    case "config" ->
                        holder || lateButTied || (write.holder().isEmpty() && !hadLeader && claimant.equals(author));
                    // While there is no leader, every node may delete a scheduled switchover. Its view may be as old as
                    // a pass.
                    case "failover" -> holder || lateButTied || write.guarded() && leaderSince() < longestPass();
                    default -> holder || lateButTied;
                };
        if (!allowed) {
            cluster.violated(
                    Invariant.ONLY_THE_HOLDER_WRITES,
                    write.writer() + " wrote " + write.key() + "=" + write.value()
                            + " while the leader key was held by "
                            + write.holder().orElse("nobody"));
        }
        if (write.key().equals("history")) {
            String text = write.value().orElse("");
            int last = text.lastIndexOf('[');
            if (last > 0) {
                timelineRecorded = Math.max(
                        timelineRecorded, Long.parseLong(text.substring(last + 1, text.indexOf(',', last))) + 1);
            }
        }
        if (write.key().equals("sync")) {
            cluster.promise().written(write.value());
        }
        if (write.key().equals("sync") || write.key().equals("failsafe")) {
            cluster.promise().checkFailsafeKey();
        }
        if (write.key().equals("failover")) {
            cluster.orders().changed();
        }
        if (write.key().equals("leader")) {
            SimNode writer = cluster.node(write.writer());
            if (write.value().isEmpty()) {
                cluster.orders().released(writer);
            } else if (!holder) {
                cluster.orders().taken(writer);
            }
        }
        if (write.key().equals("initialize")) {
            claimant = write.value().isPresent() ? Optional.of(write.writer()) : Optional.empty();
        }
        if (write.key().equals("leader") && write.value().isPresent() && !holder) {
            leaders++;
            leaderKeyTaken = cluster.scheduler().now();
            losses.leaderKeyTaken();
            if (!hadLeader) {
                hadLeader = true;
                clusterId = cluster.node(write.writer()).postgres().systemId;
            }
        }
    }

    /**
     * The first node to claim the {@code initialize} key may write it. Every node may delete a claim that makes no progress, if
     * the key has not changed since it was read; the node that made the claim has then lost the race.
     */
    private boolean mayInitialize(SimStore.Landed write) {
        boolean withdrawsClaim =
                write.before().equals(Optional.of("")) && write.value().isEmpty() && write.guarded();
        boolean first = write.before().isEmpty() || claimant.equals(Optional.of(write.writer()));
        // After the store lost its data, a node with the cluster's data may replace the claim of an empty node.
        boolean hasTheData = write.before().equals(Optional.of(""))
                && write.guarded()
                && clusterId.isPresent()
                && write.value().equals(clusterId)
                && cluster.node(write.writer()).postgres().systemId.equals(clusterId);
        return withdrawsClaim || hasTheData || (write.holder().isEmpty() && first);
    }

    void remember() {
        long now = cluster.scheduler().now();
        List<Seen> all = new ArrayList<>(cluster.nodes().size());
        for (SimNode node : cluster.nodes()) {
            PgServer pg = node.postgres();
            all.add(new Seen(
                    now,
                    node.name(),
                    pg.wal,
                    pg.isReplica()
                            && !pg.isSilent()
                            && !pg.sync.isReplaying()
                            && !pg.isUnreadable()
                            && !cluster.failsafe().isOutside(node)
                            && node.agentAnswers()
                            && cluster.store().member(node.name()).isPresent()));
        }
        remembered.addLast(all);
        while (now - remembered.peekFirst().get(0).at() > REMEMBERED_NANOS) {
            remembered.removeFirst();
        }
    }

    /**
     * No other replica may have been reachable and ahead on the same history for the last seconds. This is checked at the decision,
     * because an agent that freezes afterwards cannot take account of what happens meanwhile.
     */
    void promotionDecided(SimNode node) {
        PgServer pg = node.postgres();
        long now = cluster.scheduler().now();
        if (!hadLeader
                || pg.wal == null
                || !pg.isReplica()
                // There the acknowledged commits count, not the longest WAL.
                || cluster.promise().isActive()
                || cluster.operator().wasPausedLately()
                // After the store lost its data, members that have not registered again cannot be asked.
                || cluster.faults().wipedLately()
                || remembered.isEmpty()
                || now - remembered.peekFirst().get(0).at() < REMEMBERED_NANOS * 9 / 10
                || cluster.faults().lastNetworkChange() > now - REMEMBERED_NANOS) {
            return;
        }
        for (SimNode other : cluster.nodes()) {
            if (other == node || !cluster.replication().reaches(node, other) || other.upNanos() < REMEMBERED_NANOS) {
                continue;
            }
            Seen then = remembered.peekFirst().get(other.index());
            boolean always =
                    remembered.stream().allMatch(seen -> seen.get(other.index()).eligible());
            if (always
                    && pg.wal.isPrefixOf(then.wal())
                    && pg.wal.lsn() < then.wal().lsn()
                    && !other.isForbidden()
                    && !cluster.orders().mayPassOver(node, other)) {
                cluster.violated(
                        Invariant.BEST_CANDIDATE,
                        node.name() + " at " + pg.wal + " is promoted, though " + other.name() + " has been at "
                                + then.wal() + " and within reach for seconds");
            }
        }
    }
}
