package org.pgregent.dcs.spi;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;

import java.util.List;
import org.junit.jupiter.api.Test;

class HostPortTest {

    @Test
    void bothParsersAcceptTheUsualForms() {
        for (String text : List.of("db_1:7", "10.0.0.1:65535", "[::1]:7", "*:7")) {
            assertThat(HostPort.parse(" " + text + " ", -1)).hasToString(text);
            assertThat(HostPort.parseLenient(text, -1)).contains(HostPort.parse(text, -1));
        }
        assertThat(HostPort.parse("[::1]", 5)).isEqualTo(new HostPort("::1", 5));
        assertThat(HostPort.parseLenient("[::1]", 5)).contains(new HostPort("::1", 5));
    }

    @Test
    void bothParsersRejectAnInvalidOrMissingPort() {
        for (String text : List.of("a", "a:", "a:x", "a:0", "a:65536", "[::1]")) {
            assertThatIllegalArgumentException().isThrownBy(() -> HostPort.parse(text, -1));
            assertThat(HostPort.parseLenient(text, -1)).isEmpty();
        }
    }

    @Test
    void theLastColonOfAnIpv6AddressWithoutBracketsIntroducesThePort() {
        for (String host : List.of("::", "::1", "fd00::1:10", "1:2:3:4:5:6:7:8")) {
            assertThat(HostPort.parse(host + ":5432", 5)).isEqualTo(new HostPort(host, 5432));
            assertThat(HostPort.parseLenient(host + ":5432", 5)).contains(new HostPort(host, 5432));
            assertThat(HostPort.parseLenient(host, 5)).contains(new HostPort(host, 5));
        }
    }

    @Test
    void onlyTheLenientParserAcceptsAnEmptyHost() {
        assertThatIllegalArgumentException().isThrownBy(() -> HostPort.parse(":7", 5));
        assertThat(HostPort.parseLenient(":7", 5).orElseThrow().isWildcard()).isTrue();
    }
}
