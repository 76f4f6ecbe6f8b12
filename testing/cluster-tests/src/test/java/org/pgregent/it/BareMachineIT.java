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

    private static final String TESTS = """
            bin/test --yes
            for unused in /usr/bin/{consul,etcd} /usr/share/java/zookeeper.jar ~/.cache/pgregent/{patroni,prometheus}; do
              [ ! -e $unused ] || echo "installed in vain: $unused"
            done""";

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

    /** The container may not filter packets, and cannot run programs in its /dev/shm. */
    @Test
    void theTestsPassAsRoot() throws Exception {
        assertPassed(onBareMachine("bash", "-ec", TESTS));
    }

    @Test
    void theTestsPassAsAnOrdinaryUser() throws Exception {
        assertPassed(onBareMachine("--user", "bash", "-ec", TESTS));
    }

    private static void assertPassed(Result result) {
        assertThat(result.code()).as(result.text()).isZero();
        assertThat(result.text())
                .contains(" passed, 0 failed", "SKIPPED: InitClusterIT#aDcsOutageFailsNoTransaction")
                .doesNotContain("installed in vain");
    }

    @Test
    void theToolsOfTheOtherSuitesAreInstalled() throws Exception {
        Result result = onBareMachine("bash", "-c", """
                set -e
                bin/test --help
                bin/dev/install-test-tools java maven postgresql stores checkers
                bin/dev/install-test-tools --ask stores checkers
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
