package org.pgregent.ctl.client;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.ctl.CtlFixture;
import org.pgregent.ctl.CtlInProcess;

/**
 * Tests {@code regentctl} on Citus clusters, where each group has a full set of DCS keys in a subpath of the cluster's
 * path.
 */
class DcsClusterTest {

    private static final String YES = "bench\nYes I am aware\nw1\n";

    private static CtlFixture citus() throws Exception {
        Map<String, Object> keys = new HashMap<>();
        for (String key :
                CtlFixture.object("/captured/01-three-nodes-store.json").keySet()) {
            keys.put(key.substring("/service/bench/".length()), null);
        }
        for (int group : new int[] {0, 1, 10}) {
            keys.put(group + "/leader", "w" + group);
            keys.put(group + "/config", "{\"ttl\": 30}");
            keys.put(group + "/members/w" + group, "{\"conn_url\": \"postgres://10.0.0.1:5432/postgres\"}");
        }
        return new CtlFixture("01-three-nodes", keys);
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "list",
                "topology",
                "history",
                "show-config",
                "edit-config -s ttl=40 --force",
                "switchover --force",
                "remove bench"
            })
    void withoutAGroupNothingIsDone(String commandLine) throws Exception {
        CtlFixture fixture = citus();
        Map<String, String> before = fixture.keys();
        CtlInProcess.Result result = fixture.run(YES, commandLine.split(" "));
        assertThat(result.exit()).isEqualTo(1);
        assertThat(result.stderr())
                .startsWith(
                        "Error: bench is a Citus cluster, with the groups 0, 1, 10 below /service/bench. Citus is not"
                                + " supported yet: name one group, such as --group 0,");
        assertThat(fixture.keys()).isNotEmpty().isEqualTo(before);
    }

    @Test
    void removeDeletesOnlyTheGivenGroup() throws Exception {
        CtlFixture fixture = citus();
        CtlInProcess.Result result = fixture.run(YES, "remove", "bench", "--group", "1");
        assertThat(result.exit()).as(result.toString()).isZero();
        assertThat(fixture.keys())
                .containsKeys("/service/bench/0/leader", "/service/bench/10/leader")
                .doesNotContainKeys(
                        "/service/bench/1/leader", "/service/bench/1/config", "/service/bench/1/members/w1");
    }
}
