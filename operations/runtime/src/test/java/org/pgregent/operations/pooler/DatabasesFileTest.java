package org.pgregent.operations.pooler;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Upstream;

class DatabasesFileTest {

    @Test
    void onlyTheHostAndPortOfEachEntryChange() {
        String before = """
                ; maintained by the agent
                app = dbname=shop host=old port=5433 password='a host=b $1'
                [databases]
                "odd name" = host = old pool_size=5
                * =
                [users]
                app = pool_mode=transaction
                """;
        String after = DatabasesFile.pointedTo(before, "db2", "5432");
        assertThat(after).isEqualTo("""
                ; maintained by the agent
                app = host=db2 port=5432 dbname=shop password='a host=b $1'
                [databases]
                "odd name" = host=db2 port=5432 pool_size=5
                * = host=db2 port=5432
                [users]
                app = pool_mode=transaction
                """);
        assertThat(DatabasesFile.pointedTo(after, "db2", "5432")).isEqualTo(after);
    }

    @Test
    void anEmptyFileGetsAnEntryForAllDatabasesAndKeepsItsMode(@TempDir Path directory) throws IOException {
        Path file = Files.createFile(directory.resolve("databases.ini"));
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rw-r-----"));
        DatabasesFile.pointTo(file, new Upstream(new NodeName("n2"), "db2", 5432, "postgres"));
        assertThat(file).hasContent("[databases]\n* = host=db2 port=5432\n");
        assertThat(PosixFilePermissions.toString(Files.getPosixFilePermissions(file)))
                .isEqualTo("rw-r-----");
    }
}
