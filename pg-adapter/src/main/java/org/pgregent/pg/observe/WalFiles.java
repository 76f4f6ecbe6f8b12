package org.pgregent.pg.observe;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.ByteOrder;
import java.nio.channels.FileChannel;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.WalEnd;

/**
 * Finds where the WAL files end, without replaying them. It reads only page and record headers, so it is fast enough
 * for every observation, and does not notice a damaged record.
 */
final class WalFiles {

    private static final Pattern SEGMENT = Pattern.compile("(?!0{8})[0-9A-F]{24}");
    private static final int SHORT_HEADER = 24;
    private static final int LONG_HEADER = 40;

    /** The size of XLogRecord. Only the record that switches to the next segment has nothing after this header. */
    private static final int RECORD_HEADER = 24;

    private static final int CONTINUES_RECORD = 1;
    private static final int PAGE_FLAGS = 2;
    private static final int PAGE_ADDRESS = 8;
    private static final int PAGE_REMAINING = 16;
    private static final int RECORD_PREVIOUS = 8;

    private final Path directory;
    private final long segmentSize;
    private final int pageSize;

    WalFiles(Path dataDir, long segmentSize, long pageSize) {
        this.directory = dataDir.resolve("pg_wal");
        this.segmentSize = segmentSize;
        this.pageSize = (int) pageSize;
    }

    /**
     * Returns the last segment in use. Recycled files are skipped; their page headers still show the WAL addresses of
     * their previous use.
     */
    private Optional<WalEnd> lastSegment(Timeline last) throws IOException {
        try (Stream<Path> files = Files.list(directory)) {
            for (String name : files.map(file -> file.getFileName().toString())
                    .filter(SEGMENT.asMatchPredicate())
                    .sorted(Comparator.reverseOrder())
                    .toList()) {
                long start = (Long.parseLong(name.substring(8, 16), 16) << 32)
                        + Long.parseLong(name.substring(16), 16) * segmentSize;
                WalEnd segment = new WalEnd(new Timeline(Long.parseLong(name.substring(0, 8), 16)), new Lsn(start));
                if (last.isBefore(segment.timeline())) {
                    continue;
                }
                try (FileChannel file = open(segment)) {
                    if (read(file, 0, SHORT_HEADER).getLong(PAGE_ADDRESS) == start) {
                        return Optional.of(segment);
                    }
                } catch (NoSuchFileException recycled) {
                    // A running server has just renamed it.
                }
            }
        }
        return Optional.empty();
    }

    /**
     * Returns where the WAL ends on the newest timeline that is not later than {@code last}. The last record is
     * included even if it is incomplete.
     */
    Optional<WalEnd> end(Timeline last) throws IOException {
        Optional<WalEnd> segment = lastSegment(last);
        if (segment.isEmpty()) {
            return segment;
        }
        long start = segment.get().position().bytes();
        try (FileChannel file = open(segment.get())) {
            long low = 0;
            for (long high = segmentSize / pageSize; high - low > 1; ) {
                long middle = (low + high) / 2;
                if (read(file, middle * pageSize, SHORT_HEADER).getLong(PAGE_ADDRESS) == start + middle * pageSize) {
                    low = middle;
                } else {
                    high = middle;
                }
            }
            return Optional.of(
                    new WalEnd(segment.get().timeline(), new Lsn(start + endInPage(file, start, low * pageSize))));
        }
    }

    /**
     * Finds the end of the WAL by stepping through the records of the last page. The bytes after the last record may be
     * left over from before the file was recycled.
     */
    private long endInPage(FileChannel file, long start, long offset) throws IOException {
        ByteBuffer page = read(file, offset, pageSize);
        long at = offset == 0 ? LONG_HEADER : SHORT_HEADER;
        if ((page.getShort(PAGE_FLAGS) & CONTINUES_RECORD) != 0) {
            long remaining = Integer.toUnsignedLong(page.getInt(PAGE_REMAINING));
            if (remaining < RECORD_HEADER && mayContinueSwitchRecord(file, offset, remaining)) {
                return segmentSize;
            }
            at += aligned(remaining);
        }
        for (long previous = 0; at < pageSize; ) {
            long length = Integer.toUnsignedLong(page.getInt((int) at));
            boolean linked = previous == 0
                    || at + RECORD_PREVIOUS + Long.BYTES > pageSize
                    || page.getLong((int) at + RECORD_PREVIOUS) == previous;
            if (length < RECORD_HEADER || !linked) {
                break;
            } else if (length == RECORD_HEADER) {
                return segmentSize;
            }
            previous = start + offset + at;
            at += aligned(length);
        }
        return offset + Math.min(at, pageSize);
    }

    /**
     * Returns whether the record continued from the previous page may be a segment switch, judging by its length. If
     * that page is in another segment, the length is not read, and the answer is true.
     */
    private static boolean mayContinueSwitchRecord(FileChannel file, long offset, long remaining) throws IOException {
        if (offset == 0) {
            return true;
        }
        return read(file, offset - RECORD_HEADER + remaining, Integer.BYTES).getInt(0) == RECORD_HEADER;
    }

    private static long aligned(long length) {
        return (length + 7) / 8 * 8;
    }

    private FileChannel open(WalEnd segment) throws IOException {
        return FileChannel.open(
                directory.resolve(WalRecords.segmentName(segment.timeline(), segment.position(), segmentSize)));
    }

    /** Bytes beyond the end of the file read as zeros. */
    private static ByteBuffer read(FileChannel file, long offset, int length) throws IOException {
        ByteBuffer bytes = ByteBuffer.allocate(length).order(ByteOrder.nativeOrder());
        int count = 0;
        while (count >= 0 && bytes.hasRemaining()) {
            count = file.read(bytes, offset + bytes.position());
        }
        return bytes;
    }
}
