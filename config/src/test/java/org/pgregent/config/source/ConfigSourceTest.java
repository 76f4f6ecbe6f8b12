package org.pgregent.config.source;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;

class ConfigSourceTest {

    @TempDir
    private Path directory;

    @Test
    void nullInALaterFileOfADirectoryRemovesTheKey() throws ConfigException, IOException {
        Files.writeString(directory.resolve("1.yml"), "scope: a\nlog: {level: INFO, dir: /x}\ntags: {a: 1}\n");
        Files.writeString(directory.resolve("2.yaml"), "scope: b\nlog: {level: null}\ntags: null\n");
        Files.writeString(directory.resolve("3.txt"), "scope: c\n");

        Document document = ConfigSource.read(Optional.of(directory), Map.of());

        assertThat(document.values()).isEqualTo(Map.of("scope", "b", "log", Map.of("dir", "/x")));
        assertThat(document.origin("scope")).contains("2.yaml");
        assertThat(document.origin("log.dir")).contains("1.yml");
        assertThat(document.origin("log.level")).isEmpty();
    }

    @Test
    void theEnvironmentOverridesTheFileAndIsRecordedAsOrigin() throws ConfigException, IOException {
        Path file = Files.writeString(directory.resolve("n.yml"), "scope: a\nname: n\n");
        Document document = ConfigSource.read(
                Optional.of(file), Map.of("PATRONI_SCOPE", "b", "PATRONI_CONFIGURATION", "{scope: c}"));

        assertThat(document.values()).isEqualTo(Map.of("scope", "b", "name", "n"));
        assertThat(document.origin("scope")).contains("PATRONI_SCOPE");
        assertThat(document.origin("name")).contains("n.yml");
    }

    @Test
    void withoutAFilePatroniConfigurationDisablesOtherVariables() throws ConfigException {
        Document document = ConfigSource.read(
                Optional.of(directory.resolve("missing.yml")),
                Map.of("PATRONI_CONFIGURATION", "{scope: c}", "PATRONI_NAME", "n"));
        assertThat(document.values()).isEqualTo(Map.of("scope", "c"));
    }

    @Test
    void individualVariablesSufficeWithoutAFile() throws ConfigException {
        Document document = ConfigSource.read(Optional.empty(), Map.of("PATRONI_SCOPE", "c", "PATRONI_NAME", "n"));
        assertThat(document.values()).isEqualTo(Map.of("scope", "c", "name", "n"));
    }

    @Test
    void aMissingConfigurationIsAnError() throws IOException {
        Path missing = directory.resolve("missing.yml");
        assertThatThrownBy(() -> ConfigSource.read(Optional.of(missing), Map.of()))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining(missing + " does not exist");
        assertThatThrownBy(() -> ConfigSource.read(Optional.of(directory), Map.of()))
                .hasMessageContaining("contains no configuration");
        assertThatThrownBy(() -> ConfigSource.read(Optional.empty(), Map.of("PATH", "/bin")))
                .hasMessageContaining("no configuration file was given");
    }

    @Test
    void reloadFailsIfTheFileWasDeleted() throws Exception {
        Map<String, String> environment = Map.of("PATRONI_SCOPE", "c", "PATRONI_NAME", "n");
        Path file = Files.writeString(directory.resolve("n.yml"), "scope: a\n");
        assertThat(ConfigSource.readExisting(file, environment).values()).containsEntry("scope", "c");
        Files.delete(file);
        assertThatThrownBy(() -> ConfigSource.readExisting(file, environment))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining(file + " does not exist or its directory is not accessible")
                .hasMessageContaining("restore it");
    }

    @Test
    void anUnreadableFileInADirectoryIsAnError() throws Exception {
        Files.writeString(directory.resolve("1.yml"), "scope: a\n");
        Files.createDirectory(directory.resolve("2.yml"));
        assertThat(ConfigSource.read(Optional.of(directory), Map.of()).values()).isEqualTo(Map.of("scope", "a"));
        Path dangling = Files.createSymbolicLink(directory.resolve("3.yml"), directory.resolve("gone"));
        assertThatThrownBy(() -> ConfigSource.read(Optional.of(directory), Map.of()))
                .isInstanceOf(ConfigException.class)
                .hasMessageContaining(dangling + " cannot be read")
                .hasMessageContaining("correct the path or its permissions");
    }

    @Test
    void rejectsAFileThatIsNotAMapping() throws IOException {
        Path file = Files.writeString(directory.resolve("n.yml"), "- a\n");
        assertThatThrownBy(() -> ConfigSource.read(Optional.of(file), Map.of()))
                .isInstanceOfSatisfying(
                        ConfigException.class, e -> assertThat(e.problems()).hasSize(1))
                .hasMessageContaining("n.yml is not a mapping");
        assertThatThrownBy(() -> ConfigSource.read(Optional.empty(), Map.of("PATRONI_CONFIGURATION", "[")))
                .hasMessageContaining("variable PATRONI_CONFIGURATION is not valid YAML");
    }
}
