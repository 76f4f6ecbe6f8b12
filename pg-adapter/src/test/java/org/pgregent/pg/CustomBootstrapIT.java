package org.pgregent.pg;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.pgregent.pg.PgFixture.LONG;
import static org.pgregent.pg.PgFixture.await;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.host.Deadline;
import org.pgregent.pg.config.ConnInfo;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfig.Authentication;
import org.pgregent.pg.config.PgConfig.Bootstrap;
import org.pgregent.pg.config.PgConfig.Credentials;
import org.pgregent.pg.config.PgConfig.CustomBootstrap;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.PgProcess;

/** Tests custom bootstrap methods, post_bootstrap and custom replica creation methods with real servers. */
@Tag("versions")
class CustomBootstrapIT {

    private static final String HEAD = "#!/bin/bash\nset -e\nfor a in \"$@\"; do case $a in"
            + " --datadir=*) dir=${a#*=} ;; --connstring=*) from=${a#*=} ;; esac; done\n";

    @TempDir
    Path tempDir;

    private Path script(String name, String body) throws Exception {
        String logCall = "echo \"" + name + " $* PGPASSFILE=$PGPASSFILE PGOPTIONS=$PGOPTIONS\" >> '" + log() + "'\n";
        Path file = Files.writeString(tempDir.resolve(name), HEAD + logCall + body + "\n");
        return Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwx------"));
    }

    private Path log() {
        return tempDir.resolve("log");
    }

    private String last(String name) throws Exception {
        return Files.readAllLines(log()).stream()
                .filter(line -> line.startsWith(name + " "))
                .reduce((first, second) -> second)
                .orElseThrow();
    }

    private static String program(String name) throws Exception {
        return PgFixture.PROGRAMS.find(name).toString();
    }

    private PgFixture node(String name, CustomBootstrap custom, Optional<String> postBootstrap) throws Exception {
        return node(name, new Bootstrap(List.of(), List.of(), Optional.of(custom), postBootstrap));
    }

    private PgFixture node(String name, Bootstrap bootstrap) throws Exception {
        Path home = tempDir.resolve("node-" + name);
        return new PgFixture(
                PgFixture.withBootstrap(PgFixture.config(home, name, FreePorts.take(), PgFixture.USERS), bootstrap));
    }

    @Test
    void customCommandsBootstrapCloneAndRestoreACluster() throws Exception {
        Path make = script(
                "make",
                "[ ! -e \"$dir\" ]\n" + program("initdb")
                        + " -D \"$dir\" -U postgres -N -k --locale=C -E UTF8 -A scram-sha-256 --pwfile=<(echo another)"
                        + " > /dev/null");
        Path set = script(
                "set",
                "[ $(stat -c %a \"$PGHOST\") = 700 ]\n[ ! -e '" + tempDir + "/fail' ]\n" + program("psql")
                        + " -w -v ON_ERROR_STOP=1 -d \"$1\""
                        + " -c 'CREATE TABLE t AS SELECT 1 AS x' -c 'CREATE ROLE replicator'");
        Map<String, Object> options = new LinkedHashMap<>(Map.of("checksums", true));
        CustomBootstrap custom = new CustomBootstrap("own", make + " now", options, true, false, Map.of());
        try (PgFixture a = node("a", custom, Optional.of(set.toString()))) {
            assertThat(a.postgres.initializesByCommand()).isTrue();
            aFailedPostBootstrapLeavesTheClusterUnfinished(a);
            a.primary();
            assertThat(Files.readAllLines(log()))
                    .as("the second attempt reuses the data directory of the first")
                    .filteredOn(line -> line.startsWith("make "))
                    .hasSize(1);
            assertThat(last("make"))
                    .startsWith("make now --scope=it's a scope --datadir=" + a.dataDir() + " --checksums=True ");
            assertThat(last("set"))
                    .as("post_bootstrap connects through a socket in a private directory")
                    .matches("set dbname=postgres user=postgres host=/\\S+/pgregent\\d+ port="
                            + a.config.network().port() + " PGPASSFILE=" + tempDir
                            + "/node-a/pgpass PGOPTIONS=-c synchronous_commit=local -c statement_timeout=0");
            assertThat(a.query("SELECT rolcanlogin AND rolreplication FROM pg_roles WHERE rolname = 'replicator'"))
                    .as("an existing role gets the missing attributes")
                    .isEqualTo("t");
            cloneWithCustomMethod(a);
            restore(a, Map.of("recovery_target_action", "promote"));
            bootstrapServerExitsWithItsAgent(a);
        }
    }

    @Test
    void theBootstrapRulesAreAppendedAfterACustomCommand() throws Exception {
        // As in the backup of a node with a separate config_dir, only the agent's copy of the rules exists.
        Path make = script(
                "make",
                program("initdb")
                        + " -D \"$dir\" -U postgres -N -A trust > /dev/null; mv \"$dir\"/pg_hba.conf{,.backup}");
        CustomBootstrap custom = new CustomBootstrap("own", make.toString(), Map.of(), true, false, Map.of());
        List<String> rules = List.of("host replication replicator 192.0.2.0/24 scram-sha-256");
        try (PgFixture a = node("a", new Bootstrap(List.of(), rules, Optional.of(custom), Optional.empty()))) {
            assertThat(a.primary().query("SELECT count(*) FROM pg_hba_file_rules WHERE address = '192.0.2.0'"))
                    .isEqualTo("1");
        }
    }

    @Test
    void thePasswordsAreHashedAsPasswordEncryptionSaysAndNotAsInitdbChose() throws Exception {
        PostgresSettings settings = withParameter("password_encryption", "scram-sha-256");
        try (PgFixture a = node("a", new Bootstrap(List.of("auth=md5", "no-sync"), List.of()))) {
            a.postgres.initialize(settings, LONG);
            a.postgres.startPrimary(settings, LONG);

            assertThat(a.query("SELECT string_agg(left(rolpassword, 5), ' ') FROM pg_authid WHERE rolcanlogin"))
                    .isEqualTo("SCRAM SCRAM SCRAM");
        }
    }

    @Test
    void aRejectedPasswordIsNotPartOfTheError() throws Exception {
        // Before PostgreSQL 15, single-user mode ignores shared_preload_libraries.
        Map<String, String> parameters =
                Map.of("password_encryption", "scram-sha-256", "session_preload_libraries", "passwordcheck");
        Credentials weak = new Credentials("postgres", Optional.of("s3cret"), Map.of());
        PgConfig config = PgFixture.withBootstrap(
                PgFixture.config(tempDir.resolve("a"), "a", FreePorts.take(), new Authentication(weak, weak, weak)),
                new Bootstrap(List.of("no-sync"), List.of(), Optional.empty(), Optional.of("/bin/true")));
        try (PgFixture a = new PgFixture(config)) {
            assertThatThrownBy(() -> a.postgres.initialize(
                            new PostgresSettings(new TreeMap<>(parameters), Map.of(), List.of()), LONG))
                    .hasMessageContaining("password is too short")
                    .hasMessageNotContaining("s3cret");
        }
    }

    @Test
    void aBackupOfAServerWithHigherLimitsIsRestored() throws Exception {
        try (PgFixture a = new PgFixture(tempDir, "a")) {
            a.postgres.initialize(PostgresSettings.NONE, LONG);
            a.postgres.startPrimary(withParameter("max_connections", "150"), LONG);
            a.sql("CREATE TABLE t AS SELECT 1 AS x");

            restore(a, Map.of());
        }
    }

    private static PostgresSettings withParameter(String name, String value) {
        return new PostgresSettings(new TreeMap<>(Map.of(name, value)), Map.of(), List.of());
    }

    private void aFailedPostBootstrapLeavesTheClusterUnfinished(PgFixture a) throws Exception {
        Path fail = Files.createFile(tempDir.resolve("fail"));
        assertThatThrownBy(() -> a.postgres.initialize(PostgresSettings.NONE, LONG))
                .isInstanceOf(PostgresException.class)
                .hasMessageStartingWith("set failed with exit code 1");
        assertThat(a.serverProcesses()).isEmpty();
        assertThat(a.view().dataDir()).isEqualTo(DataDir.UNFINISHED);
        assertThat(a.dataDir().resolve("global/pg_control")).exists();
        Files.delete(fail);
    }

    private void cloneWithCustomMethod(PgFixture a) throws Exception {
        Path copy = script(
                "copy",
                "[ ! -e \"$dir\" ]\n" + program("pg_basebackup") + " -w -D \"$dir\" -d \"$from\" -X stream -c fast");
        Map<String, Object> methods = Map.of(
                "create_replica_methods",
                List.of("broken", "copy"),
                "broken",
                Map.of("command", "/bin/false", "keep_data", true),
                "copy",
                Map.of("command", copy.toString()));
        a.postgres.syncSlots(new SlotPlan(List.of("b"), List.of(), new TreeMap<>()), LONG);
        try (PgFixture b = new PgFixture(tempDir, "b")) {
            b.postgres.cloneFrom(
                    new PostgresSettings(new TreeMap<>(), methods, List.of()), Optional.of(a.upstream()), LONG);
            b.postgres.startReplica(PostgresSettings.NONE, Optional.of(a.upstream()), LONG);
            await("streaming", () -> b.view().isStreaming());
            assertThat(last("copy"))
                    .startsWith("copy --scope=it's a scope --role=replica --datadir=" + b.dataDir()
                            + " --connstring=dbname=postgres user=replicator host=127.0.0.1 port="
                            + a.config.network().port() + " PGPASSFILE="
                            + b.config.directories().pgpass() + " ");
            assertThat(Files.readString(log()))
                    .doesNotContain(PgFixture.USERS.replication().password().orElseThrow());
        }
    }

    /** Bootstraps a cluster from a base backup and replays all archived WAL. */
    private void restore(PgFixture a, Map<String, String> target) throws Exception {
        Path backup = tempDir.resolve("backup");
        Path restore = script(
                "restore",
                "cp -a '" + backup + "' \"$dir\"; mv \"$dir\"/pg_wal/0* '" + tempDir
                        + "'; touch \"$dir/recovery.signal\"");
        PgConfig.Credentials user = PgFixture.USERS.replication();
        String source = ConnInfo.forScripts(
                "postgres",
                user,
                "127.0.0.1",
                Integer.toString(a.config.network().port()));
        Commands.run(
                        List.of(program("pg_basebackup"), "-D", backup.toString(), "-d", source, "-c", "fast"),
                        Map.of("PGPASSWORD", user.password().orElseThrow()),
                        Deadline.in(LONG),
                        line -> {})
                .orThrow();
        Map<String, String> recovery = new TreeMap<>(target);
        recovery.put("restore_command", "cp '" + tempDir + "/%f' %p");
        CustomBootstrap custom = new CustomBootstrap("backup", restore.toString(), Map.of(), true, false, recovery);
        try (PgFixture c = node("c", custom, Optional.empty())) {
            Files.createDirectories(c.dataDir().getParent());
            c.primary();
            assertThat(c.view().role()).contains(Role.PRIMARY);
            assertThat(c.view().wal().timeline()).as("recovery has finished").contains(new Timeline(2));
            assertThat(c.query("SELECT count(*) FROM t")).isEqualTo("1");
            assertThat(c.query("SHOW restore_command")).isEmpty();
        }
    }

    /** A server that was started for a bootstrap must exit when its agent dies. */
    private static void bootstrapServerExitsWithItsAgent(PgFixture a) throws Exception {
        a.postgres.stop(StopMode.FAST, LONG);
        PgConfig.Directories directories = a.config.directories();
        try (PgProcess process = new PgProcess(PgFixture.PROGRAMS, directories.dataDir(), directories.stateDir())) {
            Thread agent = new Thread(() -> {
                try {
                    process.startBound(List.of("-D", directories.dataDir().toString()), Deadline.in(LONG));
                    await("the server is ready", () -> process.announcedState().equals("ready"));
                } catch (Exception e) {
                    throw new IllegalStateException(e);
                }
            });
            agent.start();
            agent.join();
            await("all server processes have exited", () -> a.serverProcesses().isEmpty());
            // An exiting process loses its working directory, by which the list finds it, before it is dead.
            await("the postmaster has exited", () -> process.postmaster().isEmpty());
        }
    }
}
