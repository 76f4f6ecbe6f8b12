package org.pgregent.pg.process;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.OutputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.FileTime;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.host.AtomicFiles;

class ServerLogTest {

    @Test
    void rotatesALargeLog(@TempDir Path tempDir) throws Exception {
        ServerLog log = new ServerLog(tempDir.resolve("postmaster.log"), tempDir);
        log.begin();
        try (OutputStream server = Files.newOutputStream(log.file(), StandardOpenOption.APPEND)) {
            server.write(new byte[17 << 20]);
            log.truncateIfLarge();
            server.write("still here\n".getBytes(StandardCharsets.US_ASCII));
        }
        log.truncateIfLarge();

        assertThat(log.file()).hasContent("still here");
        assertThat(tempDir.resolve("postmaster.log.1")).hasSize(16 << 20);
        assertThat(log.tail()).startsWith("still here (more in ");
        assertThat(Files.getPosixFilePermissions(tempDir.resolve("postmaster.log.1")))
                .isEqualTo(AtomicFiles.PRIVATE_FILE);
    }

    @Test
    void theLogTailShowsWhyAStartFailed(@TempDir Path tempDir) throws Exception {
        Path file = tempDir.resolve("failed.log");
        Files.writeString(
                file,
                "FATAL:  No space left on device\n" + "FATAL:  the database system is in recovery mode\n".repeat(9));

        assertThat(new ServerLog(file, tempDir).tail()).startsWith("FATAL:  No space left on device (more in ");
    }

    @Test
    void onlyFailuresAreQuotedFromTheCollectorsFileAndCommandsAreMasked(@TempDir Path dataDir) throws Exception {
        Path file = Files.writeString(dataDir.resolve("postmaster.log"), "LOG:  redirecting log output\n");
        Files.writeString(dataDir.resolve("current_logfiles"), "stderr new.log\n");
        Files.writeString(dataDir.resolve("new.log"), """
                STATEMENT:  ALTER ROLE app PASSWORD 's3cret'
                FATAL:  recovery_end_command "TOKEN="s3cret" /missing": command not found
                """);

        assertThat(new ServerLog(file, dataDir).tail())
                .startsWith("FATAL:  recovery_end_command \"***\": command not found (more in ");
    }

    @Test
    void aCommandWithoutQuotesIsMaskedToTheEndOfItsLine(@TempDir Path dataDir) throws Exception {
        Path file = dataDir.resolve("postmaster.log");
        Files.writeString(file, "DETAIL:  The failed archive command was: push \"a\" s3cret\n");

        assertThat(new ServerLog(file, dataDir).tail()).contains("command was: *** (more in ");
    }

    @Test
    void theCollectorsFileOfAnEarlierRunIsNotQuoted(@TempDir Path dataDir) throws Exception {
        Files.writeString(dataDir.resolve("current_logfiles"), "stderr old.log\n");
        Files.setLastModifiedTime(Files.writeString(dataDir.resolve("old.log"), "LOG:  old\n"), FileTime.fromMillis(0));
        Path file = Files.writeString(dataDir.resolve("postmaster.log"), "FATAL:  new\n");

        assertThat(new ServerLog(file, dataDir).tail()).startsWith("FATAL:  new");
    }

    /** A client can put such texts into an error message. With quadratic matching, each takes many minutes. */
    @Test
    @Timeout(value = 60, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void aHostileLineIsMaskedInLinearTime() {
        assertThat(ServerLog.masked("x_command \"".repeat(100_000) + "\u0085\"x"))
                .isEqualTo("x_command \"***\"x");
        assertThat(ServerLog.masked("\u0301".repeat(1_000_000) + " password=s3cret"))
                .endsWith("password=***");
    }

    @Test
    void aUnicodeLineSeparatorDoesNotEndTheMask() {
        assertThat(ServerLog.masked("PASSWORD 'a\u0085s3cret'")).isEqualTo("PASSWORD '***");
    }
}
