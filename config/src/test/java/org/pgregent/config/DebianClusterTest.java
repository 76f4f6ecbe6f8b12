package org.pgregent.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class DebianClusterTest {

    @TempDir
    Path directory;

    private Path all;
    private Path main;
    private Path data;

    @BeforeEach
    void createDebianLayout() throws IOException {
        all = directory.resolve("etc/postgresql");
        main = Files.createDirectories(all.resolve("15/main"));
        data = Files.createDirectories(directory.resolve("lib/15/main"));
        Files.writeString(main.resolve("start.conf"), "# Automatic startup configuration\n\nauto\n");
        Files.writeString(
                main.resolve("postgresql.conf"), "#data_directory = 'x'\ndata_directory = '" + data + "'\t# use\n");
    }

    @Test
    void warnsIfDebianAlsoStartsTheDataDirectory() {
        assertThat(DebianCluster.autostartWarning(all, data, Optional.empty()))
                .hasValueSatisfying(line -> assertThat(line).contains(main + "/start.conf", "manual"));
        assertThat(DebianCluster.autostartWarning(all, directory, Optional.of(main)))
                .isPresent();
    }

    @Test
    void otherDirectoriesGetNoWarning() throws IOException {
        assertThat(DebianCluster.autostartWarning(all, directory, Optional.empty()))
                .isEmpty();
        assertThat(DebianCluster.autostartWarning(directory.resolve("nothing"), data, Optional.empty()))
                .isEmpty();
        Files.writeString(main.resolve("start.conf"), "manual\n");
        assertThat(DebianCluster.autostartWarning(all, data, Optional.of(main))).isEmpty();
    }
}
