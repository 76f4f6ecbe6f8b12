package org.pgregent.pg;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.pg.config.ConfigBackups;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.copy.Users;
import org.pgregent.pg.process.Programs;

/** Tests a {@code config_dir} that differs from the data directory. */
class ConfigDirectoryTest {

    @TempDir
    Path tempDir;

    private Path configDir;
    private PgConfig config;

    @BeforeEach
    void createDataDirectory() throws Exception {
        configDir = tempDir.resolve("etc/a");
        config =
                PgFixture.withConfigDir(PgFixture.config(tempDir, "a", 5432, PgFixture.USERS), configDir, "postgresql");
        Files.createDirectories(config.dataDir());
    }

    @Test
    void aCloneCreatesAMissingConfigDirectory() throws Exception {
        Files.writeString(config.dataDir().resolve("pg_hba.conf.backup"), "rules");
        new ConfigBackups(config.directories()).restoreMissing();
        assertThat(configDir.resolve("pg_hba.conf")).hasContent("rules");
    }

    @Test
    void roleCreationUsesTheConfigFileIfItExists() throws Exception {
        Programs programs = new Programs(Optional.of(Path.of("/bin")), Map.of("postgres", "true"));
        Path conf = configDir.resolve("postgresql.conf");
        Users users = new Users(config, programs, null, null, conf);
        assertThat(users.command()).noneMatch(argument -> argument.startsWith("--config-file"));
        Files.createDirectories(configDir);
        Files.writeString(conf, "");
        assertThat(users.command()).contains("--config-file=" + conf);
    }
}
