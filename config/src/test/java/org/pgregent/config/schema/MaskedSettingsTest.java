package org.pgregent.config.schema;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class MaskedSettingsTest {
    @ParameterizedTest
    @ValueSource(
            strings = {
                "postgresql.parameters.archive_command",
                "postgresql.parameters.app.jwt",
                "postgresql.parameters.primary_conninfo",
                "postgresql.authentication.superuser.password",
                "postgresql.callbacks.on_start",
                "postgresql.my_method.key",
                "bootstrap.post_bootstrap",
                "standby_cluster.restore_command",
                "regent.webhook",
                "zookeeper.auth_data.digest",
                "unknown",
                "bootstrap.walg.s3_key",
                "bootstrap.dcs.postgresql.my_method.key"
            })
    void aChangeOfWhatMayBeSecretIsShownWithoutItsValues(String path) {
        assertThat(MaskedSettings.differences(Map.of(path, "old"), Map.of(path, "new")))
                .containsExactly(path + ": (hidden) -> (hidden)");
    }

    @Test
    void otherChangesAreShown() {
        assertThat(MaskedSettings.differences(
                        Map.of("ttl", 9, "postgresql", Map.of("pg_hba", List.of("a", "b"))),
                        Map.of(
                                "ttl",
                                "9",
                                "postgresql",
                                Map.of(
                                        "pg_hba",
                                        List.of("a", "ldap ldapbindpasswd=\"x y\""),
                                        "parameters",
                                        Map.of("work_mem", "8MB")))))
                .containsExactly(
                        "postgresql.parameters.work_mem: (not set) -> 8MB",
                        "postgresql.pg_hba: removed b",
                        "postgresql.pg_hba: added ldap ldapbindpasswd=(hidden)");
    }

    @Test
    void aListOfQuotedSecretsIsHidden() {
        assertThat(Secrets.maskedText("radiussecrets=\"\"\"a b\"\",\"\"c\"\"\" x=1"))
                .isEqualTo("radiussecrets=(hidden) x=1");
    }

    @Test
    @Timeout(value = 20, threadMode = Timeout.ThreadMode.SEPARATE_THREAD)
    void noValueTakesLongToMask() {
        assertThat(MaskedSettings.lines(Map.of(
                        "postgresql.parameters.log_line_prefix", "token-".repeat(10_000) + "://a:".repeat(10_000))))
                .hasSize(1);
    }
}
