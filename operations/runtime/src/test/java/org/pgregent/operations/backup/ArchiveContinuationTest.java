package org.pgregent.operations.backup;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Timeline;
import org.pgregent.operations.backup.ArchiveIndex.HistoryFile;
import org.pgregent.operations.backup.ArchiveIndex.Run;
import org.pgregent.pg.observe.Timelines;

/** The node's WAL ends at 0/3000100 on timeline 1. */
class ArchiveContinuationTest {

    private final Map<Timeline, HistoryFile> histories = new HashMap<>();
    private final List<Run> runs = new ArrayList<>();
    private final ArchiveContinuation node = new ArchiveContinuation(
            new ArchiveIndex(WalSegments.DEFAULT, histories, runs),
            new WalHistory(new Timeline(1), List.of()),
            Lsn.parse("0/3000100"));

    private void archive(int timeline, int first, int last, String history) {
        runs.add(new Run(new Timeline(timeline), first, last, Instant.EPOCH, Instant.EPOCH));
        histories.put(new Timeline(timeline), new HistoryFile(Timelines.parse(history), Instant.EPOCH));
    }

    private List<Long> leftOutAt(String end) {
        return node.leftOut(node.history(), Lsn.parse(end)).stream()
                .map(run -> run.timeline().number())
                .toList();
    }

    @Test
    void followsTheFailoversThatTheNodeHasMissed() {
        archive(1, 1, 2, "");
        archive(2, 3, 3, "1 0/3000100");
        archive(4, 4, 4, "1 0/3000100\n2 0/4000200");
        assertThat(node.segments()).containsExactly("000000020000000000000003", "000000040000000000000004");
        assertThat(leftOutAt("0/5000000")).isEmpty();
    }

    @Test
    void keepsOwnWalThatALaterTimelineLacks() {
        archive(1, 1, 2, "");
        archive(2, 3, 9, "1 0/30000F8");
        assertThat(node.segments()).isEmpty();
        assertThat(leftOutAt("0/3000100")).containsExactly(2L);
    }

    @Test
    void doesNotFollowARestore() {
        archive(1, 1, 3, "");
        archive(4, 4, 9, "1 0/4000100\n2 0/4000200");
        assertThat(node.segments()).containsExactly("000000010000000000000003");
        assertThat(leftOutAt("0/4000000")).containsExactly(4L);
    }

    @Test
    void doesNotTakeAGapForTheEnd() {
        archive(1, 1, 3, "");
        archive(1, 5, 6, "");
        assertThat(node.segments()).containsExactly("000000010000000000000003");
        assertThat(leftOutAt("0/4000000")).containsExactly(1L);
    }

    @Test
    void reportsWalThatTheLaterTimelineHasAbandoned() {
        archive(1, 1, 4, "");
        archive(2, 4, 4, "1 0/4000100");
        assertThat(leftOutAt("0/5000000")).containsExactly(1L);
    }
}
