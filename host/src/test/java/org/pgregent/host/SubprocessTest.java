package org.pgregent.host;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.List;
import org.junit.jupiter.api.Test;

class SubprocessTest {
    private static Subprocess shell(String script) {
        return new Subprocess(List.of("sh", "-c", script));
    }

    private static Deadline minute() {
        return Deadline.in(Duration.ofMinutes(1));
    }

    @Test
    void inputAndOutputMayExceedThePipes() throws Exception {
        String text = "a line\r\n".repeat(100_000);
        Subprocess program =
                shell("cat; echo failed >&2; exit 3").separateErrors().input(text.getBytes(StandardCharsets.UTF_8));
        assertThat(program.run(minute())).isEqualTo(new Subprocess.Result(3, text, "failed\n"));
    }

    @Test
    void theDeadlineHoldsEvenIfTheProgramReadsNothing() {
        Subprocess program = shell("exec sleep 600").input(new byte[1 << 20]);
        assertThatThrownBy(() -> program.run(Deadline.in(Duration.ofMillis(100))))
                .hasMessage("sh timed out and was killed");
    }

    @Test
    void aProgramThatIgnoresItsInputHasNotSucceeded() throws Exception {
        assertThatThrownBy(() -> shell("true").input(new byte[1 << 20]).run(minute()))
                .hasMessageContaining("incomplete");
        assertThat(shell("echo full; false")
                        .input(new byte[1 << 20])
                        .run(minute())
                        .output())
                .isEqualTo("full\n");
    }
}
