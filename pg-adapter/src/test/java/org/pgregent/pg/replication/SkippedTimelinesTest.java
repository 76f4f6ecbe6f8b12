package org.pgregent.pg.replication;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class SkippedTimelinesTest {

    @TempDir
    Path data;

    @Test
    void keepsAnExistingHistoryFile() throws Exception {
        Path wal =
                Files.createDirectories(data.resolve("pg_wal/archive_status")).getParent();
        SkippedTimelines skipped = new SkippedTimelines(data);
        Path known = wal.resolve("00000002.history");
        Files.writeString(known, "1\t0/5000000\tno recovery target specified\n");

        skipped.skip(new TreeSet<>(Set.of(2L, 3L, 4L)));
        assertThat(skipped.notArchived()).containsExactly("00000004.history", "00000003.history");
        skipped.markArchived("00000004.history");
        assertThat(skipped.notArchived()).containsExactly("00000003.history");

        skipped.dropUnused();
        assertThat(known).hasContent("1\t0/5000000\tno recovery target specified\n");
        assertThat(wal.resolve("00000003.history")).doesNotExist();
    }
}
