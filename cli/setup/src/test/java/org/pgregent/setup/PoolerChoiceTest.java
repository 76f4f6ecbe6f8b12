package org.pgregent.setup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Map;
import org.junit.jupiter.api.Test;
import picocli.CommandLine;

class PoolerChoiceTest {

    private static PoolerChoice choice(String... options) {
        return CommandLine.populateCommand(new PoolerChoice(), options);
    }

    @Test
    void aBackupKeepsThePortButNeitherEnablesThePoolerNorAcceptsAnAdvisory() {
        Map<String, Object> saved = Map.of("enabled", true, "minimum_version", "1.21.0", "port", 7000);

        assertThat(choice().section(saved)).isEqualTo(Map.of("port", 7000));
        assertThat(choice("--pooler").section(saved))
                .isEqualTo(Map.of("enabled", true, "minimum_version", "1.26.2", "port", 7000));
        assertThat(choice("--pooler", "--accept-pgbouncer-advisories").section(saved))
                .isEqualTo(saved);
    }

    @Test
    void anAdoptedServerIsNotSilentlyLeftWithoutThePoolerThatWasRequested() {
        assertThatThrownBy(() -> choice("--pooler").announce(true)).hasMessageContaining("regentctl pooler enable");
    }
}
