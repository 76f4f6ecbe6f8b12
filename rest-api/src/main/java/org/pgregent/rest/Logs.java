package org.pgregent.rest;

import java.io.IOException;
import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.pgregent.operations.pooler.IncludedPooler;
import org.pgregent.pg.observe.Diagnostics;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.ServerLog;

/**
 * Builds the response to {@code GET /regent/logs}: the last lines of a log, or those that follow a cursor. Thread-safe.
 */
public final class Logs {

    private static final int LINES_KEPT = 1000;
    private static final int LINE_LENGTH_MAX = 2000;
    private static final int BYTES_MAX = 256 << 10;

    /** The agent's own log may go to a journal that it cannot read, so its last lines are kept here. */
    private static final Deque<String> RECENT = new ArrayDeque<>();

    private static final String THIS_PROCESS = Long.toString(System.currentTimeMillis());
    private static long count;

    private Logs() {}

    /**
     * Keeps a line of the agent's log. An application that embeds the agent has its own logging, and does not call
     * this.
     */
    public static synchronized void record(String line) {
        RECENT.add(line.substring(0, Math.min(line.length(), LINE_LENGTH_MAX)));
        count++;
        if (RECENT.size() > LINES_KEPT) {
            RECENT.remove();
        }
    }

    public static Map<String, Object> of(Map<String, ?> query, Diagnostics postgres, IncludedPooler pooler) {
        String cursor = Objects.toString(query.get("after"), "");
        return switch (String.valueOf(query.get("of"))) {
            case "postgres" -> ofFile(postgres.logFile(), cursor);
            case "pooler" -> ofFile(pooler.logFile(), cursor);
            default -> ofAgent(cursor);
        };
    }

    public static synchronized List<String> recent() {
        return List.copyOf(RECENT);
    }

    static String nameOf(Map<String, ?> query) {
        return switch (String.valueOf(query.get("of"))) {
            case "postgres" -> "log of PostgreSQL";
            case "pooler" -> "log of the pooler";
            default -> "log of the agent";
        };
    }

    private static synchronized Map<String, Object> ofAgent(String cursor) {
        long seen = position(cursor, THIS_PROCESS) - (count - RECENT.size());
        return Map.of("lines", RECENT.stream().skip(Math.max(0, seen)).toList(), "cursor", THIS_PROCESS + "." + count);
    }

    static Map<String, Object> ofFile(Path file, String cursor) {
        String source = Integer.toHexString(file.hashCode());
        try (InputStream log = Files.newInputStream(file)) {
            long size = Files.size(file);
            long start = startOffset(cursor, source, size);
            log.skipNBytes(start);
            byte[] bytes = log.readNBytes(BYTES_MAX);
            // An incomplete line is left for the next request, unless it is too long for a single response.
            int end = new String(bytes, StandardCharsets.ISO_8859_1).lastIndexOf('\n') + 1;
            int length = end == 0 && bytes.length == BYTES_MAX ? BYTES_MAX : end;
            boolean mayStartMidLine = cursor.isEmpty() && start > 0;
            List<String> lines = new String(bytes, 0, length, StandardCharsets.UTF_8)
                    .lines()
                    .skip(mayStartMidLine ? 1 : 0)
                    .map(ServerLog::masked)
                    .toList();
            return Map.of("lines", lines, "cursor", source + "." + (start + length));
        } catch (IOException e) {
            return Map.of("lines", List.of(), "error", "cannot read " + file + ": " + DataDirectory.reason(e));
        }
    }

    private static long startOffset(String cursor, String source, long size) {
        if (cursor.isEmpty()) {
            return Math.max(0, size - BYTES_MAX);
        }
        long seen = position(cursor, source);
        boolean truncated = seen > size;
        return truncated ? 0 : seen;
    }

    /** Returns the position in the cursor, or 0 if the cursor belongs to another log file or agent process. */
    private static long position(String cursor, String source) {
        return cursor.matches(source + "\\.\\d{1,18}") ? Long.parseLong(cursor.substring(source.length() + 1)) : 0;
    }
}
