package org.pgregent.pg.observe;

import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.time.format.DateTimeParseException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.WalEnd;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.Programs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reads the WAL of the data directory, mostly with pg_waldump. No server is needed for that. */
public final class WalRecords {

    private static final Logger LOG = LoggerFactory.getLogger(WalRecords.class);
    private static final Pattern SEGMENT = Pattern.compile("[0-9A-F]{24}");

    /** The sizes of XLogPageHeaderData and XLogLongPageHeaderData (xlog_internal.h) in PostgreSQL 12 to 19. */
    private static final int SHORT_HEADER = 24;

    private static final int LONG_HEADER = 40;
    private static final int ALIGNMENT = 8;
    private static final int FIRST_RECORDS = 4;

    /** Matches a subtransaction overflow in pg_waldump's output. PostgreSQL 15 abbreviates it as "ovf". */
    private static final Pattern OVERFLOWED = Pattern.compile("subxid (ovf|overflowed)");

    /** Matches the type, the length, the position and the description of a record. */
    public static final Pattern RECORD =
            Pattern.compile("rmgr: (\\w+) +len \\(rec/tot\\): *\\d+/ *(\\d{1,10}), tx: *\\d+, lsn:"
                    + " (\\p{XDigit}{1,8}/\\p{XDigit}{1,8}), prev [^,]*, desc: (.*)");

    /**
     * Matches the time of a commit record. PREPARE records are not matched, because they begin with a name chosen by
     * the client, which could imitate a time.
     */
    private static final Pattern COMMIT_TIME =
            Pattern.compile("COMMIT(?:_PREPARED \\d+:)? (\\d{4}-\\d\\d-\\d\\d) (\\d\\d:\\d\\d:\\d\\d)");

    private static final Map<String, String> ENVIRONMENT = Map.of("LC_ALL", "C", "LANG", "C", "TZ", "UTC");

    private final Programs programs;
    private final Path dataDir;

    public WalRecords(Programs programs, Path dataDir) {
        this.programs = programs;
        this.dataDir = dataDir;
    }

    /** Returns the end of the record that starts here. The first field of a record is its length. */
    Lsn endOf(Timeline timeline, Lsn start, ControlData.Listing control) throws PostgresException {
        byte[] field = read(timeline, start, new Lsn(start.bytes() + Integer.BYTES), control);
        int length = ByteBuffer.wrap(Arrays.copyOf(field, Integer.BYTES))
                .order(ByteOrder.nativeOrder())
                .getInt();
        if (length <= 0) {
            throw new PostgresException("there is no WAL record at " + start + " on timeline " + timeline);
        }
        return end(start, length, control.number("WAL block size"), control.number("Bytes per WAL segment"));
    }

    /**
     * Whether the timeline has a complete record after this position, which must be the end of a record. That is
     * assumed without pg_waldump, which some distributions package separately from the server.
     */
    boolean continuesAfter(Timeline timeline, Lsn position, ControlData.Listing control, Deadline deadline)
            throws PostgresException, InterruptedException {
        return cannotRead("after " + position)
                || dump(timeline, position, control, List.of("-n", "1"), line -> {}, deadline)
                        .isSuccess();
    }

    /** Returns where the WAL files end, on the given timeline or an earlier one. */
    Optional<WalEnd> endOfFiles(Timeline last, ControlData.Listing control) throws PostgresException {
        try {
            return files(control).end(last);
        } catch (IOException e) {
            throw new PostgresException("cannot read the WAL segments: " + DataDirectory.reason(e), e);
        }
    }

    private WalFiles files(ControlData.Listing control) throws PostgresException {
        return new WalFiles(dataDir, control.number("Bytes per WAL segment"), control.number("WAL block size"));
    }

    /** Whether a standby has received a complete record after its replay position, but that record is invalid. */
    boolean isDamagedAfter(
            Timeline timeline, Lsn replayed, Lsn received, ControlData.Listing control, Deadline deadline)
            throws PostgresException, InterruptedException {
        long page = control.number("WAL block size");
        long header = replayed.bytes() % control.number("Bytes per WAL segment") == 0 ? LONG_HEADER : SHORT_HEADER;
        Lsn start = new Lsn(replayed.bytes() + (replayed.bytes() % page == 0 ? header : 0));
        if (!hasSegment(timeline, replayed, control)) {
            return false;
        }
        // A primary that fails under load often leaves a last record that is cut off at a page boundary. That is not
        // damage, and can be recognized without running pg_waldump.
        boolean incomplete = received.bytes() % page == 0
                && ByteBuffer.wrap(read(timeline, start, new Lsn(start.bytes() + Long.BYTES), control))
                                .getInt()
                        != 0
                && endOf(timeline, start, control).isAfter(received);
        return !incomplete && !continuesAfter(timeline, replayed, control, deadline);
    }

    /**
     * The commit records in a range of the WAL. A prepared transaction counts too.
     *
     * @param unread whether some of that WAL is missing or damaged, and may have more
     */
    record Commits(boolean any, Optional<Instant> first, Optional<Instant> last, boolean unread) {}

    /** Finds the commit records of this range that begin before {@code to}. */
    Commits commits(Timelines.Range range, Optional<Lsn> to, ControlData.Listing control, Deadline deadline)
            throws PostgresException, InterruptedException {
        Optional<Lsn> files = endOfFiles(range.timeline(), control)
                .filter(found -> found.timeline().equals(range.timeline()))
                .map(WalEnd::position);
        // For a past timeline, take the end from the history instead of the files. This node had all WAL up to that
        // point, even if the last segment has since been renamed to ".partial".
        Optional<Lsn> end = range.to().or(() -> files).map(last -> Lsn.min(last, to.orElse(last)));
        if (end.isPresent() && !range.from().isBefore(end.get())) {
            return new Commits(false, Optional.empty(), Optional.empty(), false);
        }
        if (end.isEmpty() || !hasSegment(range.timeline(), range.from(), control)) {
            return new Commits(false, Optional.empty(), Optional.empty(), true);
        }
        CommitReader reader = new CommitReader(
                range.from(), end.get(), control.number("WAL block size"), control.number("Bytes per WAL segment"));
        dump(range.timeline(), range.from(), control, List.of(), reader::read, deadline);
        // pg_waldump must reach the end only if the caller has set that end, which always follows a complete record.
        // The WAL files themselves may end with an incomplete record.
        return reader.result(to.equals(end));
    }

    /**
     * Collects the commits in pg_waldump's output. It also tracks the position reached, because pg_waldump exits in the
     * same way at a damaged record as at the end of the WAL.
     */
    private static final class CommitReader {
        private final Lsn end;
        private final long pageSize;
        private final long segmentSize;
        private Lsn reached;
        private boolean any;
        private Optional<Instant> first = Optional.empty();
        private Optional<Instant> last = Optional.empty();

        CommitReader(Lsn start, Lsn end, long pageSize, long segmentSize) {
            this.reached = start;
            this.end = end;
            this.pageSize = pageSize;
            this.segmentSize = segmentSize;
        }

        synchronized void read(String line) {
            Matcher record = RECORD.matcher(line);
            if (!record.lookingAt() || !Lsn.parse(record.group(3)).isBefore(end)) {
                return;
            }
            String description = record.group(4);
            Lsn next = end(Lsn.parse(record.group(3)), Long.parseLong(record.group(2)), pageSize, segmentSize);
            boolean switches = record.group(1).equals("XLOG") && description.startsWith("SWITCH");
            reached = Lsn.max(
                    reached, switches ? new Lsn((next.bytes() + segmentSize - 1) / segmentSize * segmentSize) : next);
            if (record.group(1).equals("Transaction")
                    && (description.startsWith("COMMIT") || description.startsWith("PREPARE"))) {
                any = true;
                last = time(description).or(() -> last);
                first = first.or(() -> last);
            }
        }

        private static Optional<Instant> time(String description) {
            Matcher time = COMMIT_TIME.matcher(description);
            try {
                return time.lookingAt()
                        ? Optional.of(LocalDateTime.parse(time.group(1) + "T" + time.group(2))
                                .toInstant(ZoneOffset.UTC))
                        : Optional.empty();
            } catch (DateTimeParseException forgedByALineBreakInAName) {
                return Optional.empty();
            }
        }

        /**
         * Returns the commits found. The last record may fall short of {@code end} by the size of a page header,
         * because {@code end} may point just past the header of the next page.
         */
        synchronized Commits result(boolean mustReachEnd) {
            return new Commits(any, first, last, mustReachEnd && reached.behind(end) > LONG_HEADER);
        }
    }

    /** Whether a standby has the WAL up to its minimum recovery point. That is assumed without pg_waldump too. */
    public boolean reachesConsistency(ControlData.Listing listing, Deadline deadline)
            throws PostgresException, InterruptedException {
        Control control = listing.control();
        Optional<Lsn> end = control.minRecoveryEnd();
        if (control.wasPrimary() || end.isEmpty() || cannotRead("up to " + end.get())) {
            return true;
        }
        String segment = segmentName(
                control.latestTimeline(), new Lsn(end.get().bytes() - 1), listing.number("Bytes per WAL segment"));
        List<String> command = List.of(
                programs.find("pg_waldump").toString(),
                "--rmgr=XLOG",
                "--end=" + end.get(),
                dataDir.resolve("pg_wal").resolve(segment).toString());
        return Commands.run(command, Commands.C_LOCALE, deadline).isSuccess();
    }

    private boolean cannotRead(String range) {
        try {
            programs.find("pg_waldump");
            return false;
        } catch (PostgresException e) {
            LOG.warn("Assuming that this node has WAL {}: {}", range, e.getMessage());
            return true;
        }
    }

    boolean hasSegment(Timeline timeline, Lsn position, ControlData.Listing control) throws PostgresException {
        String name = segmentName(timeline, position, control.number("Bytes per WAL segment"));
        return Files.exists(dataDir.resolve("pg_wal").resolve(name));
    }

    /** Whether the last record of the WAL, which ends at this position, is a shutdown checkpoint. */
    public boolean endsWithShutdownCheckpoint(
            Timeline timeline, Lsn end, ControlData.Listing control, Deadline deadline)
            throws PostgresException, InterruptedException {
        // Stay within the segment: after a WAL switch, the previous one ends with padding, which pg_waldump rejects.
        long back = Math.min(Control.CHECKPOINT_BYTES_MAX, end.bytes() % control.number("Bytes per WAL segment"));
        AtomicBoolean found = new AtomicBoolean();
        Consumer<String> reader = line -> {
            if (line.startsWith("rmgr:")) {
                found.set(line.contains("CHECKPOINT_SHUTDOWN"));
            }
        };
        dump(timeline, new Lsn(end.bytes() - back), control, List.of(), reader, deadline);
        return found.get();
    }

    /** Returns the WAL bytes in this range, truncated at the end of the first segment. */
    byte[] read(Timeline timeline, Lsn start, Lsn end, ControlData.Listing control) throws PostgresException {
        long size = control.number("Bytes per WAL segment");
        long offset = start.bytes() % size;
        Path file = dataDir.resolve("pg_wal").resolve(segmentName(timeline, start, size));
        try (InputStream in = Files.newInputStream(file)) {
            in.skipNBytes(offset);
            return in.readNBytes((int) Math.min(end.bytes() - start.bytes(), size - offset));
        } catch (IOException e) {
            throw new PostgresException("cannot read " + file + ": " + DataDirectory.reason(e), e);
        }
    }

    /**
     * Whether a crashed primary will accept connections if it is started as a standby that receives no more WAL. A
     * standby needs a shutdown checkpoint or a complete list of running transactions for that. The list is incomplete
     * as long as a transaction has more than 64 subtransactions.
     */
    public boolean sufficesForHotStandby(ControlData.Listing listing, Deadline deadline)
            throws PostgresException, InterruptedException {
        Control control = listing.control();
        Lsn redo = listing.redo();
        if (redo.equals(control.checkpoint())) {
            return true;
        }
        // Try the first few records before scanning gigabytes of WAL: they usually list all running transactions.
        if (hasCompleteList(control.timeline(), redo, listing, FIRST_RECORDS, deadline)
                || hasCompleteList(control.timeline(), redo, listing, Integer.MAX_VALUE, deadline)) {
            return true;
        }
        return !control.latestTimeline().equals(control.timeline())
                && hasCompleteList(
                        control.latestTimeline(),
                        control.minRecoveryEnd().orElse(redo),
                        listing,
                        Integer.MAX_VALUE,
                        deadline);
    }

    private boolean hasCompleteList(
            Timeline timeline, Lsn start, ControlData.Listing control, int records, Deadline deadline)
            throws InterruptedException {
        AtomicBoolean found = new AtomicBoolean();
        Consumer<String> reader = line -> {
            if (line.contains("RUNNING_XACTS") && !OVERFLOWED.matcher(line).find()) {
                found.set(true);
            }
        };
        try {
            dump(timeline, start, control, List.of("-r", "Standby", "-n", Integer.toString(records)), reader, deadline);
        } catch (PostgresException e) {
            LOG.warn(
                    "Assuming that crash recovery needs single-user mode, because the WAL cannot be read: {}",
                    e.getMessage());
        }
        return found.get();
    }

    /**
     * Runs pg_waldump and tolerates exit code 1, which it returns at the end of the WAL. The message is not checked,
     * because it varies with the version and the data after the last record.
     */
    private Commands.Result dump(
            Timeline timeline,
            Lsn start,
            ControlData.Listing control,
            List<String> options,
            Consumer<String> onLine,
            Deadline deadline)
            throws PostgresException, InterruptedException {
        List<String> command = new ArrayList<>(List.of(
                programs.find("pg_waldump").toString(),
                "-p",
                dataDir.resolve("pg_wal").toString()));
        command.addAll(List.of("-t", timeline.toString(), "-s", start.toString()));
        command.addAll(options);
        command.addAll(segmentRange(timeline, start, control));
        Commands.Result result = Commands.run(command, ENVIRONMENT, deadline, onLine);
        return result.exitCode() == 1 ? result : result.orThrow();
    }

    /**
     * Returns the names of the segment that contains this position and of the timeline's last segment. Without them,
     * pg_waldump takes the segment size from an arbitrary file, and fails if that one is preallocated and still empty.
     */
    private List<String> segmentRange(Timeline timeline, Lsn start, ControlData.Listing control)
            throws PostgresException {
        String first = segmentName(timeline, start, control.number("Bytes per WAL segment"));
        String segments = "%08X[0-9A-F]{16}".formatted(timeline.number());
        try (Stream<Path> files = Files.list(dataDir.resolve("pg_wal"))) {
            return List.of(
                    first,
                    files.map(file -> file.getFileName().toString())
                            .filter(name -> name.matches(segments))
                            .max(Comparator.naturalOrder())
                            .orElse(first));
        } catch (IOException e) {
            throw new PostgresException("cannot list the WAL segments: " + DataDirectory.reason(e), e);
        }
    }

    static String segmentName(Timeline timeline, Lsn position, long segmentSize) {
        return "%08X".formatted(timeline.number()) + segmentNumber(position, segmentSize);
    }

    /** Returns a segment's file name without the timeline. These numbers sort in WAL order. */
    public static String segmentNumber(Lsn position, long segmentSize) {
        return "%08X%08X".formatted(position.bytes() >>> 32, (position.bytes() & 0xFFFFFFFFL) / segmentSize);
    }

    /** Returns the segment number in a file name, or empty if the file is not a WAL segment. */
    public static Optional<String> segmentNumber(String file) {
        return Optional.of(file).filter(SEGMENT.asMatchPredicate()).map(name -> name.substring(8));
    }

    List<HistoryLine> history(Timeline timeline) {
        return Timelines.read(dataDir, timeline);
    }

    /** Computes the aligned end of a record, allowing for the headers of the WAL pages that it crosses. */
    public static Lsn end(Lsn start, long length, long pageSize, long segmentSize) {
        long position = start.bytes();
        long left = length;
        while (true) {
            long room = pageSize - Long.remainderUnsigned(position, pageSize);
            if (left <= room) {
                position += left;
                break;
            }
            left -= room;
            position += room;
            position += Long.remainderUnsigned(position, segmentSize) == 0 ? LONG_HEADER : SHORT_HEADER;
        }
        return new Lsn((position + ALIGNMENT - 1) / ALIGNMENT * ALIGNMENT);
    }
}
