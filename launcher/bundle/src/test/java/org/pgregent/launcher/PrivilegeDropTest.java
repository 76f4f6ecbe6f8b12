package org.pgregent.launcher;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.launcher.config.LauncherConfig;
import org.pgregent.launcher.config.schema.ConfigException;
import org.pgregent.launcher.config.schema.Document;
import org.pgregent.launcher.config.source.ConfigSource;
import org.pgregent.launcher.plugin.ProviderCatalog;
import org.pgregent.launcher.plugin.StubProvider;
import org.pgregent.launcher.security.AsUser;

class PrivilegeDropTest {

    @TempDir
    private Path directory;

    /**
     * When started as root, the agent must reject a configuration file that another account can modify. Otherwise that
     * account could set {@code regent.state_dir: /etc/cron.d/mine}, for example, and root would create that directory
     * and chown it to the account.
     */
    @Test
    void rootRejectsAConfigurationWritableByAnotherAccount() throws Exception {
        assumeTrue(AsUser.isRunningAsRoot(), "only root can become another user");
        Path stateDir = directory.resolve("made");
        Path file =
                Files.writeString(directory.resolve("node.yml"), """
                scope: main
                name: node1
                restapi: {listen: '10.0.0.1:8008'}
                zookeeper: {hosts: ['10.0.0.7:2181']}
                regent: {state_dir: %s, user: nobody}
                postgresql:
                  listen: 10.0.0.1
                  data_dir: %s
                  authentication: {superuser: {username: postgres}, replication: {username: replicator}}
                """.formatted(stateDir, directory.resolve("data")));
        Document document = ConfigSource.read(Optional.of(file), Map.of());
        LauncherConfig config =
                LauncherConfig.parse(document, ProviderCatalog.of(List.of(new StubProvider("zookeeper"))));
        Files.setOwner(
                file, file.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByName("nobody"));

        for (Path source : List.of(file, directory)) {
            PrivilegeDrop privilegeDrop = new PrivilegeDrop(
                    config.regent(),
                    config.postgres().directories().dataDir(),
                    config.dcs(),
                    document,
                    Optional.of(source),
                    Map.of());
            assertThatThrownBy(privilegeDrop::prepare)
                    .isInstanceOf(ConfigException.class)
                    .hasMessageContaining("node.yml belongs to the user nobody")
                    .hasMessageContaining("chown it to root");
        }
        assertThat(stateDir).doesNotExist();
    }
}
