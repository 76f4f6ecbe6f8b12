package org.pgregent.operations.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.pgregent.admin.model.EnableBackups;
import org.pgregent.admin.model.Loss;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.RepositoryAccess;
import org.pgregent.admin.protocol.PeerEndpoints.RepositoryFindings;

class RepositorySwitchTest {
    private static RepositorySwitch plan(String present, String location, int days, String found, boolean takeOver)
            throws RefusedException {
        Map<String, Object> section = present.equals("none")
                ? Map.of()
                : Map.of(
                        "id",
                        "r1",
                        "repo",
                        "/a",
                        "trusted",
                        present.equals("trusted"),
                        "former",
                        Map.of("r0", "/stolen"));
        RepositoryFindings findings = new RepositoryFindings(
                found.contains("backups"),
                found.contains("owner"),
                found.contains("unexposed"),
                found.contains("restart"),
                found.contains("archive"));
        return RepositorySwitch.of(
                new BackupSection(section),
                new EnableBackups(RepositoryAccess.directory(location), Optional.of(days), takeOver),
                Map.of("n1", findings));
    }

    @ParameterizedTest
    @CsvSource(delimiter = '|', textBlock = """
            # now at /a | next    | days | the node finds  | losses                                | trusted
            none        | /a      | 14   | -               | []                                    | true
            none        | /a      | 14   | archive restart | [ARCHIVING, CONNECTIONS]              | true
            none        | /a      | 14   | backups owner   | [BACKUPS_OF_ANOTHER_CLUSTER, BACKUPS] | true
            trusted     | /a      | 30   | backups archive | []                                    | true
            trusted     | /a      | 7    | backups         | [BACKUPS]                             | true
            trusted     | /b      | 14   | -               | [REPOSITORY_KEYS]                     | true
            trusted     | /stolen | 14   | unexposed       | [REPOSITORY_KEYS]                     | false
            untrusted   | /a      | 14   | unexposed       | []                                    | false
            untrusted   | /b      | 14   | -               | []                                    | false
            untrusted   | /b      | 14   | unexposed       | []                                    | true
            """)
    void aPlanNamesItsLosses(String present, String next, int days, String found, String losses, boolean trusted)
            throws RefusedException {
        RepositorySwitch planned = plan(present, next, days, found, true);
        assertThat(planned.losses().stream().map(Loss::kind).toList()).hasToString(losses);
        assertThat(planned.trusted()).isEqualTo(trusted);
    }

    @Test
    void theRepositoryOfAnotherClusterIsTakenOverOnlyOnRequest() {
        assertThatThrownBy(() -> plan("none", "/a", 14, "backups owner", false)).hasMessageContaining("--take-over");
    }
}
