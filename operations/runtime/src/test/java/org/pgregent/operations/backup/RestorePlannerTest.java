package org.pgregent.operations.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.pgregent.admin.model.BackupList;
import org.pgregent.admin.model.BackupList.Ending;
import org.pgregent.admin.model.RestoreTarget;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.WalEnd;
import org.pgregent.core.port.PostgresException;
import org.pgregent.operations.backup.BackupCatalog.Backup;
import org.pgregent.pg.observe.Timelines;

/** Times are minutes, and positions are the numbers of segments. */
class RestorePlannerTest {

    private final List<Backup> backups = new ArrayList<>();
    private final List<ArchiveIndex.Run> runs = new ArrayList<>();
    private final Map<Timeline, ArchiveIndex.HistoryFile> histories = new HashMap<>();
    private Optional<RestorePlanner.Cluster> cluster = Optional.empty();

    @BeforeEach
    void firstTimeline() {
        wal(1, 1, 9, 0, 100);
        backup("first", 1, 2, 10);
    }

    @Test
    void aFailoverThatLosesNothingLeavesOneHistory() throws Exception {
        timeline(2, 101, "1 0/A000100");
        wal(2, 10, 20, 102, 200);
        assertThat(choice(at(50))).isEqualTo("first to 2");
        assertThat(choice(RestoreTarget.LATEST)).isEqualTo("first to 2");
        assertThat(planner().ranges()).hasSize(1);
    }

    @Test
    void aTimeBelongsToTheTimelineThatWasCurrent() throws Exception {
        backup("abandoned", 1, 8, 80);
        timeline(2, 110, "1 0/5000100");
        wal(2, 5, 7, 111, 200);
        assertThat(choice(at(90))).isEqualTo("abandoned to 1");
        assertThat(choice(at(150))).isEqualTo("first to 2");
        assertThat(choice(RestoreTarget.LATEST)).isEqualTo("first to 2");
        assertThatThrownBy(() -> choice(at(105))).hasMessageContainingAll("outside", "on timeline 1", "on timeline 2");
    }

    @Test
    void theOperatorChoosesBetweenHistoriesThatRanAtOnce() throws Exception {
        timeline(2, 60, "1 0/5000100");
        wal(2, 5, 7, 61, 90);
        assertThatThrownBy(() -> choice(at(70))).hasMessageContainingAll("[1, 2]", "--timeline");
        assertThatThrownBy(() -> choice(RestoreTarget.LATEST)).hasMessageContaining("--timeline");
        assertThat(choice(new RestoreTarget(Optional.of(minute(70)), Optional.empty(), Optional.of(1L), false)))
                .isEqualTo("first to 1");

        running(1, 1, Optional.empty());
        assertThat(choice(at(70))).isEqualTo("first to 1");
    }

    @Test
    void aHistoryThatWasArchivedLateMustShowThatItWasStillCurrent() throws Exception {
        timeline(2, 99, "1 0/5000100");
        wal(2, 5, 7, 99, 200);
        RestorePlan plan = planner().plan(at(90));
        assertThatThrownBy(() -> plan.judge(endingIn(9, 30))).hasMessageContaining("timeline 2 may have later ones");
    }

    @Test
    void aNewGenerationIsNeverAnsweredWithTheDiscardedData() throws Exception {
        running(4, 4, Optional.empty());
        assertThatThrownBy(() -> choice(RestoreTarget.LATEST)).hasMessageContaining("data was replaced");

        timeline(4, 101, "1 0/A000000\n2 0/B000100");
        wal(4, 11, 20, 102, 200);
        backup("new", 4, 15, 150);
        assertThat(choice(at(99))).isEqualTo("first to 1");
        assertThatThrownBy(() -> choice(at(120))).hasMessageContaining("00000002000000000000000A");
        assertThat(planner().ranges()).extracting(BackupList.Range::ending).containsExactly(Ending.OPEN, Ending.CLOSED);
    }

    @Test
    void aCopysTimelineIsNotTakenForTheClustersOfTheSameNumber() {
        timeline(2, 101, "1 0/A000100");
        wal(2, 10, 20, 102, 200);
        backup("discarded", 2, 11, 110);
        timeline(4, 201, "1 0/9000000\n2 0/C000100");
        wal(4, 12, 13, 202, 210);
        assertThatThrownBy(() -> choice(RestoreTarget.LATEST)).hasMessageContaining("timeline 4 has no backup");
    }

    @Test
    void aGapSplitsTheRangeAndIsNotTheEnd() throws Exception {
        wal(1, 12, 20, 120, 200);
        assertThat(choice(at(50))).isEqualTo("first to 1");
        assertThatThrownBy(() -> choice(RestoreTarget.LATEST)).hasMessageContaining("00000001000000000000000A");
        assertThatThrownBy(() -> planner().plan(at(99)).judge(endingIn(9, 95))).hasMessageContaining("--accept-gap");

        backup("second", 1, 15, 150);
        assertThat(choice(RestoreTarget.LATEST)).isEqualTo("second to 1");
        assertThat(planner().ranges()).extracting(BackupList.Range::to).containsExactly(minute(200), minute(100));
    }

    @Test
    void walThatTheClusterHasGivenUpIsAGapEvenIfNothingFollows() {
        running(1, 1, Optional.of(minute(130)));
        assertThatThrownBy(() -> choice(RestoreTarget.LATEST)).hasMessageContaining("--accept-gap");
    }

    @Test
    void aRecoveryMustEndNeitherEarlyNorLate() throws Exception {
        RestorePlan plan = planner().plan(at(99));
        assertThat(plan.judge(endingIn(9, 95)).asOf()).isEqualTo(minute(95));
        assertThatThrownBy(() -> plan.judge(endingIn(8, 85))).hasMessageContaining("damaged");
        assertThatThrownBy(() -> plan.judge(endingIn(9, 100))).hasMessageContaining("went past");
    }

    @Test
    void theVersionThatWasDiscardedByGoingBackIsNotTheLatest() throws Exception {
        BackupCatalog old = planner().database();
        BackupCatalog discarded = new BackupCatalog("main", "2", 18, "18-2", backups, "", Optional.of(old));
        BackupCatalog back = new BackupCatalog("main", "1", 15, "15-3", List.of(), "", Optional.of(discarded));
        assertThatThrownBy(() -> back.databaseFor(RestoreTarget.LATEST))
                .hasMessageContainingAll("version 15", "--accept-gap");
        assertThat(back.databaseFor(new RestoreTarget(Optional.empty(), Optional.empty(), Optional.empty(), true)))
                .isEqualTo(old);
        RestoreTarget afterTheReturn =
                new RestoreTarget(Optional.of(minute(500)), Optional.empty(), Optional.empty(), true);
        assertThatThrownBy(() -> back.databaseFor(afterTheReturn)).hasMessageContaining("discarded");
    }

    @Test
    void theSizeOfSegmentsFollowsFromTheBackups() {
        Backup backup = new Backup(
                "",
                true,
                minute(0),
                minute(0),
                "000000010000000100000003",
                Lsn.parse("1/C000100"),
                0,
                false,
                Optional.empty(),
                Optional.empty());
        assertThat(WalSegments.of(List.of(backup)).bytes()).isEqualTo(64 << 20);
    }

    private static Instant minute(int number) {
        return Instant.EPOCH.plus(Duration.ofMinutes(number));
    }

    private static RestoreTarget at(int minute) {
        return new RestoreTarget(Optional.of(minute(minute)), Optional.empty(), Optional.empty(), false);
    }

    private static RestorePlan.Outcome endingIn(int segment, int lastCommit) {
        WalEnd end = new WalEnd(new Timeline(1), WalSegments.DEFAULT.startOf(segment + 1L));
        return new RestorePlan.Outcome(end, Optional.of(minute(lastCommit)), false);
    }

    private void wal(int timeline, int first, int last, int from, int to) {
        runs.add(new ArchiveIndex.Run(new Timeline(timeline), first, last, minute(from), minute(to)));
    }

    private void timeline(int number, int begun, String history) {
        histories.put(new Timeline(number), new ArchiveIndex.HistoryFile(Timelines.parse(history), minute(begun)));
    }

    private void backup(String label, int timeline, int segment, int time) {
        backups.add(new Backup(
                label,
                true,
                minute(time),
                minute(time),
                WalSegments.DEFAULT.name(new Timeline(timeline), segment),
                new Lsn(WalSegments.DEFAULT.startOf(segment).bytes() + 256),
                0,
                false,
                Optional.empty(),
                Optional.empty()));
    }

    private void running(int first, int last, Optional<Instant> gap) {
        cluster = Optional.of(new RestorePlanner.Cluster(
                new Timeline(first), new Timeline(last), Optional.empty(), Optional.empty(), gap));
    }

    private RestorePlanner planner() {
        return new RestorePlanner(
                new BackupCatalog("main", "1", 15, "15-1", backups, "", Optional.empty()),
                new ArchiveIndex(WalSegments.DEFAULT, histories, runs),
                cluster);
    }

    private String choice(RestoreTarget request) throws PostgresException {
        RestorePlan plan = planner().plan(request);
        return plan.base().label() + " to " + plan.timeline();
    }
}
