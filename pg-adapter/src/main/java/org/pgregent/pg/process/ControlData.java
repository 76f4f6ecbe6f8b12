package org.pgregent.pg.process;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;

/** Runs pg_controldata and caches its output until pg_control changes. Thread-safe. */
public final class ControlData {

    /** An mtime younger than this cannot show that pg_control is unchanged: two quick writes can share one mtime. */
    private static final long SETTLED_MILLIS = 100;

    private final Programs programs;
    private final Path dataDir;
    private final Path file;
    private Listing cached;
    private FileTime cachedTime;
    private byte[] cachedContent = new byte[0];
    private boolean cachedSettled;
    private long cachedNanos;

    public ControlData(Programs programs, Path dataDir) {
        this.programs = programs;
        this.dataDir = dataDir;
        this.file = dataDir.resolve("global/pg_control");
    }

    public record Listing(Map<String, String> lines) {

        public Listing {
            lines = Map.copyOf(lines);
        }

        public static Listing parse(List<String> output) {
            Map<String, String> lines = new HashMap<>();
            for (String line : output) {
                int colon = line.indexOf(':');
                if (colon > 0) {
                    String key = line.substring(0, colon);
                    lines.put(
                            key.startsWith("Current ") ? key.substring(8) : key,
                            line.substring(colon + 1).trim());
                }
            }
            return new Listing(lines);
        }

        public Control control() throws PostgresException {
            try {
                Lsn minRecoveryEnd = Lsn.parse(get("Minimum recovery ending location"));
                long minRecoveryTimeline = Long.parseLong(get("Min recovery ending loc's timeline"));
                return new Control(
                        new SystemId(get("Database system identifier")),
                        get("Database cluster state"),
                        Lsn.parse(get("Latest checkpoint location")),
                        new Timeline(Long.parseLong(get("Latest checkpoint's TimeLineID"))),
                        Optional.of(minRecoveryEnd).filter(lsn -> !lsn.isZero()),
                        Optional.of(minRecoveryTimeline).filter(n -> n > 0).map(Timeline::new),
                        get("wal_log_hints setting").equals("on") || number("Data page checksum version") > 0);
            } catch (IllegalArgumentException e) {
                throw new PostgresException("unexpected output from pg_controldata: " + e.getMessage(), e);
            }
        }

        /** Returns the name of the WAL file that has this position. */
        public String segmentOf(Timeline timeline, long lsn) throws PostgresException {
            return "%08X%08X%08X"
                    .formatted(timeline.number(), lsn >>> 32, (lsn & 0xFFFFFFFFL) / number("Bytes per WAL segment"));
        }

        public Lsn redo() throws PostgresException {
            return Lsn.parse(get("Latest checkpoint's REDO location"));
        }

        public String get(String key) throws PostgresException {
            String value = lines.get(key);
            if (value == null) {
                throw new PostgresException("the output of pg_controldata lacks '" + key + "'");
            }
            return value;
        }

        public long number(String key) throws PostgresException {
            try {
                return Long.parseLong(get(key));
            } catch (NumberFormatException e) {
                throw new PostgresException("pg_controldata printed a non-numeric value for '" + key + "'", e);
            }
        }
    }

    public boolean exists() {
        return !Files.notExists(file);
    }

    public Control read(Deadline deadline) throws PostgresException, InterruptedException {
        return listing(deadline, Duration.ZERO).control();
    }

    /** Returns pg_controldata's output. A cached result younger than {@code age} is used even if pg_control changed. */
    public synchronized Listing listing(Deadline deadline, Duration age)
            throws PostgresException, InterruptedException {
        FileTime time = modified();
        if (cached != null
                && ((time.equals(cachedTime) && cachedSettled) || System.nanoTime() - cachedNanos < age.toNanos())) {
            return cached;
        }
        boolean settled = System.currentTimeMillis() - time.toMillis() > SETTLED_MILLIS;
        byte[] content = content();
        // Starting a program takes long compared with reading the file, and a promotion polls this method.
        if (cached == null || content.length == 0 || !Arrays.equals(content, cachedContent)) {
            List<String> command = List.of(programs.find("pg_controldata").toString(), dataDir.toString());
            cached = Listing.parse(
                    Commands.runChildless(command, deadline).orThrow().lines());
            // If the file has changed meanwhile, it is unknown which version the program has read.
            cachedContent = Arrays.equals(content, content()) ? content : new byte[0];
        }
        cachedSettled = settled;
        cachedTime = time;
        cachedNanos = System.nanoTime();
        return cached;
    }

    public synchronized void clearCache() {
        cached = null;
    }

    private byte[] content() throws PostgresException {
        try {
            return Files.readAllBytes(file);
        } catch (IOException e) {
            throw new PostgresException("cannot read " + file + ": " + DataDirectory.reason(e), e);
        }
    }

    private FileTime modified() throws PostgresException {
        try {
            return Files.getLastModifiedTime(file);
        } catch (IOException e) {
            throw new PostgresException("cannot read " + file + ": " + DataDirectory.reason(e), e);
        }
    }
}
