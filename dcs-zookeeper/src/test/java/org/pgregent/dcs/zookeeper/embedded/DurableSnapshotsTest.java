package org.pgregent.dcs.zookeeper.embedded;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatCode;

import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import jdk.jfr.Recording;
import jdk.jfr.consumer.RecordingFile;
import org.apache.zookeeper.server.ZKDatabase;
import org.apache.zookeeper.server.ZooKeeperServer;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Observes the calls of fsync. {@code bin/soak --steps rotate+lose-all:9} cuts the power of real servers. */
class DurableSnapshotsTest {

    @Test
    void theFirstSnapshotIsFlushed(@TempDir Path directory) throws IOException {
        Path events = directory.resolve("events.jfr");
        try (Recording recording = new Recording()) {
            recording.enable("jdk.FileForce").withoutThreshold();
            recording.start();
            ZKDatabase database = new ZKDatabase(new DurableSnapshots(directory.toFile(), directory.toFile()));
            database.loadDataBase();
            database.close();
            recording.dump(events);
        }
        assertThat(RecordingFile.readAllEvents(events))
                .extracting(event -> event.getString("path"))
                .contains(directory + "/version-2/snapshot.0", directory + "/version-2");
    }

    /**
     * A full disk puts a server into that state even after a shutdown, and its supervisor then repeats the shutdown.
     */
    @Test
    void aFailedServerShutsDownAlthoughItsLogIsClosed(@TempDir File directory) throws Exception {
        class FailedServer extends ZooKeeperServer {
            FailedServer(DurableSnapshots files) {
                super(files, 100, "");
                setState(State.ERROR);
            }
        }
        FailedServer server = new FailedServer(new DurableSnapshots(directory, directory));
        server.getZKDatabase().close();

        assertThatCode(() -> server.shutdown(false)).doesNotThrowAnyException();
    }
}
