package org.pgregent.core.sim;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * Simulates an operator who uses the command-line tool. The operator pauses the cluster at any time, but resumes it
 * only as the manual advises: when every agent is up and reaches the DCS and the other members. Otherwise an
 * unreachable primary could stay in maintenance mode, where nothing stops it when its lease expires, while the other
 * members promote a standby.
 */
final class Operator {

    private static final ObjectMapper JSON = new ObjectMapper();
    private static final String CONFIG = SimCluster.BASE + "/config";
    private static final long SECOND = 1_000_000_000L;
    private final SimCluster cluster;
    private boolean paused;
    private long changedAt = -1000 * SECOND;
    private long longestTtl;

    Operator(SimCluster cluster) {
        this.cluster = cluster;
        this.longestTtl = cluster.setup().ttl().toSeconds();
    }

    /**
     * Returns the longest ttl that was ever configured. A lease that is still valid may have been granted with that
     * ttl.
     */
    Duration longestTtl() {
        return Duration.ofSeconds(longestTtl);
    }

    /** Returns whether the cluster is paused, or was resumed so recently that some agents may not have noticed. */
    boolean isPaused() {
        return paused || cluster.scheduler().now() - changedAt < settleNanos();
    }

    /** Returns whether the cluster has been paused for so long that every agent that reaches the DCS has noticed. */
    boolean isPausedForAll() {
        return paused
                && cluster.scheduler().now() - changedAt > cluster.setup().ttl().toNanos() * 2;
    }

    boolean wasPausedLately() {
        return isPaused();
    }

    boolean isPauseSet() {
        return paused;
    }

    private long settleNanos() {
        return cluster.setup().loopWait().plus(cluster.setup().retryTimeout()).toNanos() * 2;
    }

    boolean pause() {
        return !paused && write(true);
    }

    /** Clears all faults, waits, resumes the cluster, and runs {@code then} once every agent has had time to notice. */
    void resumeCarefully(Runnable then) {
        if (!paused) {
            then.run();
            return;
        }
        cluster.faults().suspend();
        cluster.faults().healAll();
        cluster.scheduler().after(settleNanos() + 10 * SECOND, () -> {
            write(false);
            cluster.scheduler().after(settleNanos(), then);
        });
    }

    /**
     * Empties the data directories that belong to another cluster. Two nodes may both have run initdb, one while the
     * other's machine was down. The node that lost the bootstrap refuses to use its data directory and logs that, so an
     * operator has to empty it.
     */
    void emptyForeignDataDirectories() {
        for (SimNode node : cluster.nodes()) {
            PgServer pg = node.postgres();
            if (cluster.ledger().hadLeader()
                    && !pg.isAlive()
                    && pg.systemId.isPresent()
                    && !pg.systemId.equals(cluster.ledger().clusterId())) {
                cluster.trace()
                        .add(
                                "operator",
                                "empties the data directory of " + node.name() + ", which belongs to another cluster");
                pg.emptied();
            }
        }
    }

    boolean set(String key, @Nullable Object value) {
        boolean written = edit(all -> all.putPOJO(key, value));
        if (written) {
            cluster.liveness().disturbed();
            cluster.trace().add("operator", "sets " + key + " to " + value);
        }
        return written;
    }

    boolean wantsSynchronousMode() {
        return cluster.setup().isSynchronous()
                && cluster.dcs()
                        .text(CONFIG)
                        .filter(text -> !text.contains("\"synchronous_mode\":\"off\""))
                        .isPresent();
    }

    boolean changeTtl(int seconds) {
        boolean written = edit(all -> all.put("ttl", seconds));
        if (written) {
            longestTtl = Math.max(longestTtl, seconds);
            cluster.trace().add("operator", "changes ttl to " + seconds + " s");
        }
        return written;
    }

    void failsafeMode(boolean on) {
        if (edit(all -> all.put("failsafe_mode", on))) {
            cluster.trace().add("operator", "sets failsafe_mode to " + on);
        }
    }

    void setLogicalSlot(boolean on) {
        boolean written = edit(all -> {
            ObjectNode slots = (ObjectNode) all.get("slots");
            slots.remove(SlotConsumer.SLOT);
            if (on) {
                slots.putObject(SlotConsumer.SLOT).put("database", "app").put("plugin", "pgoutput");
            }
        });
        if (written) {
            cluster.trace().add("operator", (on ? "adds" : "removes") + " a permanent logical slot");
        }
    }

    private boolean write(boolean pause) {
        if (!edit(all -> all.put("pause", pause))) {
            if (!pause) {
                throw new IllegalStateException("cannot resume the cluster: the DCS is unavailable");
            }
            return false;
        }
        paused = pause;
        changedAt = cluster.scheduler().now();
        cluster.trace().add("operator", pause ? "pauses the cluster" : "resumes the cluster");
        return true;
    }

    private boolean edit(Consumer<ObjectNode> change) {
        Optional<String> config = cluster.dcs().text(CONFIG);
        if (config.isEmpty() || cluster.dcs().isOut() || cluster.dcs().isElecting()) {
            return false;
        }
        try {
            ObjectNode all = (ObjectNode) JSON.readTree(config.get());
            change.accept(all);
            cluster.dcs().operatorWrites(CONFIG, JSON.writeValueAsString(all));
            return true;
        } catch (JsonProcessingException broken) {
            throw new IllegalStateException("the /config key is not JSON: " + config.get(), broken);
        }
    }
}
