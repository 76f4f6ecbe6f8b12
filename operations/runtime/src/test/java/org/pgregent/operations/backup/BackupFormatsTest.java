package org.pgregent.operations.backup;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** The golden files are what released agents have stored. A new version of a format gets a new file. */
class BackupFormatsTest {
    private static final Path GOLDEN = Path.of("src/test/resources/golden");

    @TempDir
    Path directory;

    private String afterAGap(String stored) throws IOException {
        Path file = Files.writeString(directory.resolve("records"), stored);
        BackupRecords records = new BackupRecords(file);
        records.raise(BackupRecords.GAP, Instant.ofEpochSecond(1790000600));
        records.save();
        return Files.readString(file);
    }

    @Test
    void recordsOfTheFirstFormatAreConverted() throws IOException {
        assertThat(GOLDEN.resolve("backup-records-2.json"))
                .hasContent(afterAGap(Files.readString(GOLDEN.resolve("backup-records-1.txt"))));
    }

    @Test
    void unknownFieldsAndFormatsAreKept() throws IOException {
        assertThat(afterAGap("{\"format\":2,\"added\":[1],\"values\":{\"later_at\":7}}"))
                .contains("\"added\":[1]", "\"later_at\":7", "gap_at");
        assertThat(afterAGap("{\"format\":3}")).isEqualTo("{\"format\":3}");
        assertThatThrownBy(() -> BackupRecords.gapIn("{\"format\":3}")).hasMessageContaining("format is 3");
    }

    @Test
    void theContentOfACopyIsWrittenAsItWasRead() throws IOException {
        Path golden = GOLDEN.resolve("restored-copy-1.json");
        assertThat(golden)
                .hasContent(RestoredCopy.FORMAT.text(
                        RestoredCopy.FORMAT.read(golden).orElseThrow()));
    }

    @Test
    void theRecordOfARebuiltDatabaseIsWrittenAsItWasRead() throws IOException {
        Path golden = GOLDEN.resolve("recovered-1.json");
        assertThat(golden)
                .hasContent(RebuiltDatabase.RECOVERED.text(
                        RebuiltDatabase.RECOVERED.read(golden).orElseThrow()));
    }
}
