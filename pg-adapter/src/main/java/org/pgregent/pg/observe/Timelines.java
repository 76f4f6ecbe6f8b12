package org.pgregent.pg.observe;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.Timeline;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

public final class Timelines {

    private static final Logger LOG = LoggerFactory.getLogger(Timelines.class);

    private Timelines() {}

    public static List<HistoryLine> parse(String text) {
        List<HistoryLine> lines = new ArrayList<>();
        for (String line : text.split("\n")) {
            String[] parts = line.trim().split("\\s+", 3);
            if (line.isBlank() || line.startsWith("#") || parts.length < 2) {
                continue;
            }
            lines.add(new HistoryLine(
                    new Timeline(Long.parseLong(parts[0])), Lsn.parse(parts[1]), parts.length > 2 ? parts[2] : ""));
        }
        return lines;
    }

    static List<HistoryLine> read(Path dataDir, Timeline timeline) {
        Path file = dataDir.resolve("pg_wal").resolve(String.format("%08X.history", timeline.number()));
        try {
            // The name of a restore point is in the encoding of its database, so tolerate invalid bytes.
            return parse(new String(Files.readAllBytes(file), StandardCharsets.UTF_8));
        } catch (NoSuchFileException none) {
            return List.of();
        } catch (IOException | IllegalArgumentException e) {
            LOG.warn("Cannot read the timeline history file {}", file, e);
            return List.of();
        }
    }

    /** A part of one timeline. Without {@code to}, it lasts to the end of the WAL. */
    record Range(Timeline timeline, Lsn from, Optional<Lsn> to) {}

    /**
     * Returns the parts of a node's WAL that another server lacks. The last line of {@code other} is that server's
     * current timeline. If the two servers have diverged within the same timeline, the histories do not show where, so
     * all of that timeline is returned.
     */
    static List<Range> beyondFork(Timeline timeline, List<HistoryLine> own, List<HistoryLine> other) {
        List<Range> ranges = new ArrayList<>();
        Lsn start = Lsn.ZERO;
        boolean shared = true;
        for (int i = 0; i <= own.size(); i++) {
            Timeline current = i < own.size() ? own.get(i).timeline() : timeline;
            Optional<Lsn> end = i < own.size() ? Optional.of(own.get(i).switchPoint()) : Optional.empty();
            shared &= i < other.size() && other.get(i).timeline().equals(current);
            Lsn from = shared && (end.isPresent() || i < other.size() - 1)
                    ? other.get(i).switchPoint()
                    : start;
            if (end.map(from::isBefore).orElse(true)) {
                ranges.add(new Range(current, from, end));
            }
            shared = shared && end.equals(Optional.of(other.get(i).switchPoint()));
            start = end.orElse(start);
        }
        return ranges;
    }

    /** Returns the LSN at which the history switches away from the given timeline; empty if it lacks that timeline. */
    static Optional<Lsn> switchPoint(List<HistoryLine> history, Timeline timeline) {
        return history.stream()
                .filter(line -> line.timeline().equals(timeline))
                .map(HistoryLine::switchPoint)
                .findFirst();
    }
}
