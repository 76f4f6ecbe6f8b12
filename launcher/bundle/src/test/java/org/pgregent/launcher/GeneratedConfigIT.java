package org.pgregent.launcher;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import org.assertj.core.api.InstanceOfAssertFactories;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.host.AsUser;
import org.pgregent.pg.config.ConnInfo;

@Tag("ci")
@Tag("config")
class GeneratedConfigIT {

    private static final String START = """
            PATH=$2:$PATH && umask 077 &&
            initdb -U postgres -A trust --no-sync -D "$1/data" &&
            pg_ctl -w -D "$1/data" -l "$1/log" -o "-c port=7 -c listen_addresses= -c unix_socket_directories=$1" start
            """;
    private static final String STOP = "\"$2/pg_ctl\" -m immediate -D \"$1/data\" stop";

    /** Runs the shell script, as postgres if the test runs as root, because PostgreSQL refuses to run as root. */
    private static int shell(String script, Path directory) throws Exception {
        List<String> command = List.of(
                "sh",
                "-c",
                script,
                "sh",
                directory.toString(),
                TestedPostgres.binDir().toString());
        return new ProcessBuilder(
                        AsUser.isRunningAsRoot()
                                ? AsUser.named("postgres").orElseThrow().prefix(command)
                                : command)
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.DISCARD)
                .directory(directory.toFile())
                .start()
                .waitFor();
    }

    @Test
    void queriesAServerThroughItsUnixSocket(@TempDir Path directory) throws Exception {
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxrwxrwx"));
        try {
            assertThat(shell(START, directory)).isZero();
            ConnInfo running = ConnInfo.resolve("host=" + directory + " port=7 user=postgres", Map.of());
            assertThat(GeneratedConfig.from(running, Map.of(), "n1", "10.0.0.1").get("postgresql"))
                    .asInstanceOf(InstanceOfAssertFactories.map(String.class, Object.class))
                    .containsEntry("data_dir", directory + "/data")
                    .containsEntry("listen", "10.0.0.1:7");

            ConnInfo unusedPort = ConnInfo.resolve("host=" + directory + " port=8 user=postgres", Map.of());
            assertThatThrownBy(() -> GeneratedConfig.from(unusedPort, Map.of(), "n1", "10.0.0.1"))
                    .isInstanceOf(ConfigException.class)
                    .hasMessageContaining("cannot connect to " + directory + "/.s.PGSQL.8");
        } finally {
            shell(STOP, directory);
        }
    }
}
