package org.pgregent.operations.backup;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.Timeline;
import org.pgregent.pg.process.Programs;

/** A failover has archived the last segment of timeline 1 as a partial file, but no segment of timeline 2 yet. */
@Tag("backup")
@Timeout(600)
class ArchiveCatchUpIT {

    /** Debian's pgBackRest does not know later versions. */
    private static final Path BIN = Path.of("/usr/lib/postgresql/15/bin");

    private static final String FUNCTIONS = """
            export PGHOST=$PWD PGDATABASE=postgres
            start() { pg_ctl start -s -t 300 -D $1 -l $1.log -o "-k $PWD --listen_addresses= --fsync=off $2"; }
            stop() { pg_ctl stop -s -t 300 -D $1 -m $2; }
            sql() { psql -XqAtc "$1"; }
            """;

    /** The survivor is an earlier state of the primary. The twin has written other WAL on the same timeline. */
    private static final String HISTORY = """
            printf '[global]\\nrepo1-path=%s/repo\\nlock-path=%s\\nlog-level-file=off\\n' $PWD $PWD >conf
            printf 'compress-type=zst\\n[main]\\npg1-path=%s/primary\\n' $PWD >>conf
            initdb --no-sync primary
            pgbackrest --config=$PWD/conf --stanza=main --no-online stanza-create
            echo "archive_command = 'pgbackrest --config=$PWD/conf --stanza=main archive-push %p'" \\
                >primary/postgresql.auto.conf
            cp -a primary survivor; cp -a primary twin
            start twin; sql 'CREATE ROLE other'; stop twin immediate
            start primary --archive_mode=on
            sql 'CREATE TABLE orders AS SELECT 1 AS id'; sql 'SELECT pg_switch_wal()'
            sql 'INSERT INTO orders VALUES (2)'
            stop primary immediate
            touch primary/standby.signal
            start primary --archive_mode=on; sql 'SELECT pg_promote()'
            until [ -e primary/pg_wal/archive_status/*.partial.done ]; do sleep 0.2; done
            stop primary immediate
            """;

    @TempDir
    private Path directory;

    @Test
    void addsOnlyWalThatContinuesTheNodesOwn() throws Exception {
        shell(HISTORY);

        ArchiveCatchUp.Fetched refused = catchUp("twin");
        assertThat(refused.files()).isEmpty();
        assertThat(refused.omissions()).anyMatch(text -> text.contains("differs from this node's own WAL"));

        ArchiveCatchUp.Fetched fetched = catchUp("survivor");
        assertThat(fetched.omissions()).isEmpty();
        assertThat(fetched.highestTimeline()).isEqualTo(new Timeline(2));
        List<String> replayed = shell("""
                start survivor; sql 'SELECT pg_promote()'; sql 'SELECT sum(id) FROM orders'
                sql "SELECT pg_last_xact_replay_timestamp() = '%s'"
                stop survivor immediate
                """.formatted(fetched.end().lastCommit().orElseThrow()));
        assertThat(replayed).containsExactly("t", "3", "t");
        assertThat(wal("survivor").promotedAt()).isEqualTo(fetched.end().end().position());
    }

    @AfterEach
    void stopServers() throws Exception {
        shell("for data in primary survivor twin; do [ ! -e $data/postmaster.pid ] || stop $data immediate; done");
    }

    private LocalWal wal(String node) {
        return new LocalWal(List.of(), new Programs(Optional.of(BIN), Map.of()), directory.resolve(node));
    }

    private ArchiveCatchUp.Fetched catchUp(String node) throws Exception {
        List<String> program = List.of("pgbackrest", "--config=" + directory.resolve("conf"), "--stanza=main");
        ArchiveCatchUp catchUp = new ArchiveCatchUp(wal(node), program, System.out::println);
        ArchiveCatchUp.Fetched fetched = catchUp.fetch(wal(node).end());
        catchUp.install(fetched);
        return fetched;
    }

    private List<String> shell(String script) throws Exception {
        return wal("primary")
                .shell("cd $1; PATH=$2:$PATH\n" + FUNCTIONS + script, directory, BIN)
                .orThrow()
                .lines();
    }
}
