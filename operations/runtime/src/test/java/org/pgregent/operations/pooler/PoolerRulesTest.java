package org.pgregent.operations.pooler;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.pg.config.PoolerSettings;

class PoolerRulesTest {

    /** Each rule has five fields, separated by "|". The result has only the lines for IPv4. */
    private static List<String> translated(String... rules) {
        return PoolerRules.of(Stream.of(rules)
                        .map(rule -> rule.split("\\|", -1))
                        .map(field -> new PoolerRules.Rule(
                                1,
                                field[0],
                                List.of(field[1].split(",")),
                                List.of(field[2].split(",")),
                                field[3],
                                field[4]))
                        .toList())
                .text()
                .lines()
                .filter(line -> !line.contains("pgregent_") && !line.contains("::/0"))
                .toList();
    }

    @Test
    void everyClientNeedsAPassword() {
        assertThat(translated(
                        "hostssl|sameuser,a b|all|10.0.0.0 255.0.0.0|trust",
                        "host|replication|all|all|trust",
                        "hostgssenc|all|all|all|trust"))
                .containsExactly("hostssl sameuser,\"a b\" all 10.0.0.0 255.0.0.0 md5");
    }

    @Test
    void aLineThatCannotBeMatchedAdmitsNobodyAndRejectsEverybody() {
        assertThat(translated("host|all|/^a|all|md5", "host|all|all|samenet|md5", "host|all|a,b\" all\nhost|all|md5"))
                .containsExactly("host all \"a\" 0.0.0.0/0 md5");
        assertThat(translated(
                        "host|samerole|a|.example.com|reject",
                        "hostnogssenc|d|/^a|all|ldap",
                        "hostssl|d|a|all|scram-sha-256 with options"))
                .containsExactly(
                        "host all \"a\" 0.0.0.0/0 reject",
                        "host \"d\" all 0.0.0.0/0 reject",
                        "hostssl \"d\" \"a\" 0.0.0.0/0 reject");
    }

    @Test
    void aSkippedLineDoesNotWeakenTheMethod() {
        assertThat(translated("host|all|/^a|all|scram-sha-256", "host|all|all|all|md5"))
                .containsExactly("host all all 0.0.0.0/0 scram-sha-256");
    }

    @Test
    void parametersCannotChangeTheAuthentication() {
        PoolerSettings settings = PoolerSettings.of(new DynamicConfig(Map.of(
                "pooler",
                Map.of(
                        "parameters",
                        Map.of("auth_type", 1, "min_pool_size", "1\nauth_type = any", "default_pool_size", 5)))));
        assertThat(settings.errors()).hasSize(2);
        assertThat(settings.parameters())
                .containsEntry("default_pool_size", "5")
                .doesNotContainKeys("auth_type", "min_pool_size");
    }
}
