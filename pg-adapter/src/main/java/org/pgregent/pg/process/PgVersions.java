package org.pgregent.pg.process;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.pgregent.core.port.PostgresException;

/**
 * PostgreSQL features and the major version that introduced each. All version checks of this module belong here.
 * Versions before 12 use recovery.conf and are refused.
 */
public enum PgVersions {
    /** primary_conninfo and primary_slot_name can be changed by a reload. */
    CONNINFO_RELOADABLE(13),
    /** wal_keep_segments became wal_keep_size. */
    WAL_KEEP_SIZE(13),
    /** pg_rewind has the option --restore-target-wal. */
    REWIND_RESTORES_WAL(13),
    WAL_STATUS_OF_SLOTS(13),
    SSLPASSWORD(13),
    CHANNEL_BINDING(13),
    SSLCRLDIR(14),
    /** A number of bytes can be added to a pg_lsn, or subtracted from it. */
    LSN_ARITHMETIC(14),
    RESTORE_COMMAND_RELOADABLE(14),
    /** password_encryption defaults to scram-sha-256. */
    SCRAM_BY_DEFAULT(14),
    REWIND_CONFIG_FILE(15),
    ARCHIVE_LIBRARY(15),
    DATABASE_COLLATION_VERSION(15),
    /** pg_rewind takes the timeline from the minimum recovery point too, not only from the last checkpoint. */
    REWIND_SEES_REPLAYED_TIMELINE(16),
    REQUIRE_AUTH(16),
    SSLNEGOTIATION(17),
    TRANSACTION_TIMEOUT(17),
    BUILTIN_LOCALE_PROVIDER(17),
    /** Standbys can synchronize logical replication slots by themselves. */
    FAILOVER_SLOTS(17),
    /** A logical slot can be created at wal_level=replica, which raises effective_wal_level. */
    LOGICAL_DECODING_ON_DEMAND(19),
    /** The same max_locks_per_transaction gives fewer locks, so its default is 128 instead of 64. */
    DOUBLED_MAX_LOCKS(19),
    CHECKPOINT_FLUSH_UNLOGGED(19);

    public static final int OLDEST = 12;

    private static final int OLDEST_TESTED = 13;
    private static final int NEWEST_TESTED = 19;

    private final int major;

    PgVersions(int major) {
        this.major = major;
    }

    public boolean isIn(int serverMajor) {
        return serverMajor >= major;
    }

    public static Optional<String> warning(int serverMajor) {
        return serverMajor >= OLDEST_TESTED && serverMajor <= NEWEST_TESTED
                ? Optional.empty()
                : Optional.of("PostgreSQL " + serverMajor + " is untested: pgregent is tested with versions "
                        + OLDEST_TESTED + " to " + NEWEST_TESTED);
    }

    public static int ofDataDirectory(Path dataDir) throws PostgresException {
        Path file = dataDir.resolve("PG_VERSION");
        try {
            String text = readStart(file).trim();
            int major = Integer.parseInt(text.contains(".") ? text.substring(0, text.indexOf('.')) : text);
            if (major < OLDEST) {
                throw new PostgresException("the data directory " + dataDir + " belongs to PostgreSQL " + text
                        + ": only " + OLDEST + " and later are supported");
            }
            return major;
        } catch (IOException e) {
            throw new PostgresException("cannot read " + file + ": " + e.getMessage(), e);
        } catch (NumberFormatException e) {
            throw new PostgresException(file + " does not contain a version number", e);
        }
    }

    /**
     * Reads the first 16 bytes of a regular file. This also runs as root, and must not hang if someone has replaced the
     * file with a pipe or a device.
     */
    private static String readStart(Path file) throws IOException {
        if (Files.exists(file) && !Files.isRegularFile(file)) {
            throw new IOException(file + " is not a regular file");
        }
        try (InputStream in = Files.newInputStream(file)) {
            return new String(in.readNBytes(16), StandardCharsets.US_ASCII);
        }
    }
}
