package org.pgregent.pg.config;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.model.Upstream;
import org.pgregent.pg.PgFixture;
import org.pgregent.pg.config.ConfigCheck.Limit;
import org.pgregent.pg.config.ConfigCheck.ParameterError;
import org.pgregent.pg.config.PgConfigFiles.RunAs;

class ConfigPlanTest {

    private static final Upstream LEADER = new Upstream(new NodeName("n1"), "10.0.0.1", 5433, "postgres");
    private static final RunAs STANDBY = RunAs.standbyOf(Optional.of(LEADER));

    private final PgConfig config = PgFixture.config(Path.of("/srv"), "n-2", 5432, PgFixture.USERS);

    private ConfigPlan plan(Map<String, String> parameters, Map<String, Object> dynamic, RunAs role) {
        return ConfigPlan.of(new PostgresSettings(new TreeMap<>(parameters), dynamic, List.of()), config, role, 15);
    }

    @Test
    void localParametersOverrideDynamicOnesExceptControlledOnes() {
        Map<String, String> cluster = Map.of("shared_buffers", "1GB", "work_mem", "1MB", "wal_keep_size", "32MB");
        assertThat(plan(cluster, Map.of(), RunAs.PRIMARY).parameters())
                .containsEntry("shared_buffers", "16MB")
                .containsEntry("work_mem", "1MB")
                .containsEntry("wal_keep_size", "32MB")
                .containsEntry("max_connections", "100")
                .containsEntry("hba_file", "/srv/data/pg_hba.conf")
                .containsEntry("ident_file", "/srv/data/pg_ident.conf");
        assertThat(plan(Map.of("hba_file", "own.conf"), Map.of(), RunAs.PRIMARY).parameters())
                .containsEntry("hba_file", "/srv/data/own.conf");
    }

    /** With synchronous_mode off, the agent treats {@code synchronous_standby_names} like any other parameter. */
    @Test
    void localSynchronousStandbyNamesOverrideDynamicOnes() {
        PgConfig own = new PgConfig(
                config.scope(),
                config.name(),
                config.network(),
                config.directories(),
                config.authentication(),
                config.database(),
                new TreeMap<>(Map.of("synchronous_standby_names", "mine")),
                List.of(),
                List.of(),
                Map.of(),
                config.bootstrap(),
                Optional.empty());
        PostgresSettings clusterSettings =
                new PostgresSettings(new TreeMap<>(Map.of("synchronous_standby_names", "theirs")), Map.of(), List.of());
        assertThat(ConfigPlan.of(clusterSettings, own, RunAs.PRIMARY, 15).parameters())
                .containsEntry("synchronous_standby_names", "mine");
        assertThat(ConfigPlan.of(clusterSettings, config, RunAs.PRIMARY, 15).parameters())
                .containsEntry("synchronous_standby_names", "theirs");
    }

    @Test
    void roleSpecificParametersTakePrecedence() {
        Map<String, Object> dynamic = Map.of(
                "parameters_primary", Map.of("Shared_Buffers", "64MB", "max_connections", 500),
                "parameters_replica", Map.of("shared_buffers", "32MB", "wal_keep_size", "1GB", "work_mem", 64));
        ConfigPlan primary = plan(Map.of("work_mem", "1MB"), dynamic, RunAs.PRIMARY);
        assertThat(primary.parameters())
                .containsEntry("shared_buffers", "64MB")
                .containsEntry("work_mem", "1MB")
                .containsEntry("max_connections", "100");
        assertThat(primary.warnings())
                .containsExactly(
                        "Role-based config attempted to override protected parameter 'max_connections', ignoring");
        ConfigPlan replica = plan(Map.of("work_mem", "1MB"), dynamic, STANDBY);
        assertThat(replica.parameters())
                .containsEntry("shared_buffers", "32MB")
                .containsEntry("work_mem", "64")
                .containsEntry("wal_keep_size", "128MB");
        PostgresSettings settings = new PostgresSettings(new TreeMap<>(), dynamic, List.of());
        assertThat(ConfigPlan.dependsOnRole(settings)).isTrue();
        assertThat(ConfigPlan.dependsOnRole(PostgresSettings.NONE)).isFalse();
    }

    @Test
    void roleSpecificHbaAndIdentRulesReplaceAllOthers() {
        PostgresSettings settings = new PostgresSettings(
                new TreeMap<>(),
                Map.of("pg_hba_replica", List.of("r"), "pg_ident", List.of("i"), "pg_ident_primary", List.of("p")),
                List.of("all"));
        ConfigPlan primary = ConfigPlan.of(settings, config, RunAs.PRIMARY, 15);
        assertThat(primary.hba()).containsExactly("all");
        assertThat(primary.ident()).containsExactly("p");
        ConfigPlan replica = ConfigPlan.of(settings, config, STANDBY, 15);
        assertThat(replica.hba()).containsExactly("r");
        assertThat(replica.ident()).containsExactly("i");
        assertThat(plan(Map.of(), Map.of("pg_hba_replica", List.of("r")), RunAs.PRIMARY)
                        .warnings())
                .singleElement()
                .asString()
                .startsWith("postgresql.pg_hba_primary is not set, and postgresql.pg_hba is not set either");
    }

    @Test
    void onlyPermittedRecoverySettingsComeFromTheUser() {
        Map<String, Object> own = Map.of(
                "restore_command", "cp '%f'",
                "recovery_min_apply_delay", "5min",
                "recovery_target_time", "x",
                "primary_conninfo", "x",
                "standby_mode", "off");
        assertThat(plan(Map.of(), Map.of("recovery_conf", own), RunAs.PRIMARY).recovery())
                .isEmpty();
        assertThat(plan(Map.of(), Map.of("recovery_conf", own), STANDBY).recovery())
                .containsEntry("restore_command", "cp '%f'")
                .containsEntry("recovery_min_apply_delay", "5min")
                .containsEntry("recovery_target_time", "")
                .containsEntry("recovery_target_timeline", "latest")
                .containsEntry("primary_slot_name", "n_2")
                .doesNotContainKey("standby_mode")
                .hasEntrySatisfying("primary_conninfo", value -> assertThat(value)
                        .startsWith("dbname=postgres user=replicator passfile=/srv/pgpass host=10.0.0.1"));
        assertThat(plan(Map.of(), Map.of("use_slots", false), STANDBY).recovery())
                .doesNotContainKey("primary_slot_name");
        assertThat(plan(Map.of(), Map.of(), RunAs.standbyOf(Optional.empty())).recovery())
                .doesNotContainKey("primary_conninfo");
    }

    /** The standby's local {@code pg_hba} rules may differ from the primary's, so only cluster-wide rules count. */
    @Test
    void aStandbyRefusesCleartextAuthOnlyBasedOnClusterWideRules() {
        List<String> hashed = List.of("host all all all scram-sha-256");
        List<String> clear = List.of("host all all all scram-sha-256", "host replication all all password");
        assertThat(conninfo(config, hashed, Map.of(), 16)).contains(" require_auth=!password ");
        assertThat(conninfo(config, hashed, Map.of(), 15)).doesNotContain("require_auth");
        assertThat(conninfo(config, clear, Map.of(), 16)).doesNotContain("require_auth");
        assertThat(conninfo(config, List.of(), Map.of(), 16)).doesNotContain("require_auth");
        assertThat(conninfo(config, hashed, Map.of("pg_hba_replica", hashed), 16))
                .as("the leader may have other rules")
                .doesNotContain("require_auth");
        assertThat(conninfo(config, hashed, Map.of("parameters_primary", Map.of("hba_file", "x")), 16))
                .doesNotContain("require_auth");
        PgConfig own = PgFixture.withRules(config, hashed);
        assertThat(conninfo(own, hashed, Map.of(), 16)).doesNotContain("require_auth");
    }

    private static String conninfo(PgConfig config, List<String> hba, Map<String, Object> dynamic, int major) {
        PostgresSettings settings = new PostgresSettings(new TreeMap<>(), dynamic, hba);
        return ConfigPlan.of(settings, config, STANDBY, major).recovery().get("primary_conninfo");
    }

    @Test
    void rejectedParametersAreCorrectedOrRemoved() {
        ConfigPlan plan = plan(
                Map.of("max_connections", "1000000", "work_mem", "5kB", "jit", "perhaps", "archive_command", "s3cret"),
                Map.of("recovery_conf", Map.of("recovery_min_apply_delay", "soon")),
                STANDBY);
        ConfigPlan corrected = plan.corrected(
                List.of(
                        new ParameterError("max_connections", "too many", Optional.of(new Limit("262143", false))),
                        new ParameterError("work_mem", "too low", Optional.of(new Limit("64kB", true))),
                        new ParameterError("jit", "requires a Boolean value", Optional.empty()),
                        new ParameterError("archive_command", "\"s3cret\"", Optional.empty()),
                        new ParameterError("recovery_min_apply_delay", "invalid", Optional.empty()),
                        new ParameterError("port", "what now", Optional.empty()),
                        new ParameterError("of_another_file", "unknown", Optional.empty())),
                15);
        assertThat(corrected.parameters())
                .containsEntry("max_connections", "100")
                .containsEntry("work_mem", "64kB")
                .containsEntry("port", "5432")
                .doesNotContainKeys("jit", "archive_command");
        assertThat(corrected.commandLine()).containsEntry("max_connections", "100");
        assertThat(corrected.recovery()).doesNotContainKey("recovery_min_apply_delay");
        assertThat(corrected.warnings())
                .containsExactly(
                        "postgresql parameter max_connections=1000000 failed validation, defaulting to 100",
                        "Value=5kB of parameter=work_mem is too low, increasing to 64kB",
                        "Removing unexpected parameter=jit value=perhaps from the config (requires a Boolean value)",
                        "Removing unexpected parameter=archive_command value=(hidden) from the config",
                        "Removing unexpected parameter=recovery_min_apply_delay value=soon from the config (invalid)");
        assertThat(corrected.corrected(List.of(new ParameterError("port", "", Optional.empty())), 15))
                .isEqualTo(corrected);
    }

    @Test
    void nothingCanBreakTheFilesSyntax() {
        ConfigPlan plan = plan(
                Map.of("a = 1\nb", "x", "log_line_prefix", "one\ntwo'\\n", "zero", "\0", "my.own", "1"),
                Map.of(),
                RunAs.PRIMARY);
        assertThat(plan.parameters()).doesNotContainKeys("a = 1\nb", "zero").containsEntry("my.own", "1");
        assertThat(plan.warnings()).hasSize(2).noneMatch(line -> line.contains("\n"));
        String text = ConfFile.render(plan, Optional.of("it's"), RunAs.PRIMARY);
        assertThat(text).contains("include 'it''s'\n", "log_line_prefix = 'one\\ntwo''\\\\n'\n");
        assertThat(ConfFile.values(text)).containsEntry("log_line_prefix", "one\ntwo'\\n");
    }

    @Test
    void noRestoreCommandReadsAnUntrustedRepository() {
        assertThat(restoreCommandWith(Map.of("id", "r1"))).isEqualTo("fetch");
        assertThat(restoreCommandWith(Map.of("id", "r1", "trusted", false))).isEmpty();
        assertThat(restoreCommandWith(Map.of("id", "r1", "trusted", "perhaps"))).isEmpty();
        // Without a repository, the command reads an archive of the operator's own.
        assertThat(restoreCommandWith(Map.of("trusted", false))).isEqualTo("fetch");
    }

    private String restoreCommandWith(Map<String, Object> backup) {
        Map<String, Object> dynamic = Map.of("backup", backup, "recovery_conf", Map.of("restore_command", "fetch"));
        return plan(Map.of(), dynamic, STANDBY).recovery().getOrDefault("restore_command", "not set");
    }
}
