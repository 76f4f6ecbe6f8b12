package org.pgregent.launcher;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ManPageTest {

    @Test
    void eachProgramHasAPageAndCompletion(@TempDir Path directory) throws Exception {
        ManPages.main(new String[] {directory.toString()});

        assertThat(Files.readString(directory.resolve("regent.1")))
                .contains(".TH REGENT 1", "validate", "demo")
                .doesNotContain("null");
        assertThat(Files.readString(directory.resolve("regentctl.1")))
                .contains(".TH REGENTCTL 1", "switchover", "reinit");
        assertThat(Files.readString(directory.resolve("regent.bash"))).contains("_complete_regent");
        assertThat(Files.readString(directory.resolve("regentctl.bash"))).contains("switchover");
    }
}
