package org.pgregent.pg.copy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.Gucs;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.config.RecoveryFiles;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.process.DataFolder;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.Mark;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.process.Programs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Recovers a crashed data folder in single-user mode, in which no client can connect. */
public final class CrashRecovery {

    private static final Logger LOG = LoggerFactory.getLogger(CrashRecovery.class);
    private static final long DEFAULT_SLOTS = 10;

    private final Programs programs;
    private final Path dataDir;
    private final PgConfigFiles files;
    private final ControlData controlData;
    private final Mark ownCheckpoint;

    public CrashRecovery(Programs programs, Path dataDir, Path stateDir, PgConfigFiles files, ControlData controlData) {
        this.programs = programs;
        this.dataDir = dataDir;
        this.files = files;
        this.controlData = controlData;
        this.ownCheckpoint = new Mark(stateDir.resolve("own-checkpoint"), dataDir);
    }

    public void run(Deadline deadline) throws PostgresException, InterruptedException {
        ControlData.Listing listing = controlData.listing(deadline, Duration.ZERO);
        Control control = listing.control();
        if (control.cleanlyShutDown()) {
            return;
        }
        if (isBaseBackup()) {
            // A copy or a rewound folder: what it lacks to be consistent is in the WAL of where it came from, so it can
            // only go on as a standby. (Before PostgreSQL 15 it may also be a primary that crashed in an exclusive
            // backup.)
            LOG.info("no single-user recovery of {}, it has a backup_label: it goes on as a standby", dataDir);
            signal(true);
            return;
        }
        LOG.info("recovering {} in single-user mode, it was '{}'", dataDir, control.state());
        boolean standby = Files.exists(dataDir.resolve("standby.signal"));
        // With a standby signal single-user mode would refuse to start.
        signal(false);
        try {
            Commands.run(command(parameters(listing)), Commands.IN_ENGLISH, deadline)
                    .orThrow();
        } finally {
            if (standby) {
                // Otherwise this folder would be taken for a former primary's: if pg_rewind fails next, the agent would
                // wait for a person.
                signal(true);
            }
        }
        Control after = controlData.read(deadline);
        if (!after.cleanlyShutDown()) {
            throw new PostgresException("single-user recovery ended and left the folder '" + after.state() + "'");
        }
    }

    /** Records the checkpoint of {@link #run}, which makes this node diverge if another one is promoted before it. */
    public void noteCheckpoint(Deadline deadline) throws PostgresException, InterruptedException {
        ownCheckpoint.write(controlData.read(deadline).checkpoint().toString());
    }

    /** Whether the noted checkpoint is still the latest one. A standby that has diverged replays no later one. */
    public boolean endsWithOwnCheckpoint(Deadline deadline) throws PostgresException, InterruptedException {
        return ownCheckpoint.isSet()
                && ownCheckpoint.has(controlData.read(deadline).checkpoint().toString());
    }

    /** Whether the data directory is a base backup, or the result of pg_rewind, that has not been started yet. */
    public boolean isBaseBackup() {
        return Files.exists(dataDir.resolve("backup_label"));
    }

    /**
     * The parameters with which the WAL was written, whatever is configured by now. With a lower wal_level or fewer slots,
     * PostgreSQL refuses to load the replication slots. With another wal_log_hints, pg_control would mislead pg_rewind.
     */
    private Map<String, String> parameters(ControlData.Listing listing) throws PostgresException {
        Map<String, String> parameters = new TreeMap<>();
        for (Map.Entry<String, String> guc : Gucs.IN_CONTROL_FILE.entrySet()) {
            parameters.put(guc.getKey(), listing.get(guc.getValue()));
        }
        for (String name : List.of("wal_level", "wal_log_hints", "track_commit_timestamp")) {
            parameters.put(name, listing.get(name + " setting"));
        }
        // pg_control lacks this one. It also limits the replication origins, so the number of slots alone may be too
        // low.
        long configured = files.value("max_replication_slots")
                .flatMap(value -> Conversions.integer(value, ""))
                .orElse(DEFAULT_SLOTS);
        try (Stream<Path> slots = Files.list(dataDir.resolve("pg_replslot"))) {
            parameters.put("max_replication_slots", Long.toString(Math.max(configured, slots.count())));
        } catch (IOException e) {
            throw new PostgresException("cannot count the replication slots: " + DataFolder.reason(e), e);
        }
        return parameters;
    }

    private void signal(boolean standby) throws PostgresException {
        try {
            RecoveryFiles.signal(dataDir, standby);
        } catch (IOException e) {
            throw new PostgresException("cannot change the standby signal: " + DataFolder.reason(e), e);
        }
    }

    List<String> command(Map<String, String> controlled) throws PostgresException {
        List<String> command =
                new ArrayList<>(List.of(programs.find("postgres").toString(), "--single", "-D", dataDir.toString()));
        if (Files.exists(files.conf())) {
            command.add("--config-file=" + files.conf());
        }
        command.addAll(Gucs.arguments(controlled));
        // The checkpoint at its end would remove archived WAL, and pg_rewind needs that back to where histories parted.
        boolean bySize = PgVersions.WAL_KEEP_SIZE.isIn(PgVersions.ofFolder(dataDir));
        command.add((bySize ? "--wal_keep_size=" : "--wal_keep_segments=") + Integer.MAX_VALUE);
        // Files of WAL stay marked as ready: they are archived before a rewind, or by the server that starts next.
        command.addAll(List.of("--archive_mode=on", "--archive_command=false", "template1"));
        return command;
    }
}
