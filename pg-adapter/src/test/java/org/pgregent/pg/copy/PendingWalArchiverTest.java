package org.pgregent.pg.copy;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.host.Deadline;
import org.pgregent.pg.PgFixture;
import org.pgregent.pg.process.Programs;
import org.slf4j.LoggerFactory;

/** Uses a fake data directory and simple shell commands as {@code archive_command}. */
class PendingWalArchiverTest {

    private static final String FIRST = "000000010000000000000009";
    private static final String SECOND = "00000001000000000000000A";

    @TempDir
    Path tempDir;

    private final ListAppender<ILoggingEvent> log = new ListAppender<>();
    private Path data;
    private Path archive;

    @BeforeEach
    void createDataDirectory() throws Exception {
        data = Files.createDirectories(tempDir.resolve("it's data"));
        archive = Files.createDirectories(tempDir.resolve("archive"));
        Files.createDirectories(data.resolve("pg_wal/archive_status"));
        Files.writeString(data.resolve("PG_VERSION"), "15\n");
        log.start();
        logger().addAppender(log);
    }

    @AfterEach
    void detachAppender() {
        logger().detachAppender(log);
    }

    private static Logger logger() {
        return (Logger) LoggerFactory.getLogger(PendingWalArchiver.class);
    }

    private void ready(String... names) throws Exception {
        for (String name : names) {
            Files.writeString(data.resolve("pg_wal").resolve(name), name);
            Files.createFile(data.resolve("pg_wal/archive_status").resolve(name + ".ready"));
        }
    }

    private void archive(String mode, String command, Duration timeout) throws Exception {
        archive(PostgresSettings.NONE, mode, command, timeout);
    }

    private void archive(PostgresSettings settings, String mode, String command, Duration timeout) throws Exception {
        for (Map.Entry<String, String> setting : Map.of(
                        "archive_mode", mode, "archive_command", command, "archive_library", "")
                .entrySet()) {
            Files.writeString(tempDir.resolve(setting.getKey()), setting.getValue() + "\n");
        }
        Path postgres = tempDir.resolve("postgres");
        Files.writeString(postgres, "#!/bin/sh\nfor name; do :; done\ncat '" + tempDir + "'/$name\n");
        Files.setPosixFilePermissions(postgres, PosixFilePermissions.fromString("rwx------"));
        new PendingWalArchiver(
                        new Programs(Optional.of(tempDir), Map.of()),
                        data,
                        data.resolve("postgresql.conf"),
                        noRoom -> List.of())
                .archive(settings, Deadline.in(timeout));
    }

    private List<String> status() throws Exception {
        try (Stream<Path> files = Files.list(data.resolve("pg_wal/archive_status"))) {
            return files.map(file -> file.getFileName().toString()).sorted().toList();
        }
    }

    private List<String> warnings() {
        return log.list.stream()
                .filter(event -> event.getLevel() == ch.qos.logback.classic.Level.WARN)
                .map(ILoggingEvent::getFormattedMessage)
                .toList();
    }

    @Test
    void aSlowRepositoryStillGetsTheFilesThatCannotBeKept() throws Exception {
        ready(FIRST, SECOND);
        PostgresSettings ownBackups =
                new PostgresSettings(new TreeMap<>(), Map.of("backup", Map.of("id", "r1")), List.of());
        archive(ownBackups, "on", "sleep 2; cp %p '" + archive + "/%f'", PgFixture.LONG);
        assertThat(archive.resolve(SECOND)).hasContent(SECOND);
    }

    @Test
    void archivesInTheArchiversOrderAndMarksFilesDone() throws Exception {
        String backup = FIRST + ".00000028.backup";
        ready(SECOND, backup, FIRST, "00000002.history", "000000020000000000000001.partial");
        Files.createFile(data.resolve("pg_wal/archive_status/000000010000000000000001.ready"));
        Files.createFile(data.resolve("pg_wal/archive_status/000000010000000000000002.done"));
        Path notes = tempDir.resolve("notes");

        archive("always", "echo %f 100%% %x >> '" + notes + "' &&\ncp %p '" + archive + "/%f'", PgFixture.LONG);

        assertThat(Files.readAllLines(notes))
                .containsExactly(
                        "00000002.history 100% %x",
                        FIRST + " 100% %x",
                        backup + " 100% %x",
                        SECOND + " 100% %x",
                        "000000020000000000000001.partial 100% %x");
        assertThat(archive.resolve(SECOND)).hasContent(SECOND);
        assertThat(status())
                .as("a .ready file without a WAL file is ignored")
                .containsExactly(
                        "000000010000000000000001.ready",
                        "000000010000000000000002.done",
                        FIRST + ".00000028.backup.done",
                        FIRST + ".done",
                        SECOND + ".done",
                        "00000002.history.done",
                        "000000020000000000000001.partial.done");
        assertThat(warnings()).isEmpty();
    }

    @Test
    void retriesAndReportsUnarchivedFiles() throws Exception {
        ready(FIRST, SECOND);
        Path tried = tempDir.resolve("tried");

        archive(
                "on",
                "test %f = " + SECOND + " && test -e '" + tried + "' || { touch '" + tried
                        + "'; echo no room; exit 7; }",
                PgFixture.LONG);

        assertThat(status()).containsExactly(FIRST + ".ready", SECOND + ".done");
        assertThat(warnings())
                .singleElement()
                .asString()
                .contains("1 in all", FIRST, "exit code 7: no room", "base backup");
    }

    @Test
    void aHungCommandIsKilledAndTheRemainingFilesAreSkipped() throws Exception {
        ready(FIRST, SECOND);
        archive("on", "sleep 7704", Duration.ofSeconds(2));
        assertThat(status()).containsExactly(FIRST + ".ready", SECOND + ".ready");
        assertThat(warnings()).singleElement().asString().contains(FIRST + ", " + SECOND, "timed out and was killed");
    }

    @Test
    void anInterruptCancelsArchiving() throws Exception {
        ready(FIRST);
        Thread me = Thread.currentThread();
        Path begun = tempDir.resolve("begun");
        Thread canceller = new Thread(() -> {
            try {
                PgFixture.await("archive_command is running", () -> Files.exists(begun));
            } catch (Exception e) {
                throw new IllegalStateException(e);
            } finally {
                me.interrupt();
            }
        });
        canceller.start();
        assertThatThrownBy(() -> archive("on", "touch '" + begun + "'; sleep 7705", PgFixture.LONG))
                .isInstanceOf(InterruptedException.class);
        canceller.join();
    }

    @Test
    void withoutArchivingNothingIsRun() throws Exception {
        ready(FIRST);
        archive("off", "true", PgFixture.LONG);
        assertThat(status()).containsExactly(FIRST + ".ready");
        assertThat(warnings()).isEmpty();
        archive("on", "", PgFixture.LONG);
        assertThat(status()).containsExactly(FIRST + ".ready");
        assertThat(warnings()).singleElement().asString().contains("archive_command is empty");
    }
}
