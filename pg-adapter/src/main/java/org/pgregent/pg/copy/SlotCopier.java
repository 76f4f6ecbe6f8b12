package org.pgregent.pg.copy;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.nio.file.StandardOpenOption;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.Deadline;
import org.pgregent.host.DiskSpace;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgPass;
import org.pgregent.pg.observe.WalRecords;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.sql.Connections;
import org.pgregent.pg.sql.LocalSql;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Copies logical replication slots from the primary to a standby. Creating the slot on the standby is no substitute,
 * because it would begin at the standby's current position and not at the consumer's.
 *
 * <p>Each slot is staged in {@code pg_replslot/NAME.tmp}, along with the WAL and the snapshot that decoding needs and
 * the standby lacks. PostgreSQL removes such a directory at startup, and pg_rewind does too, so no stale copy survives.
 */
public final class SlotCopier {

    private static final Logger LOG = LoggerFactory.getLogger(SlotCopier.class);

    private static final String STAGED = ".tmp";

    /** The slot's only file. It is staged last, so that it marks a complete copy. */
    private static final String STATE = "state";

    /** A staged file that names the oldest segment in the standby's own pg_wal that the copy needs. */
    private static final String NEEDS = "needs";

    /** A staged file that requests the removal of the slot. */
    private static final String REMOVE = "remove";

    /**
     * The offset of restart_lsn in the state file (ReplicationSlotOnDisk in slot.c), unchanged since PostgreSQL 9.4.
     */
    private static final int RESTART_LSN_OFFSET = 96;

    private static final int CHUNK_BYTES = 1 << 20;
    private static final Duration CATCH_UP_TIMEOUT = Duration.ofSeconds(30);
    private static final Duration POLL = Duration.ofMillis(50);

    /**
     * Each copy costs a restart, so a slot that keeps breaking is copied at most this often within {@link
     * #COPY_PERIOD}.
     */
    private static final int COPIES_MAX = 5;

    private static final Duration COPY_PERIOD = Duration.ofHours(1);

    private final Path dataDir;
    private final LocalSql sql;
    private final Connections connections;
    private final PgPass passwords;
    private final Map<String, List<Deadline>> recentCopies = new HashMap<>();

    public SlotCopier(Path dataDir, LocalSql sql, Connections connections, PgPass passwords) {
        this.dataDir = dataDir;
        this.sql = sql;
        this.connections = connections;
        this.passwords = passwords;
    }

    /**
     * Stages the slots for {@link #install}. Throws only if none of them could be staged. If the names are those of
     * slots that PostgreSQL has synchronized, their removal is staged instead, because SQL cannot drop them.
     */
    public void fetch(Upstream primary, List<String> names, Deadline deadline)
            throws PostgresException, InterruptedException {
        if (stageRemoval(names, deadline)) {
            return;
        }
        long free = Long.parseLong(local(
                "SELECT current_setting('max_replication_slots')::int - count(*) FROM pg_replication_slots", deadline));
        List<String> failures = new ArrayList<>();
        PgConfig.Credentials user = passwords.remoteUsers().rewind();
        try (Connection connection = connections.remote(primary, user, deadline);
                Statement statement = connection.createStatement()) {
            for (String name : names) {
                try {
                    if (free <= 0) {
                        throw new PostgresException("all replication slots are in use; raise max_replication_slots");
                    }
                    stage(statement, name, deadline);
                    free--;
                } catch (PostgresException | IOException e) {
                    discard(dataDir.resolve("pg_replslot").resolve(name + STAGED));
                    failures.add("cannot copy logical slot '" + name + "': " + e.getMessage());
                }
            }
        } catch (SQLException e) {
            throw Connections.failure(
                    "cannot read logical slots from " + primary.name() + " as user " + user
                            + ", who needs a pg_hba.conf entry and the privileges for pg_rewind",
                    e);
        }
        if (failures.size() == names.size()) {
            throw new PostgresException(String.join("; ", failures));
        }
        failures.forEach(LOG::warn);
    }

    private boolean stageRemoval(List<String> names, Deadline deadline) throws PostgresException, InterruptedException {
        // to_jsonb makes the query valid on versions without this column.
        String found = local(
                "SELECT string_agg(slot_name, ',') FROM pg_replication_slots s WHERE to_jsonb(s) ->> 'synced' = 'true'",
                deadline);
        List<String> synced = found == null
                ? List.of()
                : Stream.of(found.split(",")).filter(names::contains).toList();
        for (String name : synced) {
            try {
                List<Deadline> restarts = recentCopies(name);
                Files.createFile(emptyStagingDirectory(name).resolve(REMOVE));
                restarts.add(Deadline.in(COPY_PERIOD));
            } catch (IOException e) {
                throw new PostgresException("cannot remove slot '" + name + "': " + DataDirectory.reason(e), e);
            }
        }
        return !synced.isEmpty();
    }

    private List<Deadline> recentCopies(String name) throws PostgresException {
        List<Deadline> copies = recentCopies.computeIfAbsent(name, first -> new ArrayList<>());
        copies.removeIf(Deadline::hasPassed);
        if (copies.size() >= COPIES_MAX) {
            throw new PostgresException("this standby was restarted for the slot " + COPIES_MAX
                    + " times within an hour;" + " check max_slot_wal_keep_size and PostgreSQL's log");
        }
        return copies;
    }

    private Path emptyStagingDirectory(String name) throws IOException, PostgresException {
        Path staged = dataDir.resolve("pg_replslot").resolve(name + STAGED);
        discard(staged);
        Files.createDirectory(staged);
        return Files.setPosixFilePermissions(staged, Files.getPosixFilePermissions(staged.getParent()));
    }

    private static Lsn restartLsn(byte[] state) {
        return new Lsn(ByteBuffer.wrap(state).order(ByteOrder.nativeOrder()).getLong(RESTART_LSN_OFFSET));
    }

    private void stage(Statement primary, String name, Deadline deadline)
            throws SQLException, IOException, PostgresException, InterruptedException {
        List<Deadline> copies = recentCopies(name);
        // Read the file first, so that the position is at least the one in the file. A slot's name needs no quoting.
        byte[] state = read(primary, "pg_replslot/" + name + "/" + STATE, 0);
        String ofSlot = " FROM pg_replication_slots WHERE NOT pg_is_in_recovery() AND slot_name = '" + name + "'";
        String confirmed = LocalSql.text(primary, "SELECT confirmed_flush_lsn" + ofSlot);
        if (confirmed == null || state.length < RESTART_LSN_OFFSET + Long.BYTES) {
            throw new PostgresException("the leader is not a primary or does not have this slot");
        }
        awaitWal(Lsn.parse(confirmed), deadline.atMost(CATCH_UP_TIMEOUT));
        Path staged = emptyStagingDirectory(name);
        Lsn restart = restartLsn(state);
        // Without the snapshot, decoding would skip the transactions that were open at restart_lsn.
        String snapshot = restart.toString().replace('/', '-') + ".snap";
        if (!download(primary, "pg_logical/snapshots/" + snapshot, staged.resolve(snapshot))) {
            // A new slot has no snapshot yet. Otherwise the slot has moved on, and a checkpoint has removed the file.
            byte[] now = read(primary, "pg_replslot/" + name + "/" + STATE, 0);
            if (now.length < state.length || !restartLsn(now).equals(restart)) {
                throw new PostgresException("the slot was advanced during the copy");
            }
        }
        markOldestLocalSegment(staged, restart, deadline);
        for (String segment : missingSegments(primary, restart, deadline)) {
            if (!download(primary, "pg_wal/" + segment, staged.resolve(segment))) {
                throw new PostgresException("the primary has just removed WAL segment " + segment);
            }
        }
        AtomicFiles.write(staged.resolve(STATE), state, AtomicFiles.modeIn(dataDir));
        copies.add(Deadline.in(COPY_PERIOD));
    }

    /** A slot that is ahead of this standby's WAL would skip changes if the standby were promoted. */
    private void awaitWal(Lsn confirmed, Deadline deadline) throws PostgresException, InterruptedException {
        while (confirmed.isAfter(
                Lsn.parse(local("SELECT greatest(pg_last_wal_receive_lsn(), pg_last_wal_replay_lsn())", deadline)))) {
            deadline.pause(POLL);
            deadline.require(
                    "waiting until this standby has received the WAL up to " + confirmed, PostgresException::new);
        }
    }

    /** Lists the primary's segments from restart_lsn on that this standby has replayed and removed, or never had. */
    private List<String> missingSegments(Statement primary, Lsn restart, Deadline deadline)
            throws SQLException, IOException, PostgresException, InterruptedException {
        long size = segmentSize(deadline);
        String first = WalRecords.segmentNumber(restart, size);
        String current = WalRecords.segmentNumber(Lsn.parse(local("SELECT pg_last_wal_replay_lsn()", deadline)), size);
        List<String> missing = new ArrayList<>();
        try (ResultSet rows = primary.executeQuery("SELECT pg_ls_dir('pg_wal', true, false)")) {
            while (rows.next()) {
                String file = rows.getString(1);
                String number = WalRecords.segmentNumber(file).orElse("");
                if (number.compareTo(first) >= 0
                        && number.compareTo(current) < 0
                        && Files.notExists(dataDir.resolve("pg_wal").resolve(file))) {
                    missing.add(file);
                }
            }
        }
        // Leave as much space again, because a full disk would stop this standby.
        long needed = 2 * size * missing.size();
        for (Path directory : List.of(dataDir, dataDir.resolve("pg_wal"))) {
            if (DiskSpace.of(directory).usable() < needed) {
                throw new PostgresException(
                        "its WAL needs %d MB of free space in %s; free up space, or let the consumer catch up"
                                .formatted(needed >> 20, directory));
            }
        }
        return missing;
    }

    /** No slot retains the standby's own WAL until the restart, so {@link #install} checks that it is still there. */
    private void markOldestLocalSegment(Path staged, Lsn restart, Deadline deadline)
            throws IOException, PostgresException, InterruptedException {
        String first = WalRecords.segmentNumber(restart, segmentSize(deadline));
        Optional<String> oldest = list(dataDir.resolve("pg_wal")).stream()
                .map(file -> file.getFileName().toString())
                .filter(file -> WalRecords.segmentNumber(file).orElse("").compareTo(first) >= 0)
                .min(Comparator.comparing(file -> WalRecords.segmentNumber(file).orElseThrow()));
        if (oldest.isPresent()) {
            Files.writeString(staged.resolve(NEEDS), oldest.get());
        }
    }

    private long segmentSize(Deadline deadline) throws PostgresException, InterruptedException {
        return Long.parseLong(local("SELECT setting FROM pg_settings WHERE name = 'wal_segment_size'", deadline));
    }

    /**
     * Copies a file of the primary in pieces, because the agent's heap is small. Returns false if it does not exist.
     */
    private boolean download(Statement primary, String path, Path target)
            throws SQLException, IOException, InterruptedException {
        long offset = 0;
        for (byte[] chunk = read(primary, path, 0); chunk.length > 0; chunk = read(primary, path, offset)) {
            if (Thread.interrupted()) {
                throw new InterruptedException("copying " + path);
            }
            Files.write(target, chunk, StandardOpenOption.CREATE, StandardOpenOption.APPEND);
            offset += chunk.length;
        }
        if (offset > 0) {
            Files.setPosixFilePermissions(target, AtomicFiles.modeIn(dataDir));
            AtomicFiles.sync(target);
        }
        return offset > 0;
    }

    private static byte[] read(Statement primary, String path, long offset) throws SQLException {
        try (PreparedStatement query =
                primary.getConnection().prepareStatement("SELECT coalesce(pg_read_binary_file(?, ?, ?, true), '')")) {
            query.setString(1, path);
            query.setLong(2, offset);
            query.setLong(3, CHUNK_BYTES);
            try (ResultSet row = query.executeQuery()) {
                row.next();
                return row.getBytes(1);
            }
        }
    }

    private String local(String query, Deadline deadline) throws PostgresException, InterruptedException {
        return sql.run("querying this standby", deadline, statement -> LocalSql.text(statement, query));
    }

    private static List<Path> list(Path directory) throws IOException {
        try (Stream<Path> entries = Files.list(directory)) {
            return entries.sorted().toList();
        }
    }

    private static void discard(Path staged) throws PostgresException {
        try {
            if (Files.exists(staged)) {
                Files.deleteIfExists(staged.resolve(STATE));
                for (Path file : list(staged)) {
                    Files.delete(file);
                }
                Files.delete(staged);
            }
        } catch (IOException e) {
            throw new PostgresException("cannot remove " + staged + ": " + DataDirectory.reason(e), e);
        }
    }

    /**
     * Turns the staged copies into slots of the stopped standby. A copy is left out if PostgreSQL would refuse to start
     * with it, and a failure is only logged: no slot is worth a standby that stays down.
     */
    public static void install(Path dataDir, Map<String, String> parameters) {
        try {
            List<Path> entries = list(dataDir.resolve("pg_replslot"));
            List<Path> staged = entries.stream()
                    .filter(entry -> entry.toString().endsWith(STAGED))
                    .toList();
            long free = Conversions.integer(parameters.getOrDefault("max_replication_slots", "0"), "")
                            .orElse(0L)
                    - (entries.size() - staged.size());
            for (Path copy : staged) {
                Path slot = copy.resolveSibling(copy.getFileName().toString().replace(STAGED, ""));
                if (Files.exists(copy.resolve(REMOVE)) && Files.exists(slot)) {
                    // PostgreSQL deletes a directory with this suffix when it starts.
                    Files.move(slot, slot.resolveSibling(slot.getFileName() + ".old" + STAGED));
                    LOG.info("Logical replication slot '{}' removed", slot.getFileName());
                } else if (Files.exists(copy.resolve(STATE))
                        && hasItsWal(dataDir, copy)
                        && Files.notExists(slot)
                        && mayHaveLogicalSlots(dataDir, parameters)
                        && free-- > 0) {
                    install(dataDir, copy, slot);
                }
            }
        } catch (IOException | PostgresException e) {
            LOG.warn(
                    "Starting without the copied logical slots, which cannot be installed: {}",
                    e instanceof IOException cause ? DataDirectory.reason(cause) : e.getMessage());
        }
    }

    private static boolean mayHaveLogicalSlots(Path dataDir, Map<String, String> parameters) throws PostgresException {
        return "logical".equals(parameters.get("wal_level"))
                || PgVersions.LOGICAL_DECODING_ON_DEMAND.isIn(PgVersions.ofDataDirectory(dataDir));
    }

    private static boolean hasItsWal(Path dataDir, Path copy) throws IOException {
        Path needs = copy.resolve(NEEDS);
        return Files.notExists(needs) || Files.exists(dataDir.resolve("pg_wal").resolve(Files.readString(needs)));
    }

    private static void install(Path dataDir, Path copy, Path slot) throws IOException {
        Files.deleteIfExists(copy.resolve(NEEDS));
        for (Path file : list(copy)) {
            String name = file.getFileName().toString();
            if (WalRecords.segmentNumber(name).isPresent()) {
                // The primary archives this segment, so a standby with archive_mode=always must not.
                AtomicFiles.write(
                        dataDir.resolve("pg_wal/archive_status").resolve(name + ".done"),
                        "",
                        AtomicFiles.modeIn(dataDir));
                move(file, dataDir.resolve("pg_wal").resolve(name));
            } else if (!name.equals(STATE)) {
                move(file, dataDir.resolve("pg_logical/snapshots").resolve(name));
            }
        }
        move(copy, slot);
        LOG.info("Logical replication slot '{}' copied", slot.getFileName());
    }

    /** Moves a file atomically, even if pg_wal is on another file system. */
    private static void move(Path from, Path to) throws IOException {
        Path draft = Files.isDirectory(from)
                ? from
                : Files.move(from, to.resolveSibling(to.getFileName() + ".new"), StandardCopyOption.REPLACE_EXISTING);
        AtomicFiles.sync(draft);
        AtomicFiles.rename(draft, to);
    }
}
