package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.File;
import java.nio.charset.StandardCharsets;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Runs the tests of bin/test itself, which is written in Python. */
@Tag("runner")
class TestRunnerTest {

    @Test
    void selectsAndRemembersTests() throws Exception {
        Process python = new ProcessBuilder("python3", "-B", "-m", "unittest", "runner.test_runner")
                .directory(new File("../../.ci"))
                .redirectErrorStream(true)
                .start();
        String output = new String(python.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertThat(python.waitFor()).as(output).isZero();
    }
}
