package org.pgregent.core.sim;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * An operator with the command-line tool. They pause at any moment, but resume as the manual says: when every agent is up and
 * reaches the store and the others. Otherwise an unreachable primary could go on without an armed guard, while the others hear
 * that the pause has ended and promote one of them.
 */
final class Operator {

    private static final ObjectMapper JSON = new ObjectMapper();
    private static final String CONFIG = SimCluster.BASE + "/config";
    private static final long SECOND = 1_000_000_000L;
    private final SimCluster cluster;
    private boolean paused;
    private long changedAt = -1000 * SECOND;
    private long longestTtl;
    private boolean wantsLaterMode;

    Operator(SimCluster cluster) {
        this.cluster = cluster;
        this.longestTtl = cluster.setup().ttl().toSeconds();
    }

    /** The longest ttl that was ever set. A lease that is still valid may have been granted with it. */
    Duration longestTtl() {
        return Duration.ofSeconds(longestTtl);
    }

    /** In pause, or so shortly after it that some agents may not know yet that it has ended. */
    boolean isPaused() {
        return paused || cluster.scheduler().now() - changedAt < settleNanos();
    }

    /** In pause for so long that every agent that reaches the store knows. */
    boolean isPausedForAll() {
        return paused
                && cluster.scheduler().now() - changedAt > cluster.setup().ttl().toNanos() * 2;
    }

    boolean wasPausedLately() {
        return isPaused();
    }

    boolean saysPaused() {
        return paused;
    }

    private long settleNanos() {
        return cluster.setup().loopWait().plus(cluster.setup().retryTimeout()).toNanos() * 2;
    }

    boolean pause() {
        return !paused && write(true);
    }

    /** Ends all faults, waits, resumes, and waits again until every agent knows. */
    void resumeCarefully(Runnable then) {
        if (!paused) {
            then.run();
            return;
        }
        cluster.faults().suspend();
        cluster.faults().healWorld();
        cluster.scheduler().after(settleNanos() + 10 * SECOND, () -> {
            write(false);
            cluster.scheduler().after(settleNanos(), then);
        });
    }

    /**
     * Two nodes may both have run initdb for this cluster, one of them while the other's machine was down. The node that lost
     * refuses to use its data folder and logs that. An operator then empties the folder.
     */
    void emptiesForeignFolders() {
        for (SimNode node : cluster.nodes()) {
            PgServer pg = node.postgres();
            if (cluster.ledger().hadLeader()
                    && !pg.isAlive()
                    && pg.systemId.isPresent()
                    && !pg.systemId.equals(cluster.ledger().clusterId())) {
                cluster.trace().add("person", "empties the folder of " + node.name() + ", which belongs to no cluster");
                pg.emptied();
            }
        }
    }

    void set(String key, Object value) {
        if (edit(all -> all.putPOJO(key, value))) {
            cluster.liveness().disturbed();
            cluster.trace().add("person", key + ": " + value);
        }
    }

    boolean wantsSynchronousMode() {
        return cluster.setup().isSynchronous()
                && cluster.store()
                        .text(CONFIG)
                        .filter(text -> !text.contains("\"synchronous_mode\":\"off\""))
                        .isPresent();
    }

    boolean changeTtl(int seconds) {
        boolean written = edit(all -> all.put("ttl", seconds));
        if (written) {
            longestTtl = Math.max(longestTtl, seconds);
            cluster.trace().add("person", "changes ttl to " + seconds + " s");
        }
        return written;
    }

    void failsafeMode(boolean on) {
        if (edit(all -> all.put("failsafe_mode", on))) {
            cluster.trace().add("person", "failsafe_mode: " + on);
        }
    }

    boolean laterMode(boolean on) {
        boolean written = edit(all -> {
            ObjectNode slots = (ObjectNode) all.get("slots");
            slots.remove("changes");
            if (on) {
                slots.putObject("changes").put("database", "app").put("plugin", "pgoutput");
            }
        });
        if (written) {
            cluster.trace().add("person", "a permanent logical slot: " + on);
            wantsLaterMode = on;
        }
        return written;
    }

    /**
     * Removes the mode as soon as the store accepts writes. If the store has lost the configuration, the operator writes a new
     * one with {@code PUT /config}, because no node may lead and write it.
     */
    void endsLaterMode() {
        if (wantsLaterMode
                && cluster.store().text(CONFIG).isEmpty()
                && !cluster.store().isOut()
                && !cluster.store().isElecting()) {
            writeInitialConfiguration();
        }
        if (wantsLaterMode && !laterMode(false)) {
            cluster.scheduler().after(SECOND, this::endsLaterMode);
        }
    }

    private void writeInitialConfiguration() {
        try {
            String initial = JSON.writeValueAsString(cluster.setup().dynamicConfiguration());
            cluster.store().operatorWrites(CONFIG, initial);
        } catch (JsonProcessingException broken) {
            throw new IllegalStateException(broken);
        }
    }

    private boolean write(boolean pause) {
        if (!edit(all -> all.put("pause", pause))) {
            if (!pause) {
                throw new IllegalStateException("cannot resume: the store is not there");
            }
            return false;
        }
        paused = pause;
        changedAt = cluster.scheduler().now();
        cluster.trace().add("person", pause ? "pauses the cluster" : "resumes the cluster");
        return true;
    }

    private boolean edit(Consumer<ObjectNode> change) {
        Optional<String> config = cluster.store().text(CONFIG);
        if (config.isEmpty() || cluster.store().isOut() || cluster.store().isElecting()) {
            return false;
        }
        try {
            ObjectNode all = (ObjectNode) JSON.readTree(config.get());
            change.accept(all);
            cluster.store().operatorWrites(CONFIG, JSON.writeValueAsString(all));
            return true;
        } catch (JsonProcessingException broken) {
            throw new IllegalStateException("the configuration in the store is not JSON: " + config.get(), broken);
        }
    }
}
