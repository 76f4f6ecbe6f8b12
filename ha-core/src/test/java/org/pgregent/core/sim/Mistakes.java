package org.pgregent.core.sim;

import java.util.HashMap;
import java.util.Map;
import java.util.SplittableRandom;
import org.pgregent.core.model.PostgresView.DataDir;

/** Mistakes of operators: changes to the store, the configuration or a data folder that should not be made. */
final class Mistakes {

    private static final long SECOND = 1_000_000_000L;

    private final SimCluster cluster;
    private final SplittableRandom chance;
    private long wipedAt = Long.MIN_VALUE / 2;
    private int keyDeletedUnder = -1;
    private final Map<String, Long> robbedAt = new HashMap<>();
    private boolean changedFolder;

    Mistakes(SimCluster cluster, SplittableRandom chance) {
        this.cluster = cluster;
        this.chance = chance;
    }

    boolean wipedSince(long nanos) {
        return cluster.scheduler().now() - wipedAt < nanos;
    }

    /** An operator deleted the leader key, and no node has taken it since. */
    boolean keyIsFree() {
        return cluster.ledger().leaderCount() == keyDeletedUnder;
    }

    /**
     * An operator deleted this node's leader key less than a lease ago. Its PostgreSQL may take writes until the agent notices,
     * at the latest until the guard's deadline. Another node may hold the key by then, but must not be primary.
     */
    boolean wasRobbedLately(SimNode node) {
        return robbedAt.containsKey(node.name())
                && cluster.scheduler().now() - robbedAt.get(node.name())
                        < cluster.operator().longestTtl().toNanos();
    }

    private void rob() {
        cluster.liveness().disturbed();
        cluster.store()
                .holder()
                .ifPresent(holder ->
                        robbedAt.put(holder.node(), cluster.scheduler().now()));
    }

    /** Not in pause: the store would lose the pause flag too, and no invariant covers that. */
    void wipeTheStore() {
        // One node must have the cluster's data, and none the data of another cluster: if the members were down for
        // longer than a ttl, that other cluster would be registered, and the members would refuse to join it
        // (docs/safety.md).
        boolean dataIsThere =
                cluster.nodes().stream().map(SimNode::postgres).anyMatch(pg -> pg.folder == DataDir.PRESENT);
        dataIsThere &= cluster.nodes().stream()
                .map(SimNode::postgres)
                .allMatch(pg -> pg.systemId.isEmpty()
                        || pg.systemId.equals(cluster.ledger().clusterId()));
        // An empty node that never saw the cluster cannot tell a wiped store from a new one.
        dataIsThere &= cluster.nodes().stream()
                .map(SimNode::postgres)
                .allMatch(pg -> pg.noted.isPresent() || pg.folder != DataDir.EMPTY);
        if (cluster.ledger().hadLeader() && dataIsThere && !cluster.operator().isPaused()) {
            cluster.trace().add("store", "FAULT all its data is gone");
            rob();
            cluster.failsafe().beforeTheStoreIsWiped();
            cluster.store().wipe();
            cluster.ledger().storeWiped();
            wipedAt = cluster.scheduler().now();
        }
    }

    /** In pause the guard covers only a node that is being promoted, so the key of a primary is not deleted then. */
    void deleteLeaderKey() {
        boolean guarded = cluster.store()
                .holder()
                .filter(leader -> !cluster.operator().isPaused()
                        || cluster.node(leader.node()).postgres().promoting)
                .isPresent();
        if (guarded) {
            cluster.trace().add("store", "FAULT the leader key is deleted by hand");
            rob();
            keyDeletedUnder = cluster.ledger().leaderCount();
            cluster.store().operatorDeletesLeaderKey();
        }
    }

    /** Sets a mode that this version refuses; the operator removes it later. */
    void askForLaterMode(long until) {
        if (cluster.ledger().hadLeader() && cluster.operator().laterMode(true)) {
            cluster.liveness().disturbedUntil(until);
            cluster.scheduler().at(until, cluster.operator()::endsLaterMode);
        }
    }

    /** Sets up a standby's machine anew, with a new PostgreSQL in the data folder, as Debian's package creates one. */
    void changeFolder(SimNode node) {
        // Only if another standby has the same data. Otherwise this would remove the only copy beside the primary's.
        boolean spare = cluster.nodes().stream().anyMatch(n -> n != node && n.postgres().streaming);
        if (!changedFolder
                && node.postgres().streaming
                && spare
                && !cluster.operator().isPaused()) {
            changedFolder = true;
            node.crashMachine();
            cluster.trace().add("person", "puts a PostgreSQL of its own into the data folder of " + node.name());
            node.postgres().initialized(cluster.newSystemId());
            cluster.scheduler().after(chance.nextLong(10 * SECOND), node::startAgent);
        }
    }
}
