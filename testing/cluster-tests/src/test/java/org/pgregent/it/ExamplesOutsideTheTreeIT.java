package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Checks that a user can copy the examples and build them with nothing but the published artifacts. */
@Tag("release")
@Tag("heavy")
@Tag("packaging")
class ExamplesOutsideTheTreeIT {

    @Test
    void theExamplesBuildAndPassTheirTests() throws Exception {
        Path root = Path.of("../..").toAbsolutePath().normalize();
        Process build = new ProcessBuilder(
                        root + "/bin/dev/build-examples",
                        "-Pit",
                        "-Dit.java=" + root + "/pg-adapter/src/test/as-postgres/bin/java")
                .redirectErrorStream(true)
                .start();
        String output = new String(build.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        System.out.print(output);

        assertThat(build.waitFor())
                .as("the exit status of bin/dev/build-examples")
                .isZero();
    }
}
