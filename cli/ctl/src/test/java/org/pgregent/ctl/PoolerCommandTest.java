package org.pgregent.ctl;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

class PoolerCommandTest {

    /** Returns what the command prints and what it asks the members, which refuse the change. */
    private static String attempt(String config, String command) throws Exception {
        CtlFixture fixture = new CtlFixture("01-three-nodes", Map.of("config", config));
        fixture.answers(Map.of("POST /regent/check-config", List.of(200, Map.of("errors", List.of("refused")))));
        String output = fixture.run("", command.split(" ")).stdout();
        assertThat(fixture.keys()).containsEntry("/service/bench/config", config);
        return output + fixture.requests;
    }

    @Test
    void enablingWarnsAndNeedsASafeVersionUnlessTheAdvisoriesAreAccepted() throws Exception {
        String config = "{\"ttl\": 30}";
        assertThat(attempt(config, "pooler enable")).contains("lib/pq", "disable --now pgbouncer", "\"1.26.2\"");
        assertThat(attempt(config, "edit-config --force -s pooler.enabled=true"))
                .contains("\"1.26.2\"");
        assertThat(attempt(config, "pooler enable --accept-pgbouncer-advisories"))
                .contains("\"1.21.0\"");
    }

    @Test
    void aClusterThatHasThePoolerNeedsNoConsentToChangeIt() throws Exception {
        assertThat(attempt("{\"pooler\": {\"enabled\": true}}", "pooler enable --port 7000 --force"))
                .contains("7000")
                .doesNotContain("minimum_version");
    }
}
