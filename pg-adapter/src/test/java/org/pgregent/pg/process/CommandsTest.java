package org.pgregent.pg.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcFs;
import org.pgregent.pg.PgFixture;

class CommandsTest {

    private static Commands.Result bash(String script, Duration timeout) throws Exception {
        return Commands.run(List.of("bash", "-c", script), Map.of("GREETING", "hello"), Deadline.in(timeout));
    }

    /**
     * Returns a sleep command that contains this JVM's PID, so that parallel test runs do not see each other's
     * processes.
     */
    private static String sleep(int which) {
        return "sleep 770" + which + "." + ProcessHandle.current().pid();
    }

    private static long sleepers(int which) {
        return ProcFs.all().stream()
                .filter(stat -> ProcFs.title(stat.pid()).equals(sleep(which)))
                .count();
    }

    @Test
    void aFailureNamesTheProgramAndNotItsWrapper() {
        List<String> command = List.of("env", "A=b", "setpriv", "--", "setpriv", "--pdeathsig", "KILL", "--", "false");
        assertThatThrownBy(() -> Commands.run(command, Map.of(), Deadline.in(Duration.ofMinutes(1)))
                        .orThrow())
                .hasMessageStartingWith("false failed");
    }

    @Test
    void reportsOutputAndExitCode() throws Exception {
        Commands.Result result = bash("echo $GREETING; echo trouble >&2; exit 3", Duration.ofMinutes(1));
        assertThat(result.lines()).containsExactly("hello", "trouble");
        assertThatThrownBy(result::orThrow)
                .isInstanceOf(PostgresException.class)
                .hasMessage("bash failed with exit code 3: hello | trouble");
    }

    @Test
    void killsAHungProgramAndItsChildren() {
        assertThatThrownBy(() -> bash(sleep(1) + " & echo started; " + sleep(1), Duration.ofSeconds(10)))
                .isInstanceOf(PostgresException.class)
                .hasMessageContaining("started");
        assertThat(sleepers(1)).isZero();
    }

    @Test
    void killsRemainingChildrenWhenTheProgramExits() throws Exception {
        assertThat(bash(sleep(2) + " & true", Duration.ofMinutes(1)).isSuccess())
                .isTrue();
        assertThat(sleepers(2)).isZero();
    }

    @Test
    void anInterruptKillsTheProgram() throws Exception {
        Thread thread = new Thread(() -> {
            try {
                bash(sleep(3), Duration.ofMinutes(5));
            } catch (Exception expected) {
                Thread.currentThread().interrupt();
            }
        });
        thread.start();
        PgFixture.await("the program is running", () -> sleepers(3) > 0);
        thread.interrupt();
        thread.join(60_000);
        assertThat(thread.isAlive()).isFalse();
        assertThat(sleepers(3)).isZero();
    }

    @Test
    void aMissingProgramIsNamedTogetherWithTheRemedy() {
        Programs programs = new Programs(Optional.of(Path.of("/nowhere")), Map.of("initdb", "my-initdb"));
        assertThatThrownBy(() -> programs.find("initdb"))
                .isInstanceOf(PostgresException.class)
                .hasMessageContaining("my-initdb")
                .hasMessageContaining("postgresql.bin_dir (/nowhere)");
    }
}
