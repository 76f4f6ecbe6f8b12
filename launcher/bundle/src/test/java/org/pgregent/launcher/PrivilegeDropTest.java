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
import org.pgregent.config.LauncherConfig;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.plugin.StubProvider;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;
import org.pgregent.config.source.ConfigSource;
import org.pgregent.host.AsUser;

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
        Files.setOwner(
                file, file.getFileSystem().getUserPrincipalLookupService().lookupPrincipalByName("nobody"));

        for (Path source : List.of(file, directory)) {
            assertThatThrownBy(() -> PrivilegeDrop.readConfiguration(Optional.of(source), Map.of()))
                    .isInstanceOf(ConfigException.class)
                    .hasMessageContaining("node.yml belongs to the user nobody")
                    .hasMessageContaining("chown it to root");
        }
        assertThat(stateDir).doesNotExist();
    }

    /** The account could point the link to a file of its own after the check, and back before the next one. */
    @Test
    void rootRejectsAPathThatAnotherAccountCanRedirect() throws Exception {
        assumeTrue(AsUser.isRunningAsRoot(), "only root can become another user");
        Files.writeString(directory.resolve("node.yml"), "scope: main");
        Path theirs = Files.createDirectory(directory.resolve("theirs"));
        Path link = Files.createSymbolicLink(theirs.resolve("link.yml"), Path.of("../node.yml"));
        Path ours = Files.createSymbolicLink(directory.resolve("ours.yml"), link);
        assertThat(PrivilegeDrop.readConfiguration(Optional.of(ours), Map.of()).values())
                .containsKey("scope");

        Files.setAttribute(theirs, "unix:uid", 65534);
        for (Path source : List.of(link, ours)) {
            assertThatThrownBy(() -> PrivilegeDrop.readConfiguration(Optional.of(source), Map.of()))
                    .hasMessageContaining("theirs belongs to the user nobody");
        }
        Files.setAttribute(theirs, "unix:uid", 0);
        Files.setAttribute(theirs, "unix:gid", 65534);
        Files.setAttribute(theirs, "unix:mode", 0775);
        assertThatThrownBy(() -> PrivilegeDrop.readConfiguration(Optional.of(link), Map.of()))
                .hasMessageContaining("theirs is writable");
    }

    @Test
    void rootCreatesNoDirectoryBehindALinkOfAnotherAccount() throws Exception {
        assumeTrue(AsUser.isRunningAsRoot(), "only root can become another user");
        Files.setAttribute(directory, "unix:mode", 0755);
        Path etc = Files.createDirectory(directory.resolve("etc"));
        Path theirs = Files.createDirectory(directory.resolve("theirs"));
        Files.setAttribute(theirs, "unix:uid", 65534);
        Path link = Files.createSymbolicLink(theirs.resolve("link"), etc);
        Path file = Files.writeString(directory.resolve("node.yml"), """
                {scope: main, name: n1, restapi: {listen: '10.0.0.1:8008'}, zookeeper: {hosts: ['10.0.0.7:2181']},
                 regent: {state_dir: %s/made, user: nobody},
                 postgresql: {listen: 10.0.0.1, data_dir: %s/data,
                              authentication: {superuser: {username: postgres}, replication: {username: replicator}}}}
                """.formatted(link, theirs));
        Document document = ConfigSource.read(Optional.of(file), Map.of());
        LauncherConfig config =
                LauncherConfig.parse(document, ProviderCatalog.of(List.of(new StubProvider("zookeeper"))));
        PrivilegeDrop drop = new PrivilegeDrop(
                config.regent(), theirs.resolve("data"), config.dcs(), document, Optional.of(file), Map.of());

        assertThatThrownBy(drop::prepare).hasMessageContaining("create it manually");
        assertThat(etc).isEmptyDirectory();
    }
}
