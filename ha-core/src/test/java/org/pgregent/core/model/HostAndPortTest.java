package org.pgregent.core.model;

import static org.assertj.core.api.Assertions.assertThat;

import java.net.URI;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class HostAndPortTest {

    private static Optional<HostAndPort> of(String url) {
        return HostAndPort.of(URI.create(url), 5432);
    }

    @ParameterizedTest
    @ValueSource(strings = {"pg_1", "patroni_1.db_net", "db-1.1", "server-", "n1", "10.0.0.1", "db.example.com"})
    void acceptsAnyHostName(String host) {
        assertThat(of("postgres://" + host + ":6432/postgres")).contains(new HostAndPort(host, 6432));
        assertThat(of("postgres://" + host)).contains(new HostAndPort(host, 5432));
        assertThat(of("postgres://u:p%40@" + host + ":/x")).contains(new HostAndPort(host, 5432));
        assertThat(new MemberView(
                                new NodeName("a"),
                                Map.of("conn_url", "postgres://" + host + ":6432/app"),
                                Optional.empty(),
                                "1")
                        .asUpstream())
                .as("the upstream address that standbys use")
                .contains(new Upstream(new NodeName("a"), host, 6432, "app"));
    }

    @Test
    void ipv6AddressesAreInBrackets() {
        assertThat(of("http://[fe80::1]:8008/patroni")).contains(new HostAndPort("fe80::1", 8008));
        assertThat(of("http://[::1]/")).contains(new HostAndPort("::1", 5432));
        assertThat(new HostAndPort("::1", 8008)).hasToString("[::1]:8008");
    }

    @Test
    void aUriWithoutAHostYieldsEmpty() {
        assertThat(of("n1:5432")).isEmpty();
        assertThat(of("/patroni")).isEmpty();
        assertThat(of("http://:8008/")).isEmpty();
        assertThat(of("http://a:b:1/")).isEmpty();
    }
}
