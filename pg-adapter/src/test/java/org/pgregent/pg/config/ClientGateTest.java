package org.pgregent.pg.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ClientGateTest {

    private static final String RULES = """
            # a comment
            local all all peer
            host "my db",other app, postgres 10.0.0.0/8 \\
             scram-sha-256 # why
            hostssl all app all cert
            """;

    @Test
    void theAgentsUsersKeepTheirRulesAndAllOthersAreRejected() {
        String gate = ClientGate.gate(RULES, List.of("postgres", "rewinder"));
        assertThat(gate.lines().filter(line -> !line.startsWith("#")))
                .containsExactly(
                        "local all \"postgres\",\"rewinder\" peer",
                        "host \"my db\",other \"postgres\" 10.0.0.0/8  scram-sha-256 # why",
                        "local all all reject",
                        "host all all all reject");
        assertThat(ClientGate.withoutGate(gate + RULES)).isEqualTo(RULES);
        assertThat(ClientGate.canAnalyze(RULES)).isTrue();
    }

    @ParameterizedTest
    @ValueSource(
            strings = {
                "host all +admins all trust",
                "local all a,@admins peer",
                "local all \"/^post\" peer",
                "include more.conf"
            })
    void rulesThatMayHideTheAgentsUserAreLeftAlone(String rule) {
        assertThat(ClientGate.canAnalyze(RULES + rule)).isFalse();
    }
}
