package org.pgregent.launcher.config;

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
    Path folder;

    private Path all;
    private Path main;
    private Path data;

    @BeforeEach
    void asDebianMakesIt() throws IOException {
        all = folder.resolve("etc/postgresql");
        main = Files.createDirectories(all.resolve("15/main"));
        data = Files.createDirectories(folder.resolve("lib/15/main"));
        Files.writeString(main.resolve("start.conf"), "# Automatic startup configuration\n\nauto\n");
        Files.writeString(
                main.resolve("postgresql.conf"), "#data_directory = 'x'\ndata_directory = '" + data + "'\t# use\n");
    }

    @Test
    void aFolderThatDebianStartsIsNamed() {
        assertThat(DebianCluster.alsoStarts(all, data, Optional.empty()))
                .hasValueSatisfying(line -> assertThat(line).contains(main + "/start.conf", "manual"));
        assertThat(DebianCluster.alsoStarts(all, folder, Optional.of(main))).isPresent();
    }

    @Test
    void otherFoldersGetNoWarning() throws IOException {
        assertThat(DebianCluster.alsoStarts(all, folder, Optional.empty())).isEmpty();
        assertThat(DebianCluster.alsoStarts(folder.resolve("nothing"), data, Optional.empty()))
                .isEmpty();
        Files.writeString(main.resolve("start.conf"), "manual\n");
        assertThat(DebianCluster.alsoStarts(all, data, Optional.of(main))).isEmpty();
    }
}
