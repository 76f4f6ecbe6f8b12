package org.pgregent.pg;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.pg.PgFixture.LONG;
import static org.pgregent.pg.PgFixture.await;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.host.Deadline;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgPass;
import org.pgregent.pg.observe.PgProbe;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.sql.Connections;
import org.slf4j.LoggerFactory;

/** Checks that the adapter writes the Patroni log lines that monitoring tools search for. */
@Tag("ci")
@Tag("versions")
class PatroniLogLinesIT {

    private final Logger logger = (Logger) LoggerFactory.getLogger("org.pgregent.pg");
    private final ListAppender<ILoggingEvent> log = new ListAppender<>();

    @BeforeEach
    void attachAppender() {
        log.start();
        logger.addAppender(log);
    }

    @AfterEach
    void detachAppender() {
        logger.detachAppender(log);
    }

    private List<String> lines() {
        // Lock the appender while copying its events, because other threads still log and add events under the same
        // lock.
        synchronized (log) {
            return log.list.stream().map(ILoggingEvent::getFormattedMessage).toList();
        }
    }

    /** Replaces pg_basebackup with a script that fails on the first call and runs the real program afterwards. */
    private static PgConfig withBaseBackupFailingOnce(PgConfig config, Path tempDir) throws Exception {
        Path real = PgFixture.PROGRAMS.find("pg_basebackup");
        Path script = tempDir.resolve("unlucky");
        Files.writeString(
                script,
                "#!/bin/sh\n[ \"$1\" = --version ] || [ -e $0.once ] || { touch $0.once; exit 1; }\nexec " + real
                        + " \"$@\"\n");
        Files.setPosixFilePermissions(script, PosixFilePermissions.fromString("rwx------"));
        return PgFixture.withPrograms(config, Map.of("pg_basebackup", script.toString()));
    }

    @Test
    void startCloneAndRewindLogPatronisLines(@TempDir Path tempDir) throws Exception {
        PgConfig failingOnce = withBaseBackupFailingOnce(
                PgFixture.config(tempDir.resolve("b"), "b", FreePorts.take(), PgFixture.USERS), tempDir);
        try (PgFixture a = new PgFixture(tempDir, "a");
                PgFixture b = new PgFixture(failingOnce)) {
            a.primary();
            await("the primary responds", () -> a.view().isPrimary());
            assertThat(lines())
                    .contains(
                            "postmaster pid=" + a.postmasterPid(),
                            "establishing a new patroni heartbeat connection to postgres");

            assertThat(lines()).noneMatch(line -> line.contains("untested"));
            try (PgProbe probe = new PgProbe(
                    new Connections(a.config, new PgPass(a.config.directories(), a.config.authentication())),
                    () -> true)) {
                probe.queryStatus("any", 20, Deadline.in(LONG));
            }
            assertThat(lines()).containsOnlyOnce(PgVersions.warning(20).orElseThrow());

            a.createSlotFor(b);
            b.postgres.cloneFrom(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
            assertThat(lines())
                    .containsOnlyOnce("Trying again in 5 seconds")
                    .contains("replica has been created using basebackup");

            b.postgres.startReplica(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
            await("streaming", () -> b.view().isStreaming());
            b.postgres.promote(new Timeline(1), LONG);
            a.sql("CREATE TABLE t AS SELECT 1 AS x");
            a.postgres.stop(StopMode.FAST, LONG);
            a.postgres.rewindFrom(PostgresSettings.NONE, b.upstream(), LONG);
            assertThat(lines()).contains("pg_rewind exit code=0");
        }
    }
}
