package org.pgregent.core.sim;

import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.SplittableRandom;
import java.util.stream.Stream;
import org.pgregent.core.sim.Branch.Point;

/**
 * Reads the logical slot {@link #SLOT} on whichever node is the primary, starting at the slot's confirmed position, as
 * pg_recvlogical does. It may receive changes twice, but must not miss any.
 */
final class SlotConsumer {

    static final String SLOT = "changes";

    private final SimCluster cluster;
    private final SplittableRandom random;

    /** For each branch, the point up to which the consumer has all changes or was told that the slot is new. */
    private final Map<Branch, Point> received = new LinkedHashMap<>();

    SlotConsumer(SimCluster cluster) {
        this.cluster = cluster;
        this.random = new SplittableRandom(cluster.setup().seed() * 101 + 43);
    }

    /** Forgets the changes that a lost slot position has skipped. */
    void startOver() {
        cluster.primary().ifPresent(primary -> slotCreated(primary.postgres().wal));
    }

    void slotCreated(Point at) {
        received.put(at.branch(), at);
    }

    /** Reads rarely, so that the slot usually lags behind the WAL. */
    void turn() {
        cluster.primary()
                .filter(primary -> primary.postgres().logicalSlot != 0 && random.nextInt(40) == 0)
                .ifPresent(primary -> {
                    PgServer pg = primary.postgres();
                    long known = received.values().stream()
                            .mapToLong(pg.wal::commonWith)
                            .max()
                            .orElse(0);
                    if (pg.logicalSlot > known) {
                        cluster.violated(
                                Invariant.NO_CHANGE_SKIPPED,
                                "the slot on %s is at %x, but the consumer has changes only up to %x"
                                        .formatted(primary.name(), pg.logicalSlot, known));
                    }
                    received.put(pg.wal.branch(), pg.wal);
                    pg.logicalSlot = pg.wal.lsn();
                });
    }

    /** Returns the catalog_xmin that a standby and those below it report through hot_standby_feedback. */
    Optional<Long> feedbackOf(SimNode standby) {
        PgServer pg = standby.postgres();
        Stream<Long> below = cluster.nodes().stream()
                .filter(node -> node.index() > standby.index()
                        && node.postgres().streaming
                        && node.postgres()
                                .upstream
                                .filter(u -> u.host().equals(standby.name()))
                                .isPresent())
                .flatMap(node -> feedbackOf(node).stream());
        return Stream.concat(Stream.of(pg.logicalSlot).filter(position -> position != 0), below)
                .filter(xid -> pg.feedback && pg.streaming)
                .min(Comparator.naturalOrder());
    }

    /** Every standby that can be promoted and streams must end up reporting the slot as ready. */
    Optional<String> healthProblem() {
        boolean configured =
                cluster.dcs().text(SimCluster.BASE + "/config").orElse("").contains('"' + SLOT + '"');
        return cluster.nodes().stream()
                .filter(node -> configured
                        ? node.postgres().streaming
                                && !node.tags().noFailover()
                                && !cluster.readsArchive(node)
                                && !cluster.dcs().member(node.name()).orElse("").contains(SLOT)
                        : node.postgres().isAlive() && node.postgres().logicalSlot != 0)
                .findFirst()
                .map(node ->
                        "the logical slot on " + node.name() + (configured ? " is not ready" : " was not dropped"));
    }
}
