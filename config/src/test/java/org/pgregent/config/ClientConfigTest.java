package org.pgregent.config;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.pgregent.config.schema.ConfigException;

class ClientConfigTest {

    @ParameterizedTest
    @CsvSource({
        "etcd3://10.0.0.7, etcd3, 10.0.0.7:2379,",
        "consul://a:85/ns, consul, a:85, /ns",
        "zookeeper://:2182, zookeeper, localhost:2182,",
        "a:2181, zookeeper, a:2181,",
        "a:8500, consul, a:8500,",
        "a, etcd, a:2379,",
        "etcd3://[::1]:3, etcd3, [::1]:3,"
    })
    void parsesADcsUrl(String text, String scheme, String server, String namespace) throws ConfigException {
        DcsUrl url = DcsUrl.parse(text);
        assertThat(url.scheme()).isEqualTo(scheme);
        assertThat(url.server()).hasToString(server);
        assertThat(url.namespace()).isEqualTo(Optional.ofNullable(namespace));
    }

    @Test
    void rejectsAnUnknownScheme() {
        assertThatThrownBy(() -> DcsUrl.parse("redis://a")).hasMessage("Unknown dcs scheme: redis");
    }

    @Test
    void aDcsUrlReplacesAllDcsSectionsAndKeepsOtherSettings(@TempDir Path directory) throws Exception {
        Path file = Files.writeString(directory.resolve("a.yml"), """
                {scope: main, namespace: old, zookeeper: {hosts: ['z:1']},
                 restapi: {authentication: {username: u, password: p}}}""");
        ClientConfig config =
                ClientConfig.read(Optional.of(file), Map.of("PATRONI_SCOPE", "other"), Optional.of("consul://a/new"));
        assertThat(config.scope()).contains("other");
        assertThat(config.basePath("x")).isEqualTo("/new/x");
        assertThat(config.text("consul.host")).contains("a:8500");
        assertThat(config.text("zookeeper.hosts.0")).isEmpty();
        assertThat(config.credentials()).contains("u:p");
        assertThat(config.toString()).doesNotContain("p:").doesNotContain("main");
    }

    @Test
    void ctlCredentialsOverrideRestApiCredentials() throws ConfigException {
        Map<String, String> variables = Map.of(
                "PATRONI_CTL_USERNAME", "c",
                "PATRONI_CTL_PASSWORD", "d",
                "PATRONI_RESTAPI_USERNAME", "u",
                "PATRONI_RESTAPI_PASSWORD", "p");
        assertThat(ClientConfig.read(Optional.empty(), variables, Optional.empty())
                        .credentials())
                .contains("c:d");
    }

    @Test
    void anEmptyConfigurationIsValid() throws ConfigException {
        ClientConfig config = ClientConfig.read(Optional.empty(), Map.of(), Optional.empty());
        assertThat(config.scope()).isEmpty();
        assertThat(config.credentials()).isEmpty();
        assertThat(config.basePath("main")).isEqualTo("/service/main");
    }
}
