package org.pgregent.dcs.zookeeper.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EmbeddedPeerTest {

    @TempDir
    private Path directory;

    private EmbeddedSettings settings() throws Exception {
        Map<String, Object> embedded = Map.of(
                "id", 1,
                "data_dir", directory.resolve("data").toString(),
                "log_dir", directory.resolve("log").toString(),
                "servers", Map.of(1, "127.0.0.1:1:2:3"));
        return EmbeddedSettings.parse("zookeeper", Map.of("embedded", embedded)).orElseThrow();
    }

    @Test
    void myidIsWrittenOnlyIfItIsMissingOrEmpty() throws Exception {
        Path myid = Files.createFile(
                Files.createDirectories(directory.resolve("data")).resolve("myid"));
        EmbeddedPeer.prepareDirectories(settings());
        assertThat(myid).hasContent("1");

        FileTime old = FileTime.fromMillis(0);
        Files.setLastModifiedTime(myid, old);
        EmbeddedPeer.prepareDirectories(settings());
        assertThat(Files.getLastModifiedTime(myid)).isEqualTo(old);
    }

    @Test
    void aLostLogDirIsNotReplacedByAnEmptyOne() throws Exception {
        EmbeddedPeer.prepareDirectories(settings());
        Path epoch =
                Files.createDirectories(directory.resolve("data/version-2")).resolve("currentEpoch");
        // Epoch 0 means that the server has never joined a quorum, so a missing transaction log is not an error.
        Files.writeString(epoch, "0");
        EmbeddedPeer.prepareDirectories(settings());

        Files.writeString(epoch, "3");
        assertThatThrownBy(() -> EmbeddedPeer.prepareDirectories(settings()))
                .isInstanceOf(IOException.class)
                .hasMessageContaining("empty data_dir too");

        Files.createDirectories(directory.resolve("log/version-2"));
        EmbeddedPeer.prepareDirectories(settings());
    }
}
