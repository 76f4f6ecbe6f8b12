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

/** Records acknowledged commits, applied DCS writes and promotions, and checks each of them against the invariants. */
final class Ledger {

    /**
     * How long past node states are kept (5 s), to check that the best standby was promoted. An agent bases a promotion
     * only on status responses that are younger than this.
     */
    private static final long RECENT_NANOS = 5_000_000_000L;

    private record Seen(long at, String node, Point wal, boolean eligible, boolean starting) {}

    private final SimCluster cluster;
    private final DataLossCheck losses;
    private final ArrayDeque<List<Seen>> recentStates = new ArrayDeque<>();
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
    private final Set<String> promotingDuringDcsWipe = new HashSet<>();
    private long timelineRecorded;
    private long acknowledged;
    private int leaders;
    private long leaderKeyTaken;

    Ledger(SimCluster cluster) {
        this.cluster = cluster;
        this.losses = new DataLossCheck(cluster);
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

    /** Returns how often the leader key was newly acquired. */
    int leaderCount() {
        return leaders;
    }

    Optional<Point> lastAcknowledged() {
        return losses.lastAcknowledged();
    }

    /** Records that an operator has accepted the loss of the commits acknowledged so far. */
    void lossAccepted() {
        losses.forget();
        cluster.floors().forget();
    }

    void releasedWithLag() {
        losses.releasedWithLag();
    }

    /** Records the last write of another site, which this cluster must have when it is promoted. */
    void acknowledgedElsewhere(SimNode server) {
        losses.acknowledged(server, server.postgres().wal);
    }

    /**
     * Marks the cluster as formed. From now on, a promotion or postmaster exit in a run without faults is a violation.
     */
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
            if (!clientsAreIdle() && pg.commit()) {
                acknowledge(node, pg);
            }
        }
    }

    /** In one run of seven, the clients write nothing in every other minute. The standbys then skip HA cycles. */
    private boolean clientsAreIdle() {
        return cluster.setup().seed() % 7 == 6 && cluster.scheduler().now() / 60_000_000_000L % 2 == 1;
    }

    private void acknowledge(SimNode node, PgServer pg) {
        Point upTo = new Point(pg.wal.branch(), pg.sync.acknowledged());
        boolean advanced = upTo.lsn() > upTo.branch().start() + PgServer.RECORD_BYTES
                && lastAcknowledged().filter(upTo::isPrefixOf).isEmpty();
        if (!advanced) {
            return;
        }
        cluster.syncGuarantee().clientsRelyOn(node, upTo);
        long timeline = pg.wal.branch().timeline();
        checkTimeline(node, timeline);
        timelineMax = timeline;
        losses.acknowledged(node, upTo);
        acknowledged++;
    }

    /**
     * Checks that no write is acknowledged on a timeline older than the one recorded in the DCS, or older than one that
     * a primary used for a whole ttl. A primary that crashes right after its promotion, before it publishes its
     * timeline, is exempt: the other nodes cannot know that timeline, so its writes are lost, as asynchronous
     * replication allows.
     */
    private void checkTimeline(SimNode node, long timeline) {
        long now = cluster.scheduler().now();
        boolean longKnown = timelineMaxNanos > cluster.setup().ttl().toNanos();
        if (timeline < timelineRecorded || (timeline < timelineMax && longKnown)) {
            cluster.violated(
                    Invariant.TIMELINE_FORWARD,
                    node.name() + " acknowledged a write on timeline " + timeline + " after one on timeline "
                            + timelineMax + "; the DCS has recorded timeline " + timelineRecorded);
        }
        if (timeline != timelineMax) {
            timelineSince = now;
        }
        timelineMaxNanos = now - timelineSince;
    }

    /** Returns the nanoseconds since the current leader acquired the leader key, or -1 if there is no leader. */
    private long leaderSince() {
        return cluster.dcs().holder().isPresent() ? cluster.scheduler().now() - leaderKeyTaken : -1;
    }

    private long longestCycle() {
        return 2 * cluster.setup().retryTimeout().toNanos();
    }

    void becamePrimary(SimNode node, String how) {
        cluster.failoverRequests().becamePrimary(node);
        cluster.failsafe().becamePrimary(node);
        PgServer pg = node.postgres();
        if (settled && cluster.setup().isQuiet()) {
            cluster.violated(Invariant.QUIET, node.name() + " became primary although no fault was injected");
        }
        if (hadLeader && !clusterId.equals(pg.systemId)) {
            cluster.violated(
                    Invariant.ONE_CLUSTER,
                    node.name() + " " + how + " with system identifier " + pg.systemId + ", the cluster's is "
                            + clusterId);
        }
        cluster.floors().becamePrimary(node);
        cluster.syncGuarantee().becamePrimary(node);
        losses.becamePrimary(node);
        acknowledgeFirst(node, pg);
    }

    /** Commits the new primary's first write immediately, because a client may already be waiting. */
    private void acknowledgeFirst(SimNode node, PgServer pg) {
        if (pg.commit()) {
            acknowledge(node, pg);
        }
    }

    /**
     * Checks that the agent does not make PostgreSQL writable when its lease is about to expire, that is, after the
     * time at which it must stop a primary. The guard process would still kill PostgreSQL in time, but the agent must
     * not rely on that.
     */
    void aboutToBecomeWritable(SimNode node) {
        Optional<Long> stopAt = node.guard().stopAtNanos();
        if (stopAt.isPresent() && node.clock().monotonicNanos() - stopAt.get() >= 0) {
            cluster.violated(
                    Invariant.NOT_WRITABLE_ON_EXPIRING_LEASE,
                    node.name() + " makes PostgreSQL writable although its lease is about to expire");
        }
    }

    /**
     * Records that {@code pre_promote} allowed the promotion. The permission is valid only while this node keeps the
     * leader key.
     */
    void promotionAllowed(SimNode node) {
        allowed.put(node.name(), leaders);
    }

    /**
     * Checks that the node is allowed to request its promotion.
     *
     * @param next the number of the new timeline
     */
    void promotionRequested(SimNode node, long next) {
        cluster.floors().promotionRequested(node);
        promotingDuringDcsWipe.remove(node.name());
        boolean hasPrePromote = cluster.setup().faults().contains(Fault.SCRIPTS);
        // Check that pre_promote allowed this promotion since the node last acquired the leader key. Skip that if an
        // operator recently deleted the key, because the node may have reacquired it after the script ran.
        boolean keyDeleted = cluster.faults().mistakes().lostLeaderKeyRecently(node);
        if (hasPrePromote
                && !keyDeleted
                && !cluster.faults().wipedLately()
                && allowed.getOrDefault(node.name(), -1) != leaders) {
            cluster.violated(
                    Invariant.PRE_PROMOTE_RESPECTED,
                    node.name() + " is being promoted although pre_promote did not allow it");
        }
        if (cluster.operator().isPausedForAll() && !cluster.failoverRequests().mayBePromotedInPause(node)) {
            cluster.violated(
                    Invariant.NO_PROMOTION_IN_PAUSE, node.name() + " is being promoted while the cluster is paused");
        }
        if (next <= timelineRecorded) {
            cluster.violated(
                    Invariant.TIMELINE_FORWARD,
                    node.name() + " is being promoted to timeline " + next
                            + ", but the DCS has already recorded timeline " + timelineRecorded);
        }
    }

    /**
     * Checks that no timeline number is used twice. Neither a standby nor pg_rewind can distinguish two timelines with
     * the same number.
     */
    void timelineBegins(SimNode node, long timeline) {
        // Skip the check if the DCS lost its data during this promotion, because the other nodes then cannot know that
        // this timeline number is taken.
        if (!promotingDuringDcsWipe.remove(node.name()) && !timelinesBegun.add(timeline)) {
            cluster.violated(
                    Invariant.UNIQUE_TIMELINE,
                    node.name() + " begins timeline " + timeline + ", but that number was already used");
        }
    }

    /**
     * Resets the timeline checks after the DCS lost its data, because without the /history key the nodes cannot know
     * the earlier timelines.
     */
    void dcsWiped() {
        timelineRecorded = 0;
        timelinesBegun.clear();
        cluster.nodes().stream()
                .filter(node -> node.postgres().promoting)
                .forEach(node -> promotingDuringDcsWipe.add(node.name()));
        timelineMax = 0;
        timelineMaxNanos = 0;
        claimant = Optional.empty();
        cluster.failoverRequests().dcsWiped();
        cluster.syncGuarantee().forget();
        cluster.floors().forget();
    }

    /** A new generation was committed, which has its own history. */
    void replaced(String system) {
        clusterId = Optional.of(system);
        startOver();
        cluster.floors().forget();
        cluster.syncGuarantee().forget();
    }

    /** Begins the checks anew, after a {@link Setbacks setback} has voided what they had recorded. */
    void startOver() {
        timelineRecorded = 0;
        timelinesBegun.clear();
        timelineMax = 0;
        timelineMaxNanos = 0;
        losses.forget();
        cluster.failoverRequests().dcsWiped();
    }

    /** Whether the other node has been able to take part in an election, within this node's reach, for seconds. */
    boolean wasWithinReach(SimNode node, SimNode other) {
        long now = cluster.scheduler().now();
        return other != node
                && !other.isForbidden()
                && other.upNanos() > RECENT_NANOS
                && node.upNanos() > RECENT_NANOS
                && cluster.faults().lastNetworkChange() < now - RECENT_NANOS
                && cluster.replication().reaches(node, other)
                && recentStates.stream()
                        .allMatch(seen -> seen.get(other.index()).eligible());
    }

    void postmasterExited(SimNode node) {
        if (settled && cluster.setup().isQuiet()) {
            cluster.violated(
                    Invariant.QUIET, "PostgreSQL of " + node.name() + " exited although no fault was injected");
        }
    }

    /**
     * Called when the guard process signals PostgreSQL because the lease is about to expire. Reports a violation if the
     * agent has run normally for a whole ttl, because the agent should then have stopped the primary itself.
     */
    void guardIntervened(SimNode node) {
        PgServer pg = node.postgres();
        boolean stopping = pg.state == PgServer.State.STOPPING;
        boolean agentWorks = node.upNanos() > cluster.setup().ttl().toNanos();
        if (agentWorks && pg.acceptsWrites() && !stopping && !cluster.operator().isPaused()) {
            cluster.violated(
                    Invariant.AGENT_BEFORE_GUARD,
                    "the guard of " + node.name() + " had to stop a primary whose agent was running normally");
        }
    }

    /** Checks that the agent was allowed to rename or delete the data directory. */
    void dataDirectoryGone(SimNode node, boolean removed) {
        PgServer pg = node.postgres();
        cluster.trace()
                .add(node.name(), "postgres: data directory " + (removed ? "removed" : "renamed") + " at " + pg.wal);
        boolean requested = removed && cluster.nodeRequests().consumeReinitRequest(node);
        if (!requested && pg.dataDir == DataDir.PRESENT) {
            cluster.floors().discards(node);
        }
        boolean leads =
                cluster.dcs().holder().map(h -> h.node().equals(node.name())).orElse(false);
        if (pg.dataDir == DataDir.PRESENT
                && requested
                && leads
                && !cluster.otherSite().isPrimary()) {
            cluster.violated(
                    Invariant.DATA_KEPT, node.name() + " removed its data directory although it is the leader");
        }
        if (pg.dataDir == DataDir.PRESENT
                && removed
                && !requested
                && cluster.setup().rewinds()) {
            cluster.violated(
                    Invariant.DATA_KEPT,
                    node.name()
                            + " removed its data directory although neither"
                            + " an operator nor the configuration requested it");
        }
        if (hadLeader && pg.dataDir == DataDir.PRESENT && pg.systemId.equals(clusterId)) {
            boolean last = !cluster.otherSite().isPrimary()
                    && cluster.nodes().stream()
                            .noneMatch(n -> n != node
                                    && n.postgres().dataDir == DataDir.PRESENT
                                    && n.postgres().systemId.equals(clusterId));
            if (last || !removed) {
                cluster.violated(
                        Invariant.DATA_KEPT,
                        node.name() + " discarded "
                                + (last ? "the last copy of the cluster's data" : "a data directory of this cluster"));
            }
        }
    }

    /**
     * Checks a write to a key that only the leader may write. The writer must hold the leader key, or have held it when
     * it sent the write. In the second case the write must be conditional on the version it read, so that it cannot
     * overwrite a new leader's value.
     */
    void writeApplied(SimDcsServer.AppliedWrite write) {
        if (!write.key().equals("status")) {
            cluster.trace()
                    .add(
                            "dcs",
                            write.writer() + " wrote " + write.key()
                                    + (write.key().equals("config")
                                            ? ""
                                            : "=" + write.value().orElse("(deleted)")));
        }
        Optional<String> author = Optional.of(write.writer());
        boolean holder = write.holder().equals(author);
        // If an operator deleted the leader key, the leader may not know it yet, so its conditional writes are still
        // allowed.
        boolean keyDeleted = (write.holder().isEmpty() && cluster.faults().leaderKeyLostRecently())
                || cluster.faults().mistakes().lostLeaderKeyRecently(cluster.node(write.writer()));
        boolean lateButConditional = write.guarded() && (write.holderWhenSent().equals(author) || keyDeleted);
        boolean allowed =
                switch (write.key()) {
                    case "leader" -> write.before().isEmpty() || holder;
                    case "initialize" -> holder || lateButConditional || mayInitialize(write);
                    case "config" ->
                        holder
                                || lateButConditional
                                || (write.holder().isEmpty() && !hadLeader && claimant.equals(author));
                    // While there is no leader, any node may delete a scheduled switchover. Allow such a write for one
                    // more HA cycle after an election, because the writer may not have seen the new leader yet.
                    case "failover" ->
                        holder || lateButConditional || (write.guarded() && leaderSince() < longestCycle());
                    case "regent_generation" -> write.guarded();
                    default -> holder || lateButConditional;
                };
        if (!allowed) {
            cluster.violated(
                    Invariant.ONLY_LEADER_WRITES,
                    write.writer() + " wrote " + write.key() + "=" + write.value()
                            + " while the leader key was held by "
                            + write.holder().orElse("nobody"));
        }
        if (write.key().equals("regent_generation")) {
            cluster.generations().written(write.value().orElseThrow());
        }
        if (write.key().equals("history")) {
            String text = write.value().orElse("");
            int last = text.lastIndexOf('[');
            if (last > 0) {
                timelineRecorded = Math.max(
                        timelineRecorded, Long.parseLong(text.substring(last + 1, text.indexOf(',', last))) + 1);
            }
        }
        if (write.key().equals("status")) {
            write.value().ifPresent(text -> cluster.floors().published(cluster.node(write.writer()), text));
        }
        if (write.key().equals("sync")) {
            cluster.syncGuarantee().written(write.writer(), write.value());
        }
        if (write.key().equals("sync") || write.key().equals("failsafe")) {
            cluster.syncGuarantee().checkFailsafeKey();
        }
        if (write.key().equals("failover")) {
            cluster.failoverRequests().changed();
        }
        if (write.key().equals("leader")) {
            SimNode writer = cluster.node(write.writer());
            if (write.value().isEmpty()) {
                cluster.failoverRequests().released(writer, write.sentAt());
            } else if (!holder) {
                checkStartingMembers(writer, write.sentAt());
                cluster.failoverRequests().taken(writer, write.sentAt());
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
     * Returns whether this write to the /initialize key is allowed. A node claims the right to bootstrap by creating
     * the key with an empty value, and may then update it. Any node may delete a stalled claim, provided that the key
     * has not changed since that node read it.
     */
    private boolean mayInitialize(SimDcsServer.AppliedWrite write) {
        boolean withdrawsClaim =
                write.before().equals(Optional.of("")) && write.value().isEmpty() && write.guarded();
        boolean first = write.before().isEmpty() || claimant.equals(Optional.of(write.writer()));
        // After the DCS lost its data, a node with the cluster's data may replace the claim of a node with an empty
        // data directory.
        boolean hasTheData = write.before().equals(Optional.of(""))
                && write.guarded()
                && clusterId.isPresent()
                && write.value().equals(clusterId)
                && cluster.node(write.writer()).postgres().systemId.equals(clusterId);
        return withdrawsClaim || hasTheData || (write.holder().isEmpty() && first);
    }

    void recordNodeStates() {
        long now = cluster.scheduler().now();
        List<Seen> all = new ArrayList<>(cluster.nodes().size());
        for (SimNode node : cluster.nodes()) {
            PgServer pg = node.postgres();
            Optional<String> key = cluster.dcs().member(node.name());
            all.add(new Seen(
                    now,
                    node.name(),
                    pg.wal,
                    pg.isReplica()
                            && !pg.isUnresponsive()
                            && !pg.sync.isReplaying()
                            && !pg.isUnreadable()
                            && !cluster.failsafe().isOutside(node)
                            && node.isAgentResponsive()
                            && key.isPresent(),
                    key.filter(text -> text.contains("\"starting\"")).isPresent()));
        }
        recentStates.addLast(all);
        while (now - recentStates.peekFirst().get(0).at() > RECENT_NANOS) {
            recentStates.removeFirst();
        }
    }

    /**
     * Checks that, soon after the DCS has lost its data, a standby does not acquire the leader key while a member with
     * WAL that it lacks is visibly starting.
     */
    private void checkStartingMembers(SimNode node, long sentAt) {
        long now = cluster.scheduler().now();
        if (!cluster.faults().mistakes().wipedSince(60_000_000_000L)
                || cluster.dcs().text(SimCluster.BASE + "/status").isPresent()
                || !node.postgres().isReplica()
                || cluster.failoverRequests().failedOverTo(node)
                || cluster.otherSite().isMoving()
                // The node may have read the member keys before the recorded period.
                || now - sentAt > RECENT_NANOS / 5
                || node.upNanos() < RECENT_NANOS) {
            return;
        }
        for (SimNode other : cluster.nodes()) {
            Point theirs = other.postgres().wal;
            if (recentStates.stream().allMatch(seen -> seen.get(other.index()).starting())
                    && cluster.dcs().member(other.name()).isPresent()
                    && !other.isForbidden()
                    && theirs != null
                    && !theirs.isPrefixOf(node.postgres().wal)) {
                cluster.violated(
                        Invariant.AWAITS_STARTING_MEMBERS,
                        "%s at %s acquired the leader key while %s at %s is starting"
                                .formatted(node.name(), node.postgres().wal, other.name(), theirs));
            }
        }
    }

    /**
     * Checks that no other standby was reachable and had more WAL on the same history throughout the last few seconds.
     * The check runs when the agent decides to promote, because an agent that freezes afterwards cannot react to later
     * changes.
     */
    void promotionDecided(SimNode node) {

        PgServer pg = node.postgres();
        long now = cluster.scheduler().now();
        if (!hadLeader
                || pg.wal == null
                || !pg.isReplica()
                // Skip the check in synchronous mode, where the winner needs only the acknowledged commits, not the
                // most WAL.
                || cluster.syncGuarantee().isActive()
                || cluster.operator().wasPausedLately()
                // Skip the check after the DCS lost its data, because members that have not registered again cannot be
                // queried.
                || cluster.faults().wipedLately()
                || recentStates.isEmpty()
                || now - recentStates.peekFirst().get(0).at() < RECENT_NANOS * 9 / 10
                || cluster.faults().lastNetworkChange() > now - RECENT_NANOS) {
            return;
        }
        for (SimNode other : cluster.nodes()) {
            if (other == node || !cluster.replication().reaches(node, other) || other.upNanos() < RECENT_NANOS) {
                continue;
            }
            Seen oldest = recentStates.peekFirst().get(other.index());
            boolean alwaysEligible = recentStates.stream()
                    .allMatch(seen -> seen.get(other.index()).eligible());
            if (alwaysEligible
                    && pg.wal.isPrefixOf(oldest.wal())
                    && pg.wal.lsn() < oldest.wal().lsn()
                    && !other.isForbidden()
                    && !cluster.failoverRequests().mayPassOver(node, other)) {
                cluster.violated(
                        Invariant.BEST_CANDIDATE,
                        node.name() + " at " + pg.wal + " is promoted, though " + other.name() + " has been at "
                                + oldest.wal() + " and within reach for seconds");
            }
        }
    }
}
