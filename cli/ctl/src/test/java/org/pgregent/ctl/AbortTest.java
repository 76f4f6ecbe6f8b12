package org.pgregent.ctl;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.InputStream;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Tests aborting a prompt with Ctrl-C or Ctrl-D. */
class AbortTest {

    private static final String PROMPT = "Password: ";

    @ParameterizedTest
    @ValueSource(
            strings = {
                "switchover",
                "failover --candidate n1",
                "restart bench",
                "reload bench",
                "reinit bench",
                "flush bench restart",
                "edit-config -s ttl=40",
                "remove bench",
                "query --password -c x"
            })
    void endOfInputAborts(String commandLine) throws Exception {
        CtlFixture fixture = new CtlFixture("07-scheduled", Map.of()).withClusterResponses();
        Map<String, String> before = fixture.keys();
        CtlInProcess.Result result = fixture.run("", commandLine.split(" "));
        assertThat(result.exit()).isEqualTo(1);
        assertThat(result.stderr()).isEqualTo("Aborted!\n");
        assertThat(fixture.keys()).isEqualTo(before);
        assertThat(fixture.requests).allMatch(request -> request.contains(" GET "));
    }

    /** Runs the command as its own process and sends it SIGINT, as Ctrl-C does. */
    @Test
    void ctrlCAborts(@TempDir Path home) throws Exception {
        // Use env to restore the default SIGINT handling. If a shell started the tests in the background, they ignore
        // SIGINT, and the child process would inherit that.
        ProcessBuilder builder = new ProcessBuilder(List.of(
                "env",
                "--default-signal=INT",
                Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                "-XX:TieredStopAtLevel=1",
                "-Duser.home=" + home,
                "-cp",
                System.getProperty("java.class.path"),
                CtlMain.class.getName(),
                "query",
                "--password",
                "-c",
                "select 1"));
        builder.environment().keySet().removeIf(name -> name.startsWith("PATRONI"));
        Process process = builder.start();
        try {
            InputStream out = process.getInputStream();
            assertThat(new String(out.readNBytes(PROMPT.length()), StandardCharsets.UTF_8))
                    .isEqualTo(PROMPT);
            assertThat(new ProcessBuilder("kill", "-INT", String.valueOf(process.pid()))
                            .start()
                            .waitFor())
                    .isZero();
            assertThat(process.waitFor(60, TimeUnit.SECONDS)).isTrue();
            assertThat(new String(process.getErrorStream().readAllBytes(), StandardCharsets.UTF_8))
                    .isEqualTo("Aborted!\n");
            assertThat(process.exitValue()).isEqualTo(1);
        } finally {
            process.destroyForcibly();
        }
    }
}
