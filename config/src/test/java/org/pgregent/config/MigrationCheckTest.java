package org.pgregent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.plugin.StubProvider;
import org.pgregent.config.schema.ConfigException;

class MigrationCheckTest {

    private static MigrationCheck check(Map<String, Object> more) throws ConfigException {
        return new MigrationCheck(
                MinimalConfig.document().with(more, "file"),
                ProviderCatalog.of(List.of(new StubProvider("zookeeper"), new StubProvider("etcd"))));
    }

    @Test
    void warningsDoNotBlockMigration() throws ConfigException {
        MigrationCheck check = check(Map.of("skope", "x"));
        check.found(Map.of("pause", "perhaps", "slots", Map.of("barman", Map.of("type", "physical"))));
        assertThat(check.obstacles()).isEmpty();
        assertThat(check.hints()).map(MigrationCheckTest::key).containsExactly("skope", "pause");
    }

    @Test
    void listsEachBlockingKey() throws ConfigException {
        MigrationCheck check = check(
                Map.of("citus", Map.of("group", 0), "watchdog", Map.of("mode", "required", "device", "/dev/else")));
        check.found(Map.of(
                "standby_cluster",
                Map.of("host", "far"),
                "slots",
                Map.of("events", Map.of("database", "d", "plugin", "pgoutput"))));
        assertThat(check.obstacles()).map(MigrationCheckTest::key).containsExactly("citus.group", "watchdog.device");
        assertThat(check.hints()).isEmpty();
    }

    @Test
    void synchronousCrossSiteBlocksUnlessItIsAny() throws ConfigException {
        MigrationCheck check = check(Map.of());
        check.found(Map.of("synchronous_cross_site", "any"));
        assertThat(check.obstacles()).isEmpty();
        check.found(Map.of("synchronous_cross_site", "remote_only"));
        assertThat(check.obstacles()).singleElement().asString().contains("synchronous_cross_site is 'remote_only'");
        assertThat(check.hints()).isEmpty();
    }

    @Test
    void theOwnerOfTheDataDirectoryMustBeAbleToCreateTheStateDirectory(@TempDir Path data) throws Exception {
        if (Files.getOwner(data).getName().equals("root")) {
            Files.setAttribute(data, "unix:uid", 65534);
        }
        Map<String, Object> postgresql = Map.of("data_dir", data.toString());

        assertThat(check(Map.of("postgresql", postgresql, "regent", Map.of("state_dir", "/usr/state")))
                        .obstacles())
                .singleElement()
                .asString()
                .endsWith("install -d -m 700 -o " + Files.getOwner(data).getName() + " /usr/state");
        assertThat(check(Map.of("postgresql", postgresql, "regent", Map.of("state_dir", "/tmp/state")))
                        .obstacles())
                .isEmpty();
    }

    @ParameterizedTest
    @ValueSource(strings = {"kubernetes", "raft", "exhibitor"})
    void anUnsupportedDcsIsNotRead(String section) throws ConfigException {
        MigrationCheck check = check(Map.of(section, Map.of("any", "thing")));
        assertThat(check.hasDcs()).isFalse();
        assertThat(check.obstacles()).map(MigrationCheckTest::key).containsExactly(section);
    }

    @Test
    void aClusterInTheKeysOfEtcdV2MustMoveToV3First() throws ConfigException {
        MigrationCheck check = check(Map.of("etcd", Map.of("host", "e:2379")));
        check.notFound("/service/main");
        assertThat(check.obstacles()).singleElement().asString().contains("v2", "etcd3");
    }

    private static String key(String line) {
        return line.substring(0, line.indexOf(' '));
    }
}
