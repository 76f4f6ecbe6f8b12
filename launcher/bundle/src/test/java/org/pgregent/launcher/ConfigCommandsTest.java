package org.pgregent.launcher;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.PrintStream;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.config.LauncherConfig;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.plugin.StubProvider;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;
import org.pgregent.config.source.ConfigSource;
import org.pgregent.config.source.EffectiveConfig;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsProvider;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.testkit.MemoryDcs;
import org.pgregent.dcs.testkit.MemoryDcsServer;

class ConfigCommandsTest {

    private static final String GOOD = """
            scope: main
            name: n1
            restapi: {listen: '127.0.0.1:%1$d'}
            mine: {hosts: good}
            postgresql:
              listen: 127.0.0.1:%2$d
              data_dir: %3$s/data
              bin_dir: %3$s/bin
              authentication:
                superuser: {username: postgres, password: s3cret-1}
                replication: {username: replicator, password: s3cret-2}
            """;

    @TempDir
    private Path directory;

    private final ByteArrayOutputStream out = new ByteArrayOutputStream();
    private final ByteArrayOutputStream err = new ByteArrayOutputStream();

    /** A DCS provider that validates its own configuration section. */
    private static final class ValidatingProvider implements DcsProvider {
        @Override
        public String name() {
            return "mine";
        }

        @Override
        public java.time.Duration shortestTtl() {
            return java.time.Duration.ofSeconds(1);
        }

        @Override
        public Dcs connect(DcsConfig config) throws DcsException {
            if (!config.settings().get("hosts").equals("good")) {
                throw new DcsRefusedException("mine.hosts is bad; write good");
            }
            return new MemoryDcs(new MemoryDcsServer(System::nanoTime));
        }
    }

    private ConfigCommands commands(Path file, Map<String, String> environment) throws ConfigException {
        return new ConfigCommands(
                Optional.of(file),
                environment,
                document -> ProviderCatalog.of(List.of(new StubProvider("etcd3"), new ValidatingProvider())),
                new PrintStream(out, true, StandardCharsets.UTF_8),
                new PrintStream(err, true, StandardCharsets.UTF_8));
    }

    private Path writeValidConfig(int restPort, int postgresPort) throws IOException {
        Path bin = Files.createDirectories(directory.resolve("bin"));
        for (String program :
                List.of("initdb", "postgres", "pg_ctl", "pg_controldata", "pg_basebackup", "pg_rewind", "pg_waldump")) {
            Files.writeString(bin.resolve(program), "#!/bin/sh\necho \"$0 (PostgreSQL) 15.4 (Debian)\"\n");
            Files.setPosixFilePermissions(bin.resolve(program), PosixFilePermissions.fromString("rwx------"));
        }
        return Files.writeString(directory.resolve("n.yml"), GOOD.formatted(restPort, postgresPort, directory));
    }

    private static int freePort() throws IOException {
        try (ServerSocket socket = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            return socket.getLocalPort();
        }
    }

    private String stderr() {
        return err.toString(StandardCharsets.UTF_8);
    }

    private String stdout() {
        return out.toString(StandardCharsets.UTF_8);
    }

    @Test
    void synchronousCrossSiteMustBeAny() throws Exception {
        Path file = writeValidConfig(freePort(), freePort());
        String valid = Files.readString(file);
        Files.writeString(file, valid + "bootstrap: {dcs: {synchronous_cross_site: any}}\n");
        assertThat(commands(file, Map.of()).validate(true, false)).as(stderr()).isZero();
        Files.writeString(file, valid + "bootstrap: {dcs: {synchronous_cross_site: remote_only}}\n");
        assertThat(commands(file, Map.of()).validate(true, false)).isEqualTo(1);
        assertThat(stderr()).containsOnlyOnce("bootstrap.dcs.synchronous_cross_site");
    }

    @Test
    void aGoodFileIsValidAndPrintedWithoutSecrets() throws Exception {
        int code = commands(writeValidConfig(freePort(), freePort()), Map.of()).validate(true, true);

        assertThat(stderr()).isEmpty();
        assertThat(code).isZero();
        assertThat(stdout()).contains("scope: main").contains("(hidden)").doesNotContain("s3cret");
    }

    @Test
    void hintsDoNotMakeItInvalid() throws Exception {
        Path file = writeValidConfig(freePort(), freePort());
        Files.writeString(file, Files.readString(file) + "scop: x\nwatchdog: {device: /dev/else}\n");
        int code = commands(file, Map.of("PATRONI_SKOPE", "x")).validate(true, false);

        assertThat(code).isZero();
        assertThat(stderr().lines())
                .containsExactlyInAnyOrder(
                        "scop is not a known key and is ignored: did you mean scope? (hint)",
                        "PATRONI_SKOPE is not a known environment variable and is ignored:"
                                + " did you mean PATRONI_SCOPE? (hint)");
    }

    @Test
    void reportsEveryProblemOnceAndMarksIgnorableOnes() throws Exception {
        Path file = Files.writeString(directory.resolve("bad.yml"), """
                scope: a/b
                restapi: {listen: '127.0.0.1:%d', connect_address: 'localhost:8008'}
                mine: {hosts: good}
                postgresql:
                  listen: '127.0.0.1:%d'
                  data_dir: %s
                  bin_dir: /nowhere
                  authentication: {superuser: {username: x}}
                  pg_ctl_timeout: soon
                """.formatted(freePort(), freePort(), directory));
        int code = commands(file, Map.of("PATRONI_CTL_INSECURE", "perhaps")).validate(true, false);

        assertThat(code).isEqualTo(1);
        assertThat(stderr().lines().map(line -> line.replaceFirst(":.*?( \\(ignorable\\))?$", "$1")))
                .containsExactlyInAnyOrder(
                        "scope 'a/b' contains a slash",
                        "name is not defined",
                        "postgresql.pg_ctl_timeout 'soon' is not an integer from 0 to 86400",
                        "postgresql.authentication.replication.username is not defined",
                        "ctl.insecure 'perhaps' is not a boolean",
                        "postgresql.bin_dir '/nowhere' does not exist",
                        "restapi.connect_address 'localhost (ignorable)",
                        "postgresql.data_dir '" + directory + "' doesn't look like a valid data directory (ignorable)");
        assertThat(stderr()).contains("PATRONI_CTL_INSECURE");
    }

    @Test
    void reportsAMissingProgramWithItsSearchPath() throws Exception {
        Path file = writeValidConfig(freePort(), freePort());
        Files.delete(directory.resolve("bin/pg_rewind"));
        assertThat(commands(file, Map.of()).validate(true, false)).isEqualTo(1);
        assertThat(stderr())
                .startsWith("postgresql.bin_dir '%1$s' does not contain 'pg_rewind' in '%1$s': "
                        .formatted(directory.resolve("bin")))
                .hasLineCount(1);

        err.reset();
        Files.writeString(
                file,
                Files.readString(file)
                        .replace("bin_dir: " + directory + "/bin", "bin_name: {pg_rewind: pg_rewind_nobody_has}"));
        assertThat(commands(file, Map.of()).validate(true, false)).isEqualTo(1);
        assertThat(stderr())
                .contains("postgresql.bin_dir '' does not contain 'pg_rewind_nobody_has' in '$PATH':"
                        + " install the program");
    }

    @Test
    void mentionsAMissingPgWaldumpButAcceptsTheConfiguration() throws Exception {
        Path file = writeValidConfig(freePort(), freePort());
        Files.delete(directory.resolve("bin/pg_waldump"));
        assertThat(commands(file, Map.of()).validate(true, false)).isZero();
        assertThat(stderr()).contains("does not contain 'pg_waldump'").hasLineCount(1);
    }

    @Test
    void reportsADataDirectoryOfAnotherMajorVersion() throws Exception {
        Path file = writeValidConfig(freePort(), freePort());
        Path data = Files.createDirectories(directory.resolve("data/global")).getParent();
        Files.writeString(data.resolve("global/pg_control"), "");
        Files.writeString(data.resolve("PG_VERSION"), "15\n");
        assertThat(commands(file, Map.of()).validate(true, false)).as(stderr()).isZero();

        Files.writeString(data.resolve("PG_VERSION"), "14\n");
        assertThat(commands(file, Map.of()).validate(true, false)).isEqualTo(1);
        assertThat(stderr())
                .startsWith("postgresql.data_dir '" + data
                        + "' didn't pass validation: the data directory belongs to PostgreSQL 14, but " + directory
                        + "/bin/postgres is version 15: ");
    }

    @Test
    void rejectsRedundantTags() throws Exception {
        Path file = writeValidConfig(freePort(), freePort());
        Files.writeString(
                file,
                Files.readString(file)
                        + "tags: {nofailover: false, failover_priority: 1, nosync: true, sync_priority: 0}\n");
        assertThat(commands(file, Map.of()).validate(true, false)).isEqualTo(1);
        assertThat(stderr().lines())
                .containsExactly(
                        "tags Multiple of ('nofailover', 'failover_priority') provided: remove one of them",
                        "tags Multiple of ('nosync', 'sync_priority') provided: remove one of them");
    }

    @Test
    void aPortInUseIsIgnorableAndMayBeIgnored() throws Exception {
        try (ServerSocket taken = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
            Path file = writeValidConfig(taken.getLocalPort(), freePort());
            assertThat(commands(file, Map.of()).validate(true, false)).isEqualTo(1);
            assertThat(stderr())
                    .contains("Port " + taken.getLocalPort() + " is already in use.")
                    .contains("(ignorable)");
            assertThat(commands(file, Map.of()).validate(false, false)).isZero();
        }
    }

    @Test
    void reportsAnUncreatableStateDirectoryWithARemedy() throws Exception {
        Path file = writeValidConfig(freePort(), freePort());
        Files.writeString(file, Files.readString(file) + "regent: {state_dir: " + file + "/state}\n");

        assertThat(commands(file, Map.of()).validate(true, false)).isEqualTo(1);
        assertThat(stderr())
                .startsWith("regent.state_dir '" + file + "/state' cannot be created because " + file
                        + " is not a directory: ")
                .contains("install -d -m 700 -o ")
                .contains("(ignorable)");
    }

    @Test
    void theDefaultStateDirectoryNeedsAWritableParent() throws Exception {
        Path readOnly = Files.createDirectory(
                directory.resolve("mnt"),
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("r-x------")));
        Path file = writeValidConfig(freePort(), freePort());
        Files.writeString(file, Files.readString(file).replace(directory + "/data", readOnly + "/data"));

        commands(file, Map.of()).validate(true, false);
        String expectedError = "regent.state_dir '" + readOnly + "/.data.regent' cannot be created because " + readOnly;
        // Root can write to any directory, so the error is expected only for other users.
        assertThat(stderr().startsWith(expectedError)).isEqualTo(!Files.isWritable(readOnly));
    }

    @Test
    void theDcsProviderValidatesItsSection() throws Exception {
        Path file = writeValidConfig(freePort(), freePort());
        Files.writeString(file, Files.readString(file).replace("hosts: good", "hosts: bad"));
        assertThat(commands(file, Map.of()).validate(true, false)).isEqualTo(1);
        assertThat(stderr()).isEqualToIgnoringNewLines("mine.hosts is bad; write good");
    }

    @Test
    void anUnreachableDcsServerIsIgnorable() throws Exception {
        int port = freePort();
        Path file = writeValidConfig(freePort(), freePort());
        Files.writeString(file, Files.readString(file) + "etcd3: {hosts: ['127.0.0.1:" + port + "']}\n");
        commands(file, Map.of()).validate(true, false);
        assertThat(stderr()).contains("etcd3.hosts '127.0.0.1:" + port + "' is not reachable");
    }

    @Test
    void theEffectiveConfigurationShowsTheSourceOfEachValue() throws Exception {
        Path file = writeValidConfig(8008, 5432);
        Files.writeString(
                file, Files.readString(file) + "bootstrap: {dcs: {ttl: 20, loop_wait: 10, retry_timeout: 8}}\n");
        int code = commands(
                        file,
                        Map.of(
                                "PATRONI_NAMESPACE",
                                "/db",
                                "PATRONI_REWIND_USERNAME",
                                "r",
                                "PATRONI_REWIND_PASSWORD",
                                "s3cret-3"))
                .printEffective();

        assertThat(code).isZero();
        assertThat(stdout())
                .contains("scope: main  # n.yml\n")
                .contains("namespace: /db  # PATRONI_NAMESPACE\n")
                .contains("  connect_address: \"127.0.0.1:8008\"  # default: listen\n")
                .contains("  pg_ctl_timeout: 60  # default\n")
                .contains("---\n")
                .contains("# loop_wait 10 + 2 * retry_timeout 8 is above ttl 20")
                .contains("ttl: 20  # bootstrap.dcs\n")
                .contains("maximum_lag_on_failover: 1048576  # default\n")
                .doesNotContain("s3cret");
    }

    @Test
    void theEffectiveConfigurationOmitsIgnoredValues() throws Exception {
        Path file = writeValidConfig(8008, 5432);
        Files.writeString(file, Files.readString(file) + """
                bootstrap:
                  dcs:
                    loop_wait: 10
                    retry_timeout: 8
                    ttl: 20
                    postgresql:
                      use_pg_rewind: true
                      pg_ctl_timeout: 99
                      listen: other:1
                      parameters: {max_connections: 300}
                ttl: 77
                thread_pool_size: 9
                tipo: 1
                raft: {self_addr: 'a:1'}
                """);
        assertThat(commands(file, Map.of("PATRONI_POSTGRESQL_PROXY_ADDRESS", "p:1"))
                        .printEffective())
                .isZero();

        assertThat(stdout())
                .contains("# Configured but ignored: ttl, thread_pool_size, tipo, raft.self_addr\n")
                .contains("  use_pg_rewind: true  # bootstrap.dcs\n")
                .contains("  pg_ctl_timeout: 99  # bootstrap.dcs\n")
                .contains("  use_slots: true  # default\n")
                .contains("  server_tokens: Original  # default\n")
                .contains("    max_connections: 300  # bootstrap.dcs\n")
                .contains("  proxy_address: \"p:1\"  # PATRONI_POSTGRESQL_PROXY_ADDRESS\n")
                .contains("loop_wait: 4  # bootstrap.dcs, adjusted\n")
                .doesNotContain(": 77", "pg_ctl_timeout: 60", "other:1", "self_addr: ", "tipo: ");
    }

    @Test
    void aWitnessHasNoPostgresSettings() throws ConfigException {
        Document witness = Document.of(Map.of("scope", "main", "regent", Map.of("witness", true)), "n.yml");
        assertThat(EffectiveConfig.local(witness, Map.of(), ProviderCatalog.onClassPath()))
                .contains("witness: true  # n.yml\n", "level: INFO  # default\n")
                .doesNotContain("postgresql", "restapi", "tags", "use_slots");
    }

    @Test
    void theSampleConfigurationIsValid() throws Exception {
        Path file = directory.resolve("sample.yml");
        assertThat(commands(file, Map.of()).sample()).isZero();

        assertThat(Files.getPosixFilePermissions(file)).isEqualTo(PosixFilePermissions.fromString("rw-------"));
        LauncherConfig read = LauncherConfig.parse(
                ConfigSource.read(
                        Optional.of(file),
                        Map.of("PATRONI_POSTGRESQL_DATA_DIR", "/x/y", "PATRONI_POSTGRESQL_BIN_DIR", "/x")),
                ProviderCatalog.of(List.of(new StubProvider("etcd3"))));
        assertThat(read.hints(ProviderCatalog.of(List.of(new StubProvider("etcd3")))))
                .isEmpty();
        assertThat(read.scope()).isEqualTo("#FIXME");
    }
}
