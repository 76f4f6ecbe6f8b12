package org.pgregent.operations.health;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.pgregent.admin.model.HealthProblem;
import org.pgregent.core.model.NodeName;
import org.pgregent.operations.pooler.PoolerState;
import org.pgregent.pg.config.PgBouncerVersion;

class PoolerChecksTest {

    private static List<Finding> findings(String version, int clients, int loggingIn) {
        return PoolerChecks.of(
                new NodeName("n1"),
                new PoolerState(PgBouncerVersion.in(version).orElseThrow(), clients, loggingIn, 100));
    }

    @Test
    void anUnsafeVersionIsANoticeWithItsOwnAdvisories() {
        assertThat(findings("1.26.10", 0, 0)).isEmpty();
        assertThat(findings("2.0.0", 0, 0)).isEmpty();
        assertThat(findings("1.26.1", 0, 0)).singleElement().satisfies(finding -> {
            assertThat(finding.severity()).isEqualTo(HealthProblem.Severity.NOTICE);
            assertThat(finding.problem()).contains("CVE-2026-145683").doesNotContain("CVE-2026-19888");
        });
    }

    @Test
    void theRemedyForAFullPoolerDependsOnItsClients() {
        assertThat(findings("1.26.2", 99, 99)).isEmpty();
        assertThat(findings("1.26.2", 100, 90).get(0).remedy()).contains("client_login_timeout");
        assertThat(findings("1.26.2", 100, 1).get(0).remedy()).contains("max_client_conn");
    }
}
