package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.testkit.Docker;

/** Runs the README's two commands in a clone of the last commit, on a Debian system that has only git installed. */
@Tag("release")
@Tag("heavy")
@Tag("packaging")
@Timeout(1800)
class BareMachineIT {

    @TempDir
    Path directory;

    private record Result(int code, String text) {}

    @Test
    void theDemoInstallsWhatItNeedsAndShowsAFailover() throws Exception {
        Result result = onBareMachine("bin/regent", "demo", "--yes", "--switchover", "--kill-primary");
        assertThat(result.code()).as(result.text()).isZero();
        assertThat(result.text())
                .contains("The row written before the failover is present on", "follows", " rows, 0 errors");
    }

    /** Runs only {@code bin/test --help} and the installation of the test tools, not the tests themselves. */
    @Test
    void theTestCommandsToolsAreInstalled() throws Exception {
        Result result = onBareMachine("bash", "-c", """
                set -e
                bin/test --help
                bin/dev/install-test-tools
                bin/dev/install-test-tools --ask
                java -version
                mvn --version
                /usr/lib/postgresql/*/bin/postgres --version
                etcd --version
                consul version
                test -z "$(ls -A /etc/postgresql /var/lib/postgresql | grep main)"
                echo all there""");
        assertThat(result.code()).as(result.text()).isZero();
        assertThat(result.text()).endsWith("all there\n");
    }

    @Test
    void withoutATerminalPrintsTheInstallCommand() throws Exception {
        for (String program : List.of("bin/regent", "bin/regentctl")) {
            Result result = onBareMachine(program, "--help");
            assertThat(result.code()).as(result.text()).isOne();
            assertThat(result.text())
                    .contains(
                            "missing on this machine: openjdk-17-jdk-headless maven",
                            "To install them, run: /root/pgregent/bin/dev/install-test-tools java maven");
        }
    }

    private Result onBareMachine(String... command) throws IOException, InterruptedException {
        List<String> all = new ArrayList<>(List.of(Docker.script().toString(), "bare"));
        all.addAll(List.of(command));
        Path output = Files.createTempFile(directory, "output", ".log");
        Process process = new ProcessBuilder(all)
                .redirectErrorStream(true)
                .redirectOutput(output.toFile())
                .start();
        try {
            return new Result(process.waitFor(), Files.readString(output));
        } finally {
            process.destroy();
        }
    }
}
