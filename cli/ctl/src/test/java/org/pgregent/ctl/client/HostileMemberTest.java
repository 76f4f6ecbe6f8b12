package org.pgregent.ctl.client;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.pgregent.config.ClientConfig;
import org.pgregent.ctl.console.Terminal;

/** Whoever answers {@code GET /cluster} chooses the members' fields. */
class HostileMemberTest {

    @Test
    void anAddressCannotAddOptionsOrChooseTheEndpoint() {
        Member member = new Member(Map.of(
                "host", "127.0.0.1/x?sslmode=disable&x=", "api_url", "http://10.0.0.2:8008/reinitialize/patroni"));
        assertThat(member.host()).isEmpty();
        assertThat(member.api()).isEmpty();
        assertThat(new Member(Map.of("api_url", "https://[fd00::1]:8008/patroni")).api())
                .contains("https://[fd00::1]:8008");
    }

    @Test
    void aMemberCannotTurnOffTls() throws Exception {
        ClientConfig config = ClientConfig.read(Optional.empty(), Map.of(), Optional.empty());
        MemberApi sent = (method, url, body, timeout) -> new MemberApi.Answer(200, "");
        try (ClusterConnector connector =
                new ClusterConnector(config, Optional.of("https://n1"), sent, config::connect)) {
            assertThat(connector.api().get("https://n2/patroni").isOk()).isTrue();
            assertThatThrownBy(() -> connector.api().get("http://n2/patroni")).hasMessageContaining("does not use TLS");
        }
    }

    @Test
    void aNameCannotOperateTheTerminal() {
        assertThat(Terminal.harmless("\u001b[32mn1\u001b]52;c;aWQK\u0007\n")).isEqualTo("\u001b[32mn1?]52;c;aWQK?\n");
    }
}
