package org.pgregent.launcher;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.pgregent.core.agent.Agent;
import org.pgregent.launcher.log.ProgramLog;
import org.slf4j.LoggerFactory;

/** If log lines were lost, the exit code must show it. */
class LostLogTest {

    /** More than fits into a pipe that is not read. */
    private static final int LONG = 1_000_000;

    /** Writes more log lines than are read, and then runs the program, which itself has no error. */
    public static final class Talkative {
        public static void main(String[] arguments) {
            ProgramLog.start();
            LoggerFactory.getLogger(Talkative.class).warn("x".repeat(LONG));
            Main.main(new String[] {"--version"});
        }
    }

    private static int exitCode(Redirect standardError) throws Exception {
        Process process = new ProcessBuilder(
                        Jvm.java().toString(),
                        "-XX:TieredStopAtLevel=1",
                        "-cp",
                        Jvm.ownClassPath(),
                        Talkative.class.getName())
                .redirectError(standardError)
                .start();
        try {
            assertThat(process.waitFor(120, TimeUnit.SECONDS)).as("it ends").isTrue();
            assertThat(new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8))
                    .contains(Agent.OWN_VERSION);
            return process.exitValue();
        } finally {
            process.destroyForcibly();
        }
    }

    @Test
    void lostLinesGiveExitCodeFive() throws Exception {
        assertThat(exitCode(Redirect.PIPE)).isEqualTo(5);
    }

    @Test
    void linesThatWereWrittenAreNoError() throws Exception {
        assertThat(exitCode(Redirect.DISCARD)).isZero();
    }
}
