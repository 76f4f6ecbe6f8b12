package org.pgregent.operations.dispatch;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.pgregent.admin.model.Completed;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.core.model.NodeName;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.PgFixture;

@Timeout(120)
class OperationRegistryTest {
    private static final Path GOLDEN = Path.of("src/test/resources/golden/operations-1.json");

    @TempDir
    Path directory;

    private static OperationStatus run(OperationRegistry registry, OperationBody body) throws Exception {
        String id = registry.start(OperationKind.DRILL, Origin.AGENT, body).id();
        PgFixture.await("the end", () -> !registry.find(id).orElseThrow().isRunning());
        return registry.find(id).orElseThrow();
    }

    @Test
    void theGoldenFileIsWrittenAsItWasRead() throws IOException {
        assertThat(GOLDEN)
                .hasContent(OperationRegistry.FORMAT.text(
                        OperationRegistry.FORMAT.read(GOLDEN).orElseThrow()));
    }

    @Test
    void frequentWorkDisplacesNeitherRareWorkNorItsUnknownFields() throws Exception {
        Path file = Files.writeString(
                StateEntry.OPERATIONS.in(directory),
                Files.readString(GOLDEN).replace("\"phase\"", "\"later\":7,\"phase\""));
        try (OperationRegistry registry =
                new OperationRegistry(new NodeName("n1"), directory, TestAgents.unsavedEvents())) {
            for (int i = 0; i < 2 * OperationRegistry.KEPT_OF_EACH_KIND; i++) {
                run(registry, progress -> new Completed(""));
            }
            assertThat(registry.list()).hasSize(OperationRegistry.KEPT_OF_EACH_KIND + 1);
            assertThat(registry.find("joined")).isPresent();
        }
        assertThat(file).content().contains("\"later\":7", "drill");
    }

    @Test
    void aRefusalAfterThePointOfNoReturnIsAFailure() throws Exception {
        try (OperationRegistry registry = new OperationRegistry(
                new NodeName("n1"), directory.resolve("unwritable"), TestAgents.unsavedEvents())) {
            OperationBody refusing = progress -> {
                throw new RefusedException("no");
            };
            OperationBody refusingLate = progress -> {
                progress.pointOfNoReturn();
                return refusing.run(progress);
            };
            assertThat(run(registry, refusing).phase()).isEqualTo(OperationStatus.Phase.REFUSED);
            assertThat(run(registry, refusingLate).phase()).isEqualTo(OperationStatus.Phase.FAILED);
        }
    }

    @ParameterizedTest
    @CsvSource({
        "BACKUP,BACKUP,true",
        "BACKUP,DRILL,false",
        "DRILL,RESTORE_COPY,true",
        "ROLLING_RESTART,UPGRADE,true",
        "ROLLING_RESTART,FAILOVER,false",
        "FAILOVER,FAILOVER,false",
        "ENABLE_BACKUPS,DISABLE_BACKUPS,false"
    })
    void someOperationsExcludeEachOther(OperationKind one, OperationKind other, boolean excluded) {
        assertThat(List.of(Exclusions.exclude(one, other), Exclusions.exclude(other, one)))
                .containsOnly(excluded);
    }
}
