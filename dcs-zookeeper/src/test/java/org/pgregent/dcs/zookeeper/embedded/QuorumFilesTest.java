package org.pgregent.dcs.zookeeper.embedded;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Properties;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class QuorumFilesTest {

    @Test
    void keepsTheDataOfAServerThatWasInAQuorum(@TempDir Path home) throws IOException {
        Path versions = Files.createDirectories(home.resolve("data/version-2"));
        Files.writeString(versions.resolve("currentEpoch"), "5");
        Path snapshot = Files.writeString(versions.resolve("snapshot.500000001"), "snapshot");
        Files.writeString(
                Files.createDirectories(home.resolve("logs/version-2")).resolve("log.500000002"), "torn");
        QuorumFiles files = new QuorumFiles(home, home.resolve("data"));

        files.discardIncompleteSync();
        assertThat(snapshot).exists();

        String aside = files.setDataAside(home.resolve("logs"));
        assertThat(files.hasData()).isFalse();
        assertThat(home.resolve("data/" + aside + "/snapshot.500000001")).hasContent("snapshot");
        assertThat(home.resolve("logs/" + aside + "/log.500000002")).hasContent("torn");
    }

    @Test
    void deletesTheOldestMembershipsByNumber(@TempDir Path home) throws IOException {
        QuorumFiles files = new QuorumFiles(home, home.resolve("data"));
        for (String version : List.of("e", "f", "10", "11", "12")) {
            files.write(new Properties(), QuorumView.parse("server.1=n1:2888:3888\nversion=" + version));
        }

        assertThat(home.toFile().list())
                .filteredOn(name -> name.contains("dynamic"))
                .extracting(name -> name.replace("quorum.properties.dynamic.", ""))
                .containsExactlyInAnyOrder("f", "10", "11", "12");
        assertThat(files.stored().orElseThrow().version()).isEqualTo(0x12);
    }

    @Test
    void movesAsideASnapshotThatDoesNotMatchTheEpoch(@TempDir Path home) throws IOException {
        Path versions = Files.createDirectories(home.resolve("data/version-2"));
        Files.writeString(versions.resolve("currentEpoch"), "0");
        Path snapshot = Files.writeString(versions.resolve("snapshot.500000001"), "the only copy");

        new QuorumFiles(home, home.resolve("data")).discardIncompleteSync();

        assertThat(snapshot).doesNotExist();
        assertThat(versions.resolve("currentEpoch")).exists();
        assertThat(home.resolve("unused-snapshot.500000001")).hasContent("the only copy");
    }
}
