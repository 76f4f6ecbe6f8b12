package org.pgregent.pg.observe;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.Stream;
import org.pgregent.core.model.PostgresView.Slot;
import org.pgregent.core.model.Role;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.process.ControlData;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Finds the logical slots of a standby that need WAL from before its oldest segment. Patroni copies a slot without its
 * WAL, and PostgreSQL reports such a slot as usable until it is read or advanced.
 */
final class SlotWalCheck {

    private static final Logger LOG = LoggerFactory.getLogger(SlotWalCheck.class);

    private final Path walDir;
    private final ControlData controlData;

    /**
     * A slot retains its WAL from then on. Checking it again could mistake WAL that it has just released for missing.
     */
    private final Set<String> complete = ConcurrentHashMap.newKeySet();

    SlotWalCheck(Path dataDir, ControlData controlData) {
        this.walDir = dataDir.resolve("pg_wal");
        this.controlData = controlData;
    }

    /** Returns the row's slots, with those that lack WAL marked as lost, so that they are copied again. */
    List<Slot> slotsOf(ProbeRow row, Deadline deadline) {
        return row.slots().stream()
                .map(slot -> row.role() == Role.REPLICA && lacksWal(slot, deadline) ? slot.asLost() : slot)
                .toList();
    }

    private boolean lacksWal(Slot slot, Deadline deadline) {
        if (slot.physical() || slot.isSynced() || slot.restartLsn().isEmpty() || complete.contains(slot.name())) {
            return false;
        }
        try (Stream<Path> files = Files.list(walDir)) {
            long size = controlData.listing(deadline, Duration.ofDays(1)).number("Bytes per WAL segment");
            String needed = WalRecords.segmentNumber(slot.restartLsn().get(), size);
            if (files.flatMap(
                            file -> WalRecords.segmentNumber(file.getFileName().toString()).stream())
                    .noneMatch(number -> number.compareTo(needed) <= 0)) {
                return true;
            }
            complete.add(slot.name());
        } catch (IOException | UncheckedIOException | PostgresException e) {
            LOG.debug("Cannot check the WAL of slot {}; retrying in the next HA cycle", slot.name(), e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return false;
    }
}
