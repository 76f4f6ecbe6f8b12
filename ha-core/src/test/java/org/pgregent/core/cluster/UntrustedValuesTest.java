package org.pgregent.core.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.FailsafeMap;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.StandbyCluster;

/** Values from the DCS end up in URLs, connection strings and configuration files. */
class UntrustedValuesTest {

    private static Optional<StandbyCluster> standbyCluster(Object host) {
        return StandbyCluster.of(new DynamicConfig(Map.of(StandbyCluster.KEY, Map.of("host", host))));
    }

    @Test
    void aNumberThatCouldNotBeReadBackIsNotJson() {
        for (String number : List.of("10e2147483647", "1e9999999999", "[1e-2147483647]")) {
            assertThat(Json.object("{\"ttl\": " + number + "}")).isEmpty();
        }
        assertThat(Json.object("{\"ttl\": 1e308}")).isPresent();
    }

    @Test
    void aSourceCannotAddOptionsToAUrlAndStillMakesAStandbyCluster() {
        assertThat(standbyCluster("127.0.0.1/x?sslmode=disable&x=")
                        .orElseThrow()
                        .source())
                .isEmpty();
        assertThat(standbyCluster("pg_1, [fd00::1]").orElseThrow().source()).isPresent();
        assertThat(standbyCluster(false)).isEmpty();
    }

    @Test
    void aMemberWithAnInvalidAddressIsNotFollowed() {
        for (String url :
                List.of("postgres://,:5432/p", "postgres://*/p", "postgres://h:99999/p", "postgres://h/a%00b")) {
            assertThat(new MemberView(new NodeName("n1"), Map.of("conn_url", url), Optional.empty(), "1").asUpstream())
                    .as(url)
                    .isEmpty();
        }
    }

    @Test
    void aNameCannotAddALineToPostgresqlConf() {
        assertThat(NodeName.isValid("n9\nrestore_command='id'")).isFalse();
        assertThat(FailsafeMap.of(Map.of("a/b", "", "n1", "")).apiUrls()).containsOnlyKeys("n1");
    }
}
