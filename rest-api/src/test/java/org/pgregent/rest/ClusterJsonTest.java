package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.core.cluster.ClusterJson;
import org.pgregent.core.cluster.Json;

class ClusterJsonTest {

    @ParameterizedTest
    @ValueSource(
            strings = {
                "01-three-nodes",
                "03-paused",
                "07-scheduled",
                "08-after-switchover",
                "09-one-stopped",
                "10-one-gone"
            })
    void clusterMatchesPatronisResponse(String situation) throws IOException {
        assertThat(Json.spaced(ClusterJson.of(Captured.cluster(situation), "bench")))
                .isEqualTo(Captured.text(situation + "-cluster.json"));
    }

    @ParameterizedTest
    @ValueSource(strings = {"01-three-nodes", "08-after-switchover"})
    void historyMatchesPatronisResponse(String situation) throws IOException {
        assertThat(Json.spaced(ClusterJson.history(Captured.cluster(situation))))
                .isEqualTo(Captured.text(situation + "-history.json"));
    }
}
