package org.pgregent.pg.observe;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Timeline;
import org.pgregent.pg.PgFixture;

/**
 * An end that is too early would keep a crashed primary from starting; one that is too late would hide a restored disk.
 */
@Tag("rejoin")
@Tag("versions")
class WalFilesIT {

    @Test
    void findsTheEndOfTheWalAfterAnyRecordAndInRecycledSegments(@TempDir Path directory) throws Exception {
        try (PgFixture node = new PgFixture(directory, "a").primary()) {
            WalFiles files = new WalFiles(node.dataDir(), 16 << 20, 8192);
            SplittableRandom random = new SplittableRandom(1);
            for (int i = 0; i < 200; i++) {
                node.sql("SELECT pg_logical_emit_message(true, 'test', repeat('x', %d))"
                        .formatted(random.nextInt(i % 10 == 0 ? 3_000_000 : 9000)));
                if (i % 25 == 24) {
                    node.sql("CHECKPOINT; SELECT pg_switch_wal()");
                }
                Lsn flushed = Lsn.parse(node.query("SELECT pg_current_wal_flush_lsn()"));
                Lsn end = files.end(new Timeline(1)).orElseThrow().position();

                assertThat(end).isBetween(flushed, Lsn.parse(node.query("SELECT pg_current_wal_insert_lsn()")));
            }
        }
    }
}
