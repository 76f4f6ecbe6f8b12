package org.pgregent.pg.observe;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.pg.observe.TimelineCheck.Position;

class TimelinesTest {

    private static final List<HistoryLine> HISTORY =
            Timelines.parse("1\t0/3000060\tno recovery target specified\n\n2\t0/4000000\tbefore 2026-01-01\n");

    private static Divergence standbyAt(long timeline, String lsn, long leader) {
        return TimelineCheck.divergence(
                new Position(new Timeline(timeline), Lsn.parse(lsn), Optional.empty()), new Timeline(leader), HISTORY);
    }

    @Test
    void readsHistory() {
        assertThat(HISTORY)
                .containsExactly(
                        new HistoryLine(new Timeline(1), Lsn.parse("0/3000060"), "no recovery target specified"),
                        new HistoryLine(new Timeline(2), Lsn.parse("0/4000000"), "before 2026-01-01"));
    }

    @Test
    void readsARestorePointThatIsNotInUtf8(@TempDir Path dataDir) throws IOException {
        Path file = Files.createDirectory(dataDir.resolve("pg_wal")).resolve("00000002.history");
        Files.writeString(file, "1\t0/3000060\tat restore point \"café\"\n", StandardCharsets.ISO_8859_1);

        assertThat(Timelines.read(dataDir, new Timeline(2)))
                .extracting(HistoryLine::switchPoint)
                .containsExactly(Lsn.parse("0/3000060"));
    }

    @Test
    void aStandbyHasDivergedIfItHasWalPastTheSwitchPoint() {
        assertThat(standbyAt(3, "0/5000000", 3)).isEqualTo(Divergence.NONE);
        assertThat(standbyAt(4, "0/5000000", 3)).isEqualTo(Divergence.DIVERGED);
        assertThat(standbyAt(2, "0/4000000", 3)).isEqualTo(Divergence.NONE);
        assertThat(standbyAt(2, "0/4000001", 3)).isEqualTo(Divergence.DIVERGED);
        assertThat(TimelineCheck.divergence(
                        new Position(new Timeline(2), Lsn.parse("0/1"), Optional.empty()), new Timeline(3), List.of()))
                .isEqualTo(Divergence.DIVERGED);
    }

    @Test
    void theRecordEndIsAlignedAndSkipsPageHeaders() {
        long page = 8192;
        long segment = 16 << 20;
        assertThat(WalRecords.end(new Lsn(0x3000028), 114, page, segment)).isEqualTo(new Lsn(0x30000A0));
        assertThat(WalRecords.end(new Lsn(0x3001FE8), 114, page, segment)).isEqualTo(new Lsn(0x3002078));
        assertThat(WalRecords.end(new Lsn(0x3FFFFE8), 114, page, segment)).isEqualTo(new Lsn(0x4000088));
        assertThat(WalRecords.end(new Lsn(0x3001F88), 114, page, segment)).isEqualTo(new Lsn(0x3002000));
    }

    @Test
    void findsTheWalThatAnotherServerLacks() {
        List<HistoryLine> other = Timelines.parse("1 0/30 \n2 0/40\n3 0/90");

        assertThat(Timelines.beyondFork(new Timeline(2), Timelines.parse("1 0/30"), other))
                .as("a former primary")
                .containsExactly(range(2, "0/40", ""));
        assertThat(Timelines.beyondFork(new Timeline(4), Timelines.parse("1 0/38"), other))
                .as("a node that left timeline 1 later, for a timeline of its own")
                .containsExactly(range(1, "0/30", "0/38"), range(4, "0/38", ""));
        assertThat(Timelines.beyondFork(new Timeline(2), Timelines.parse("1 0/20"), other))
                .as("another timeline 2")
                .containsExactly(range(2, "0/20", ""));
        assertThat(Timelines.beyondFork(new Timeline(3), Timelines.parse("1 0/30\n2 0/40"), other))
                .as("the other server was restored, and continues this node's timeline")
                .containsExactly(range(3, "0/40", ""));
    }

    private static Timelines.Range range(long timeline, String from, String to) {
        return new Timelines.Range(
                new Timeline(timeline),
                Lsn.parse(from),
                Optional.of(to).filter(text -> !text.isEmpty()).map(Lsn::parse));
    }
}
