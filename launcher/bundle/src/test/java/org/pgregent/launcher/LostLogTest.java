package org.pgregent.launcher;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.pgregent.core.agent.Agent;
import org.pgregent.host.Jvm;
import org.pgregent.launcher.log.ProgramLog;
import org.slf4j.LoggerFactory;

/** Checks that the exit code is nonzero if log lines were lost. */
class LostLogTest {

    /**
     * The length of a log message that is too long for a pipe's buffer, so that writing it blocks if nobody reads the
     * pipe.
     */
    private static final int MESSAGE_LENGTH = 1_000_000;

    /**
     * A test program that logs a very long message and then runs {@code regent --version}. That command succeeds, so a
     * nonzero exit code can only mean that the message could not be written to stderr.
     */
    public static final class LogFlooder {
        public static void main(String[] arguments) {
            ProgramLog.start();
            LoggerFactory.getLogger(LogFlooder.class).warn("x".repeat(MESSAGE_LENGTH));
            Main.main(new String[] {"--version"});
        }
    }

    private static int exitCode(Redirect standardError) throws Exception {
        Process process = new ProcessBuilder(
                        Jvm.java().toString(),
                        "-XX:TieredStopAtLevel=1",
                        "-cp",
                        Jvm.ownClassPath(),
                        LogFlooder.class.getName())
                .redirectError(standardError)
                .start();
        try {
            assertThat(process.waitFor(120, TimeUnit.SECONDS))
                    .as("the process exits")
                    .isTrue();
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
