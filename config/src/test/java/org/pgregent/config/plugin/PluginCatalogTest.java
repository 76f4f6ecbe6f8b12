package org.pgregent.config.plugin;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.config.schema.ConfigException;

/** Tests the {@code regent.plugins} setting. No DCS plug-in is on the class path of these tests. */
class PluginCatalogTest {

    @TempDir
    Path directory;

    private Map<String, Object> document;

    @BeforeEach
    void configurePluginDirectory() throws Exception {
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        document = Map.of("scope", "main", "regent", Map.of("plugins", directory.toString()));
    }

    @Test
    void findsAnInstalledPluginByItsSection() throws Exception {
        PluginDirectoryTest.provider("\"guest\"", "1").writeTo(directory.resolve("guest.jar"));

        ProviderCatalog catalog = ProviderCatalog.of(document);
        assertThat(catalog.names()).containsExactly("guest");
        assertThat(catalog.forSection("guest")).isPresent();
    }

    @Test
    void rejectsDuplicateNamesAndListsBothJars() throws Exception {
        PluginDirectoryTest.provider("\"guest\"", "1").writeTo(directory.resolve("a.jar"));
        PluginDirectoryTest.provider("\"guest\"", "1").writeTo(directory.resolve("b.jar"));

        assertThatThrownBy(() -> ProviderCatalog.of(document))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining("two DCS providers have the name guest: remove one of them")
                .hasMessageContaining("guest (guest.Provider from " + directory.resolve("a.jar") + ")")
                .hasMessageContaining("guest (guest.Provider from " + directory.resolve("b.jar") + ")");
    }

    @Test
    void failsWithoutAnyPluginAndNamesTheDirectory() {
        assertThatThrownBy(() -> ProviderCatalog.of(document))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining("no DCS provider was found on the class path or in " + directory);
    }

    @Test
    void rejectsAMissingDirectory() {
        assertThatThrownBy(() -> ProviderCatalog.of(Map.of("regent", Map.of("plugins", directory + "/gone"))))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining("regent.plugins '" + directory + "/gone' is not a directory")
                .hasMessageContaining("remove the key");
        assertThatThrownBy(() -> ProviderCatalog.of(Map.of("regent", Map.of("plugins", "here"))))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining("regent.plugins 'here' is not a directory");
    }
}
