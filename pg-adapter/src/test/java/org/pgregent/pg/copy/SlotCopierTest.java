package org.pgregent.pg.copy;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Checks which staged slots are installed. PostgreSQL would refuse to start with some, and could not decode others. */
class SlotCopierTest {

    private static final String COPIED = "000000010000000000000004";
    private static final String LOCAL = "000000010000000000000005";
    private static final Map<String, String> LOGICAL = Map.of("wal_level", "logical", "max_replication_slots", "2");

    @TempDir
    Path data;

    private Path slot;

    @BeforeEach
    void stageASlot() throws IOException {
        slot = data.resolve("pg_replslot/events");
        Path staged = Files.createDirectories(data.resolve("pg_replslot/events.tmp"));
        Files.createDirectories(data.resolve("pg_wal/archive_status"));
        Files.createFile(data.resolve("pg_wal").resolve(LOCAL));
        Files.createFile(staged.resolve(COPIED));
        Files.createFile(staged.resolve("state"));
        Files.writeString(staged.resolve("needs"), LOCAL);
    }

    @Test
    void installsTheSlotAndItsWal() {
        SlotCopier.install(data, LOGICAL);
        assertThat(slot.toFile().list()).containsExactly("state");
        assertThat(data.resolve("pg_wal").resolve(COPIED)).exists();
    }

    @Test
    void skipsASlotIfTheStandbyHasRemovedWalThatItNeeds() throws IOException {
        Files.delete(data.resolve("pg_wal").resolve(LOCAL));
        SlotCopier.install(data, LOGICAL);
        assertThat(slot).doesNotExist();
    }

    @Test
    void removesOnlyTheSlotWhoseRemovalIsStaged() throws IOException {
        Path slots = slot.getParent();
        Files.createDirectory(slots.resolve("kept"));
        Files.createDirectory(slots.resolve("synced"));
        Files.createFile(Files.createDirectory(slots.resolve("synced.tmp")).resolve("remove"));

        SlotCopier.install(data, LOGICAL);

        assertThat(slots.toFile().list())
                .filteredOn(name -> !name.endsWith(".tmp"))
                .containsExactly("kept");
    }

    @Test
    void skipsASlotUnlessWalLevelIsLogical() {
        SlotCopier.install(data, Map.of("wal_level", "replica", "max_replication_slots", "2"));
        assertThat(slot).doesNotExist();
    }

    @Test
    void skipsASlotBeyondMaxReplicationSlots() throws IOException {
        Files.createDirectory(data.resolve("pg_replslot/n2"));
        Files.createDirectory(data.resolve("pg_replslot/n3"));
        SlotCopier.install(data, LOGICAL);
        assertThat(slot).doesNotExist();
    }
}
