package org.pgregent.launcher;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.config.ServerList;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.cluster.RecoveryJson;
import org.pgregent.core.model.Evidence;
import org.pgregent.core.model.NodeName;
import org.pgregent.host.StateEntry;
import org.pgregent.host.StateFormat;
import org.pgregent.host.tls.TlsFiles;
import org.pgregent.operations.provisioning.PendingRotation;
import org.pgregent.pg.process.GenerationFile;
import org.pgregent.pg.state.ClusterIdentityFile;
import org.pgregent.pg.state.EvidenceFile;
import org.pgregent.rest.LeaderChangeCauses;
import org.pgregent.rest.client.HttpFailsafe;
import org.pgregent.rest.client.HttpPeers;

/** Freezes the formats that {@link StateFormat} covers. The golden files must never be edited; see ADR 28. */
class NodeFormatsTest {
    private static final Path GOLDEN = Path.of("src/test/resources/golden/node-1");

    @TempDir
    Path directory;

    private static String golden(String name) throws IOException {
        return Files.readString(GOLDEN.resolve(name)).strip();
    }

    private void assertWritten(String name) throws IOException {
        assertThat(Files.readString(directory.resolve(name)).strip()).isEqualTo(golden(name));
    }

    @Test
    void onlyTheFirstVersionIsKnown() throws IOException {
        assertThat(StateFormat.obstacle(GOLDEN)).isEmpty();
        Files.writeString(directory.resolve("format"), "1\n");
        assertThat(StateFormat.obstacle(directory)).isEmpty();
        Files.writeString(directory.resolve("format"), "2\n");
        assertThat(StateFormat.obstacle(directory)).isPresent();
    }

    @Test
    void evidence() throws IOException {
        try (EvidenceFile file = new EvidenceFile(GOLDEN)) {
            Evidence evidence = Evidence.of(file.read().flatMap(Json::object).orElseThrow());
            Map<String, Object> fields = new TreeMap<>(evidence.fields());
            fields.put("path", "/service/main");
            assertThat(Json.spaced(fields)).isEqualTo(golden("evidence"));
        }
    }

    @Test
    void clusterIdentity() throws Exception {
        Path machine = Files.writeString(directory.resolve("machine-id"), "0123456789abcdef".repeat(2));
        ClusterIdentityFile stored = new ClusterIdentityFile(GOLDEN, machine);
        assertThat(stored.systemId()).contains("7400000000000000001");
        new ClusterIdentityFile(directory, machine).write(stored.get().orElseThrow());
        assertWritten("cluster");
    }

    @Test
    void generation() throws IOException {
        GenerationFile.write(directory, GenerationFile.read(GOLDEN).orElseThrow());
        assertWritten("pgregent.generation");
    }

    @Test
    void recoveries() throws IOException {
        String history = golden(RecoveryJson.HISTORY_FILE);
        assertThat(RecoveryJson.text(RecoveryJson.parseHistory(history).orElseThrow()))
                .isEqualTo(history);
        String removal = golden(RecoveryJson.REMOVAL_FILE);
        assertThat(Json.spaced(
                        RecoveryJson.fields(RecoveryJson.parseNotice(removal).orElseThrow())))
                .isEqualTo(removal);
    }

    @Test
    void servers() throws IOException {
        String text = golden(ServerList.FILE);
        assertThat(ServerList.parse(text).text().strip()).isEqualTo(text);
    }

    @Test
    void leaderChanges() {
        assertThat(new LeaderChangeCauses(StateEntry.LEADER_CHANGES.in(GOLDEN), new NodeName("n1")).byTimeline())
                .isEqualTo(Map.of(2L, Map.of("cause", "switchover from n2", "leader", false)));
    }

    @Test
    void acceptedFailsafeRequests() throws IOException {
        String name = "failsafe-accepted";
        HttpPeers peers = new HttpPeers(
                new TlsFiles(Optional.empty(), Optional.empty(), Optional.empty(), Optional.empty(), false));
        Map<NodeName, Duration> accepted =
                new HttpFailsafe(peers, "main", Optional.empty(), GOLDEN.resolve(name)).loadAccepted();
        assertThat(accepted).containsEntry(new NodeName("n1"), Duration.ofSeconds(30));
        new HttpFailsafe(peers, "main", Optional.empty(), directory.resolve(name)).saveAccepted(accepted);
        assertWritten(name);
    }

    @Test
    void interruptedRotation() throws IOException {
        PendingRotation pending = new PendingRotation(GOLDEN);
        assertThat(pending.recipients()).containsExactly("n1", "n2");
        assertThat(pending.hasPaused()).isTrue();
        assertThat(pending.hasStoppedAgents()).isTrue();
    }
}
