package org.pgregent.core.sim;

import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.sim.Branch.Point;
import org.pgregent.core.sim.PgServer.State;

/** Moves WAL from upstreams to standbys, as far as the network and their histories allow. */
final class Replication {

    /**
     * The size of a simulated WAL segment. It is tiny, so that a standby that reads from the archive gets new WAL
     * several times a minute.
     */
    private static final long ARCHIVED_BYTES = 4096;

    private final SimCluster cluster;

    /**
     * For each branch, the LSNs at which a transaction with more than 64 subtransactions begins (true) or ends (false).
     */
    private final Map<Branch, TreeMap<Long, Boolean>> overflows = new HashMap<>();

    Replication(SimCluster cluster) {
        this.cluster = cluster;
    }

    /** Records whether a transaction with more than 64 subtransactions is open in the WAL after the given point. */
    void setOverflowed(Point after, boolean overflowed) {
        overflows.computeIfAbsent(after.branch(), branch -> new TreeMap<>()).put(after.lsn(), overflowed);
    }

    /**
     * Returns whether a transaction with more than 64 subtransactions is open at this WAL position. A standby whose WAL
     * ends there lacks a complete list of the running transactions.
     */
    boolean isOverflowed(Point end) {
        return Optional.ofNullable(overflows.get(end.branch()))
                .map(changes -> changes.lowerEntry(end.lsn()))
                .map(Map.Entry::getValue)
                .orElse(false);
    }

    /** Runs one replication step, in which every standby fetches WAL from its upstream once. */
    void turn() {
        for (SimNode node : cluster.nodes()) {
            node.postgres().connected.clear();
        }
        for (SimNode node : cluster.nodes()) {
            pull(node);
            node.postgres().openIfPossible();
        }
        if (cluster.setup().isSynchronous()) {
            cluster.nodes().forEach(node -> node.postgres().sync.noteReplies());
        }
    }

    private void pull(SimNode node) {
        PgServer standby = node.postgres();
        boolean wasStreaming = standby.streaming;
        standby.streaming = false;
        if (standby.takesWal() && node.tags().noStream() && standby.upstream.isEmpty()) {
            readArchive(node);
            return;
        }
        if (!standby.takesWal() || standby.upstream.isEmpty() || node.isFrozenForLong()) {
            return;
        }
        SimNode source = cluster.node(standby.upstream.get().host());
        PgServer upstream = source.postgres();
        boolean sends = upstream.state == State.RUNNING || (wasStreaming && upstream.sendsRemainingWal());
        if (!sends
                || source == node
                || source.isFrozenForLong()
                || !reaches(node, source)
                || !upstream.systemId.equals(standby.systemId)) {
            return;
        }
        if (!standby.wal.isPrefixOf(upstream.wal)) {
            if (!cluster.nodes().contains(source)) {
                // The WAL receiver fetches the history files before it finds that it cannot follow.
                standby.timelineSeen = Math.max(standby.timelineSeen, upstream.timelineSeen);
            }
            if (wasStreaming) {
                cluster.trace()
                        .add(
                                node.name(),
                                "postgres: WAL has diverged from the upstream's: " + standby.wal + " is not in "
                                        + upstream.wal);
            }
            return;
        }
        if (node.isFrozen() || source.isFrozen()) {
            // One side is frozen briefly: the connection stays open, but no WAL arrives.
            standby.streaming = wasStreaming;
            if (wasStreaming) {
                upstream.confirmed(node.name(), standby.wal.lsn());
            }
            return;
        }
        if (standby.diskFull() && standby.wal.lsn() < upstream.wal.lsn()) {
            standby.kill("PANIC: no space left on device");
            return;
        }
        standby.wal = standby.sync.flushes(upstream.wal, wasStreaming);
        standby.timelineSeen = Math.max(standby.timelineSeen, upstream.timelineSeen);
        standby.streaming = true;
        upstream.confirmed(node.name(), standby.wal.lsn());
        if (!wasStreaming) {
            upstream.sync.connects(node.name());
            cluster.trace().add(node.name(), "postgres: streams from " + source.name() + " at " + standby.wal);
        }
    }

    /**
     * Restores the primary's completed WAL segments on a standby with the {@code nostream} tag. In a standby cluster,
     * the primary is the other site.
     */
    private void readArchive(SimNode node) {
        PgServer standby = node.postgres();
        cluster.primary()
                .or(() -> cluster.otherSite().server().filter(site -> cluster.otherSite()
                        .isPrimary()))
                .map(SimNode::postgres)
                .filter(primary -> primary.systemId.equals(standby.systemId) && !node.isFrozen() && !standby.diskFull())
                .map(primary -> primary.wal.backTo(primary.wal.lsn() / ARCHIVED_BYTES * ARCHIVED_BYTES))
                .filter(standby.wal::isPrefixOf)
                .ifPresent(archived -> {
                    standby.wal = archived;
                    standby.timelineSeen =
                            Math.max(standby.timelineSeen, archived.branch().timeline());
                });
    }

    /** Sends the last WAL of a primary that shuts down cleanly. */
    void flushFrom(SimNode source) {
        PgServer primary = source.postgres();
        for (SimNode node : cluster.nodes()) {
            PgServer standby = node.postgres();
            if (node != source
                    && standby.takesWal()
                    && standby.streaming
                    && !node.isFrozen()
                    && reaches(node, source)
                    && standby.upstream.map(u -> u.host().equals(source.name())).orElse(false)
                    && standby.wal.isPrefixOf(primary.wal)) {
                standby.wal = primary.wal;
            }
        }
    }

    boolean reaches(SimNode one, SimNode other) {
        if (other.index() == cluster.nodes().size()) {
            return cluster.otherSite().isReachable();
        }
        return cluster.network().openBothWays(one.index(), other.index());
    }
}
