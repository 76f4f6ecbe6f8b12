package org.pgregent.pg.copy;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.SystemId;
import org.pgregent.host.DiskSpace;
import org.pgregent.pg.PgFixture;

class WalSpoolTest {

    @Test
    void unarchivedWalIsDeletedOnlyWhenTheDatabaseNeedsItsSpace(@TempDir Path directory) throws IOException {
        WalSpool spool = new WalSpool(PgFixture.config(directory, "n1", 5432, PgFixture.USERS));
        SystemId system = new SystemId("7000000000000000001");
        Path copies = Files.createDirectories(directory.resolve("state/unarchived-wal/" + system.value()));
        Path segment = Files.createFile(copies.resolve("000000010000000000000004"));

        spool.protectDisk(new DiskSpace(0, 900, 100));
        assertThat(spool.files(system)).containsExactly(segment);

        spool.protectDisk(new DiskSpace(0, 901, 99));
        assertThat(segment).doesNotExist();
    }
}
