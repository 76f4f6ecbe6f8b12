package org.pgregent.pg.process;

import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.host.ProcFs;
import org.pgregent.pg.PgFixture;

/** This is an integration test because those do not run as root, from whom Linux usually hides nothing. */
@Tag("process")
class HiddenPostmasterIT {

    @Test
    void aServerThatCannotBeInspectedIsNotTakenForStopped(@TempDir Path data) throws Exception {
        // Linux hides a process whose program is unreadable, just as one that has more capabilities.
        Path program = Files.copy(Path.of("/bin/sleep"), data.resolve("postgres"));
        Files.setPosixFilePermissions(program, PosixFilePermissions.fromString("--x------"));
        // This JVM may have the capability to read all files, which env no longer has.
        Process server = new ProcessBuilder("setpriv", "--inh-caps=-all", "env", program.toString(), "600")
                .directory(data.toFile())
                .start();
        try {
            Files.writeString(data.resolve("postmaster.pid"), server.pid() + "\n");
            PgFixture.await(
                    "the program to run",
                    () -> ProcFs.stat(server.pid()).orElseThrow().name().equals("postgres"));

            assertThatThrownBy(new ServerProcesses(data, "postgres")::requireNoHiddenPostmaster)
                    .hasMessageContaining("cannot supervise it");
        } finally {
            server.destroyForcibly().waitFor();
        }
    }
}
