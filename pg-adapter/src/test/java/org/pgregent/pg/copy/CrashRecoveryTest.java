package org.pgregent.pg.copy;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.pg.PgFixture;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.process.Programs;

class CrashRecoveryTest {

    @Test
    void keepsAllWalThatARewindMayNeed(@TempDir Path tempDir) throws Exception {
        Programs programs = new Programs(Optional.of(Path.of("/bin")), Map.of("postgres", "true"));
        PgConfig config = PgFixture.config(tempDir, "a", 5432, PgFixture.USERS);
        Files.createDirectories(config.dataDir());
        CrashRecovery recovery = new CrashRecovery(
                programs, config.dataDir(), config.dataDir(), new PgConfigFiles(config, null, null, null), null);
        Files.writeString(config.dataDir().resolve("PG_VERSION"), "15\n");
        assertThat(recovery.command(Map.of())).contains("--wal_keep_size=2147483647");
        Files.writeString(config.dataDir().resolve("PG_VERSION"), "12\n");
        assertThat(recovery.command(Map.of())).contains("--wal_keep_segments=2147483647");
    }
}
