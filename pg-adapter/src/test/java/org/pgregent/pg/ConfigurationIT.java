package org.pgregent.pg;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.pgregent.pg.PgFixture.LONG;
import static org.pgregent.pg.PgFixture.await;

import ch.qos.logback.classic.Logger;
import ch.qos.logback.classic.spi.ILoggingEvent;
import ch.qos.logback.core.read.ListAppender;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.TestInstance.Lifecycle;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.PendingRestart;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.pg.config.PgConfig;
import org.slf4j.LoggerFactory;

/**
 * Applies settings to a real server whose configuration files are outside the data directory, and whose main file is
 * server.conf instead of postgresql.conf.
 */
@Tag("ci")
@Tag("versions")
@TestInstance(Lifecycle.PER_CLASS)
class ConfigurationIT {

    private static final List<String> VALID_HBA_RULES = List.of(
            "local all all scram-sha-256",
            "local replication all scram-sha-256",
            "host all all 127.0.0.1/32 scram-sha-256",
            "host replication all 127.0.0.1/32 scram-sha-256");

    private final ListAppender<ILoggingEvent> log = new ListAppender<>();
    private PgFixture node;
    private Path configDir;

    @BeforeAll
    void startServer(@TempDir Path tempDir) throws Exception {
        // Configure a socket directory that does not exist yet, as after a reboot; the agent must create it.
        PgConfig usual = PgFixture.withSocket(
                PgFixture.config(tempDir.resolve("n"), "n", FreePorts.take(), PgFixture.USERS),
                tempDir.resolve("run/sockets"));
        configDir = tempDir.resolve("etc");
        node = new PgFixture(PgFixture.withConfigDir(usual, configDir, "server"));
        log.start();
        ((Logger) LoggerFactory.getLogger("org.pgregent.pg")).addAppender(log);
        node.primary();
    }

    @AfterAll
    void stopServer() throws Exception {
        node.close();
        assertThat(lines()).noneMatch(line -> line.contains("s3cret"));
    }

    private List<String> lines() {
        // Lock the appender while copying its events, because other threads still log and add events under the same
        // lock.
        synchronized (log) {
            return log.list.stream().map(ILoggingEvent::getFormattedMessage).toList();
        }
    }

    private static PostgresSettings settings(Map<String, String> parameters, Map<String, Object> section) {
        return new PostgresSettings(new TreeMap<>(parameters), section, List.of());
    }

    private static List<String> rules(String last) {
        return Stream.concat(VALID_HBA_RULES.stream(), Stream.of(last)).toList();
    }

    private void restartWith(PostgresSettings settings) throws Exception {
        node.postgres.stop(StopMode.FAST, LONG);
        node.postgres.startPrimary(settings, LONG);
    }

    @Test
    void filesAreInTheConfigDirectoryAndBackedUpInTheDataDirectory() throws Exception {
        assertThat(node.query("SHOW config_file"))
                .isEqualTo(configDir.resolve("server.conf").toString());
        assertThat(node.query("SHOW hba_file"))
                .isEqualTo(configDir.resolve("pg_hba.conf").toString());
        assertThat(configDir.resolve("server.base.conf")).content().contains("max_connections");
        assertThat(Files.readString(configDir.resolve("server.conf"))).contains("include 'server.base.conf'");
        assertThat(node.dataDir().resolve("server.conf.backup")).exists();
        assertThat(node.dataDir().resolve("server.base.conf.backup")).exists();
        assertThat(node.dataDir().resolve("pg_hba.conf.backup")).exists();
    }

    @Test
    void aReloadThatFailedIsRepeated(@TempDir Path directory) throws Exception {
        Path broken = directory.resolve("broken");
        Path script = Files.writeString(
                directory.resolve("pg_ctl"),
                "#!/bin/sh\n[ ! -e %s ] && exec %s \"$@\"\n"
                        .formatted(broken, TestedPostgres.binDir().resolve("pg_ctl")));
        assertThat(script.toFile().setExecutable(true)).isTrue();
        PgConfig config = PgFixture.config(directory.resolve("r"), "r", FreePorts.take(), PgFixture.USERS);
        try (PgFixture server = new PgFixture(PgFixture.withPrograms(config, Map.of("pg_ctl", script.toString())))) {
            server.primary();
            PostgresSettings changed = settings(Map.of("work_mem", "9MB"), Map.of());
            Files.createFile(broken);
            assertThatThrownBy(() -> server.postgres.applyConfiguration(changed, LONG))
                    .hasMessageContaining("pg_ctl");
            Files.delete(broken);

            assertThat(server.view().configuration()).isEmpty();
            server.postgres.applyConfiguration(changed, LONG);
            await("the reload", () -> server.query("SHOW work_mem").equals("9MB"));
        }
    }

    @Test
    void theAgentConnectsThroughTheUnixSocket() throws Exception {
        assertThat(node.view().role()).isPresent();
        assertThat(node.query("SELECT string_agg(DISTINCT coalesce(client_addr::text, 'by socket'), ',')"
                        + " FROM pg_stat_activity WHERE application_name = 'Patroni heartbeat'"))
                .isEqualTo("by socket");
        assertThat(node.postgres.compareWith(PostgresSettings.NONE, node.upstream(), LONG))
                .isEqualTo(Divergence.NONE);
    }

    @Test
    void settingsThatPreventAStartAreRolledBackAndStayPending() throws Exception {
        restartWith(PostgresSettings.NONE);
        PostgresSettings settings = new PostgresSettings(
                new TreeMap<>(Map.of(
                        "shared_preload_libraries", "no_such_library", "max_connections", "120", "work_mem", "3MB")),
                Map.of(),
                rules("host no sense"));
        assertThatThrownBy(() -> restartWith(settings)).hasMessageContaining("exited during startup");
        node.postgres.startPrimary(settings, LONG);
        assertThat(node.query("SHOW max_connections")).isEqualTo("100");
        await("the reloadable parameter is applied", () -> node.query("SHOW work_mem")
                .equals("3MB"));
        await(
                "the other parameters are pending a restart",
                () -> node.view().pendingRestart().size() == 2);
        assertThat(node.view().pendingRestart())
                .containsEntry("shared_preload_libraries", new PendingRestart("", "no_such_library"))
                .containsEntry("max_connections", new PendingRestart("100", "120"));
        assertThat(lines())
                .anyMatch(line -> line.startsWith("PostgreSQL did not start with its changed configuration"));

        node.postgres.applyConfiguration(
                new PostgresSettings(new TreeMap<>(), Map.of(), rules("host no sense either")), LONG);
        assertThat(lines())
                .anyMatch(line -> line.startsWith("PostgreSQL rejected the new pg_hba.conf and keeps")
                        && line.contains("line 7: "));
        // Restore a valid pg_hba.conf: the other tests share this server, which would not start with the invalid rules.
        node.postgres.applyConfiguration(new PostgresSettings(new TreeMap<>(), Map.of(), VALID_HBA_RULES), LONG);
    }

    @Test
    void invalidParametersAreLoggedAndTheRestIsApplied() throws Exception {
        Map<String, String> parameters = new LinkedHashMap<>(Map.of(
                "work_mem", "5kB",
                "maintenance_work_mem", "65537kB",
                "no_such_parameter", "1",
                "log_statement", "nonsense",
                "timezone", "Nowhere/Land",
                "max_connections", "1000000",
                "log_min_messages", "fatal",
                "archive_command", "cp --password=s3cret",
                "checkpoint_timeout", "90000s",
                "deadlock_timeout", "2MB"));
        parameters.put("a = 1\nport", "7");
        PostgresSettings settings = settings(parameters, Map.of("custom_conf", "not-there.conf"));
        node.postgres.applyConfiguration(settings, LONG);
        await("reloaded", () -> node.query("SHOW work_mem").equals("64kB"));
        assertThat(node.view().configuration()).contains(settings.fingerprint());
        assertThat(node.query("SHOW maintenance_work_mem")).isEqualTo("65537kB");
        assertThat(node.query("SHOW checkpoint_timeout")).isEqualTo("1d");
        assertThat(lines())
                .contains(
                        "Value=5kB of parameter=work_mem is too low, increasing to 64kB",
                        "Value=90000s of parameter=checkpoint_timeout is too high, decreasing to 1d",
                        "postgresql parameter max_connections=1000000 failed validation, defaulting to 100",
                        "Changed maintenance_work_mem from '64MB' to '65537kB'")
                .anyMatch(line -> line.startsWith(
                        "Removing unexpected parameter=no_such_parameter value=1 from the config (unrecognized"))
                .anyMatch(line -> line.startsWith(
                                "Removing unexpected parameter=log_statement value=nonsense from the config (invalid")
                        && line.contains("Available values: none, ddl, mod, all"))
                .anyMatch(line -> line.startsWith("Removing unexpected parameter=timezone value=Nowhere/Land"))
                .anyMatch(line -> line.startsWith("Removing unexpected parameter=deadlock_timeout value=2MB"))
                .anyMatch(line -> line.startsWith("postgresql.custom_conf names not-there.conf, which cannot be read"));

        int logged = lines().size();
        node.postgres.applyConfiguration(settings, LONG);
        assertThat(lines().subList(logged, lines().size()))
                .contains("No PostgreSQL configuration items changed, nothing to reload.")
                .noneMatch(line -> line.contains("parameter"));
        restartWith(settings);
        assertThat(node.query("SHOW max_connections")).isEqualTo("100");
        assertThat(node.view().pendingRestart()).isEmpty();
    }

    @Test
    void pendingRestartValuesAreReportedWithUnits() throws Exception {
        restartWith(PostgresSettings.NONE);
        PostgresSettings settings = settings(Map.of("max_connections", "150", "wal_buffers", "2048kB"), Map.of());
        node.postgres.applyConfiguration(settings, LONG);
        String before = node.query("SHOW wal_buffers");
        await(
                "both parameters are pending a restart",
                () -> node.view().pendingRestart().size() == 2);
        assertThat(node.view().pendingRestart())
                .isEqualTo(Map.of(
                        "max_connections", new PendingRestart("100", "150"),
                        "wal_buffers", new PendingRestart(before, "2MB")));
        assertThat(lines())
                .contains("Changed max_connections from '100' to '150' (restart might be required)")
                .contains("Changed wal_buffers from '" + before + "' to '2MB' (restart might be required)");

        node.sql("ALTER SYSTEM SET max_logical_replication_workers = 5");
        node.sql("SELECT pg_reload_conf()");
        await("the ALTER SYSTEM change is pending a restart", () -> new PendingRestart("4", "5")
                .equals(node.view().pendingRestart().get("max_logical_replication_workers")));
        assertThat(lines())
                .contains("Changed max_logical_replication_workers from '4' to '5' (restart might be required)");

        restartWith(settings);
        assertThat(node.query("SHOW max_connections")).isEqualTo("150");
        assertThat(node.view().pendingRestart()).isEmpty();
        node.sql("ALTER SYSTEM RESET ALL");

        // A standby must start with at least the primary's max_connections, even if a lower value is configured.
        node.postgres.stop(StopMode.FAST, LONG);
        node.postgres.startReplica(PostgresSettings.NONE, Optional.empty(), LONG);
        assertThat(node.query("SHOW max_connections")).isEqualTo("150");
        assertThat(node.view().pendingRestart()).containsEntry("max_connections", new PendingRestart("150", "100"));
        assertThat(lines())
                .contains("max_connections value in pg_controldata: 150, in the global configuration: 100."
                        + " pg_controldata value will be used. Setting 'Pending restart' flag");
        node.postgres.promote(new Timeline(1), LONG);
    }

    @Test
    void appliesRoleSpecificConfiguration() throws Exception {
        PostgresSettings settings = settings(
                Map.of("work_mem", "1MB"),
                Map.of(
                        "parameters_primary", Map.of("work_mem", "2MB", "max_connections", 200),
                        "parameters_replica", Map.of("work_mem", "3MB"),
                        "pg_hba_replica", rules("# of replicas"),
                        "pg_hba", List.of("not read from here"),
                        "pg_hba_primary", rules("# of the primary"),
                        "pg_ident", List.of("of_all me you"),
                        "recovery_conf", Map.of("recovery_min_apply_delay", "soon", "restore_command", "false")));
        node.postgres.stop(StopMode.FAST, LONG);
        node.postgres.startReplica(settings, Optional.empty(), LONG);
        assertThat(node.query("SHOW work_mem")).isEqualTo("3MB");
        assertThat(node.query("SHOW restore_command")).isEqualTo("false");
        assertThat(configDir.resolve("pg_hba.conf")).content().contains("# of replicas");
        assertThat(configDir.resolve("pg_ident.conf")).content().contains("of_all me you");
        assertThat(node.view().configuration()).contains(settings.fingerprint());

        node.postgres.promote(new Timeline(1), LONG);
        PostgresView promoted = node.view();
        assertThat(promoted.isPrimary()).isTrue();
        assertThat(promoted.configuration())
                .as("the configuration is outdated after the promotion")
                .isEmpty();
        node.postgres.applyConfiguration(settings, LONG);
        await("reloaded", () -> node.query("SHOW work_mem").equals("2MB"));
        assertThat(node.view().configuration()).contains(settings.fingerprint());
        assertThat(configDir.resolve("pg_hba.conf")).content().contains("# of the primary");
        assertThat(lines())
                .contains("Role-based config attempted to override protected parameter 'max_connections', ignoring")
                .anyMatch(line ->
                        line.startsWith("Removing unexpected parameter=recovery_min_apply_delay value=soon from"));
    }
}
