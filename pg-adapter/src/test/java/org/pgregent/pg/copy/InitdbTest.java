package org.pgregent.pg.copy;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.pg.PgFixture;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfig.Authentication;
import org.pgregent.pg.config.PgConfig.Credentials;
import org.pgregent.pg.config.PgPass;

class InitdbTest {

    @TempDir
    Path tempDir;

    @Test
    void usesPeerAuthOnlyIfTheSuperuserMatchesTheOsUser() throws Exception {
        assertThat(command(System.getProperty("user.name"))).contains("--auth-local=peer");
        assertThat(command("somebody else")).contains("--auth-local=scram-sha-256");
    }

    private List<String> command(String superuser) throws Exception {
        Credentials user = new Credentials(superuser, Optional.of("secret"), Map.of());
        PgConfig config = PgFixture.config(tempDir, "a", 5432, new Authentication(user, user, user));
        PgPass passwords = new PgPass(config.directories(), config.authentication());
        return new Initdb(config, null, passwords).command(Path.of("initdb"), tempDir.resolve("pw"));
    }
}
