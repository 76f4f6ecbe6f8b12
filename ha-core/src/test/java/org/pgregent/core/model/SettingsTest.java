package org.pgregent.core.model;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.pgregent.core.model.ProgramOptions.Program;

class SettingsTest {

    private static Settings from(Map<String, Object> document) {
        return Settings.from(new DynamicConfig(document), Settings.CONTRACT_SHORTEST_TTL);
    }

    @Test
    void defaults() {
        Settings s = from(Map.of());

        assertThat(s.ttl()).isEqualTo(Duration.ofSeconds(30));
        assertThat(s.loopWait()).isEqualTo(Duration.ofSeconds(10));
        assertThat(s.retryTimeout()).isEqualTo(Duration.ofSeconds(10));
        assertThat(s.maximumLagOnFailover()).isEqualTo(1_048_576);
        assertThat(s.primaryStartTimeout()).isEqualTo(Duration.ofSeconds(300));
        assertThat(s.replicaStartTimeout()).isEqualTo(Duration.ofSeconds(60));
        assertThat(s.memberSlotsTtl()).isEqualTo(Duration.ofMinutes(30));
        assertThat(s.useSlots()).isTrue();
        assertThat(s.paused()).isFalse();
        assertThat(s.usePgRewind()).isFalse();
        assertThat(s.removeDataOnRewindFailure()).isFalse();
        assertThat(s.removeDataOnDivergence()).isFalse();
        assertThat(s.postgres()).isEqualTo(PostgresSettings.NONE);
        assertThat(s.warnings()).isEmpty();
    }

    @Test
    void everythingSet() {
        Settings s = from(Map.ofEntries(
                Map.entry("ttl", 60),
                Map.entry("loop_wait", "5"),
                Map.entry("retry_timeout", 12),
                Map.entry("maximum_lag_on_failover", 0),
                Map.entry("primary_start_timeout", 0),
                Map.entry("master_start_timeout", 99),
                Map.entry("member_slots_ttl", "1h"),
                Map.entry("max_timelines_history", 5),
                Map.entry("pause", true),
                Map.entry(
                        "postgresql",
                        Map.of(
                                "use_pg_rewind",
                                "on",
                                "use_slots",
                                false,
                                "remove_data_directory_on_rewind_failure",
                                "yes",
                                "remove_data_directory_on_diverged_timelines",
                                1,
                                "parameters",
                                Map.of("Max_Connections", 50),
                                "pg_hba",
                                List.of("local all all trust")))));

        assertThat(s.ttl()).isEqualTo(Duration.ofSeconds(60));
        assertThat(s.loopWait()).isEqualTo(Duration.ofSeconds(5));
        assertThat(s.retryTimeout()).isEqualTo(Duration.ofSeconds(12));
        assertThat(s.maximumLagOnFailover()).isZero();
        assertThat(s.primaryStartTimeout()).isZero();
        assertThat(s.memberSlotsTtl()).isEqualTo(Duration.ofHours(1));
        assertThat(s.maxTimelinesHistory()).isEqualTo(5);
        assertThat(s.paused()).isTrue();
        assertThat(s.usePgRewind()).isTrue();
        assertThat(s.useSlots()).isFalse();
        assertThat(s.removeDataOnRewindFailure()).isTrue();
        assertThat(s.removeDataOnDivergence()).isTrue();
        assertThat(s.postgres().parameters()).containsOnly(Map.entry("max_connections", "50"));
        assertThat(s.postgres().hba()).containsExactly("local all all trust");
        assertThat(s.warnings()).isEmpty();
    }

    @Test
    void adjustsTimersToTheirMinimumAndToTtlWithAWarning() {
        Settings low = from(Map.of("ttl", 5, "loop_wait", 0, "retry_timeout", 1));
        assertThat(low.ttl()).isEqualTo(Duration.ofSeconds(20));
        assertThat(low.loopWait()).isEqualTo(Duration.ofSeconds(1));
        assertThat(low.retryTimeout()).isEqualTo(Duration.ofSeconds(3));
        assertThat(low.warnings()).hasSize(3);

        Settings tight = from(Map.of("ttl", 20, "loop_wait", 10, "retry_timeout", 8));
        assertThat(tight.loopWait()).isEqualTo(Duration.ofSeconds(4));
        assertThat(tight.warnings()).singleElement().asString().contains("loop_wait 10", "ttl 20", "Raise ttl");

        Settings hopeless = from(Map.of("ttl", 20, "loop_wait", 10, "retry_timeout", 30));
        assertThat(hopeless.loopWait()).isEqualTo(Duration.ofSeconds(1));
        assertThat(hopeless.retryTimeout()).isEqualTo(Duration.ofSeconds(9));
    }

    @Test
    void aNodeThatMayUseShorterLeasesMayUseShorterRetries() {
        Settings s = Settings.from(
                new DynamicConfig(Map.of("ttl", 5, "loop_wait", 1, "retry_timeout", 1)), Duration.ofSeconds(4));
        assertThat(s.ttl()).isEqualTo(Duration.ofSeconds(5));
        assertThat(s.retryTimeout()).isEqualTo(Duration.ofSeconds(1));
    }

    @Test
    void aStandbyClusterNeedsAHostAPortOrARestoreCommand() {
        assertThat(from(Map.of("standby_cluster", Map.of("host", "far"))).leadersRole())
                .isEqualTo(Role.STANDBY_LEADER);
        assertThat(from(Map.of("standby_cluster", Map.of("restore_command", "true")))
                        .leadersRole())
                .isEqualTo(Role.STANDBY_LEADER);
        assertThat(from(Map.of("standby_cluster", Map.of("port", ""))).leadersRole())
                .isEqualTo(Role.PRIMARY);
    }

    @Test
    void permanentSlotsArePhysicalByDefault() {
        Map<String, Object> slots = new TreeMap<>(Map.of(
                "a", 0,
                "b", Map.of(),
                "c", Map.of("type", "physical", "cluster_type", "primary"),
                "d", Map.of("type", "logical"),
                "e", Map.of("database", "app", "plugin", "pgoutput"),
                "f", Map.of("cluster_type", "standby")));
        slots.put("g", null);
        Settings s = from(Map.of("slots", slots));
        assertThat(s.permanentSlots().physical()).containsExactly("a", "b", "c", "g");
        assertThat(s.permanentSlots().logical()).containsOnlyKeys("e");
        assertThat(s.warnings()).anySatisfy(w -> assertThat(w).startsWith("Bad value for slot 'd'"));
        assertThat(from(Map.of("slots", slots, "standby_cluster", Map.of("host", "far")))
                        .permanentSlots()
                        .physical())
                .containsExactly("a", "b", "f", "g");
        assertThat(from(Map.of("slots", Map.of("a", 0), "permanent_slots", Map.of("b", 0)))
                        .permanentSlots()
                        .physical())
                .as("permanent_slots takes precedence over slots")
                .containsExactly("b");
    }

    @Test
    void anInvalidSlotDefinitionWarnsAndDropsNoSlot() {
        Settings s = from(Map.of("slots", new TreeMap<>(Map.of("Barman", 0, "a", 1, "b", Map.of("plugin", "x")))));
        assertThat(s.warnings())
                .containsExactly(
                        "Invalid permanent replication slot name 'Barman' in slots; it is not created."
                                + " Use 1 to 63 of the characters a-z, 0-9 and _.",
                        "Bad value for slot 'a' in slots: 1; it is not created. Write a:"
                                + " {type: physical}, or {type: logical, database: NAME, plugin: NAME}.",
                        "Bad value for slot 'b' in slots: {plugin=x}; it is not created. Write b:"
                                + " {type: physical}, or {type: logical, database: NAME, plugin: NAME}.");
        assertThat(s.permanentSlots().physical()).isEmpty();
        assertThat(s.permanentSlots().untouched()).contains("a");

        Settings list = from(Map.of("slots", List.of("barman")));
        assertThat(list.warnings())
                .containsExactly("slots is '[barman]', not a mapping; no permanent slot is created."
                        + " Write slots: {NAME: {type: physical}}.");
        assertThat(list.permanentSlots().untouched()).contains("barman");
    }

    @Test
    void aSlotIsIgnoredIfItMatchesAllPropertiesOfAnEntry() {
        PostgresView.Slot physical = slot("a", Optional.empty());
        PostgresView.Slot logical = slot("a", Optional.of(new PostgresView.Logical("app", "pgoutput", false, false)));
        assertIgnored(Map.of(), physical, logical);
        assertIgnored(Map.of("name", "a"), physical, logical);
        assertIgnored(Map.of("name", "a", "type", "physical"), physical);
        assertIgnored(Map.of("type", "logical"), logical);
        assertIgnored(Map.of("database", "app", "plugin", "pgoutput"), logical);
        assertIgnored(Map.of("name", "a", "database", "other"));
    }

    private static void assertIgnored(Map<String, Object> entry, PostgresView.Slot... expected) {
        Settings s = from(Map.of("ignore_slots", List.of(entry)));
        assertThat(List.of(
                                slot("a", Optional.empty()),
                                slot("a", Optional.of(new PostgresView.Logical("app", "pgoutput", false, false))))
                        .stream()
                        .filter(s::ignoresSlot))
                .containsExactly(expected);
    }

    private static PostgresView.Slot slot(String name, Optional<PostgresView.Logical> logical) {
        return new PostgresView.Slot(
                name, logical, false, Optional.empty(), false, false, false, Optional.empty(), Optional.empty());
    }

    @Test
    void anInvalidValueFallsBackToTheDefaultWithAWarning() {
        Settings s = from(Map.of("ttl", "soon", "member_slots_ttl", "-1", "postgresql", Map.of("parameters", "x")));
        assertThat(s.ttl()).isEqualTo(Duration.ofSeconds(30));
        assertThat(s.memberSlotsTtl()).isEqualTo(Duration.ofMinutes(30));
        assertThat(s.warnings()).hasSize(3);
    }

    @Test
    void unusedValuesAreValidatedToo() {
        Settings s = from(Map.of(
                "primary_race_backoff",
                "soon",
                "synchronous_node_count",
                -1,
                "check_timeline",
                "perhaps",
                "failsafe_mode",
                true,
                "synchronous_mode",
                "sometimes",
                "ignore_slots",
                List.of("x"),
                "postgresql",
                Map.of("use_slots", "maybe")));

        assertThat(s.warnings())
                .hasSize(6)
                .anySatisfy(w -> assertThat(w).startsWith("postgresql.use_slots is 'maybe'"))
                .anySatisfy(w -> assertThat(w).startsWith("synchronous_node_count is -1, below the minimum; using 0"));
        assertThat(s.useSlots()).isTrue();
    }

    @Test
    void aMalformedConfigurationIsRejectedAsAWhole() {
        assertThat(Settings.rejectionReason(new DynamicConfig(Map.of("ttl", "30s"))))
                .hasValueSatisfying(reason -> assertThat(reason).contains("ttl is '30s'"));
        assertThat(Settings.rejectionReason(new DynamicConfig(Map.of("postgresql", Map.of("parameters", List.of())))))
                .isPresent();
        assertThat(Settings.rejectionReason(new DynamicConfig(Map.of("postgresql", "x"))))
                .isPresent();
        assertThat(Settings.rejectionReason(
                        new DynamicConfig(Map.of("ttl", "30", "loop_wait", 1.2, "anything", "goes"))))
                .isEmpty();
    }

    @Test
    void localValuesOverrideDynamicOnes() {
        DynamicConfig dynamic =
                new DynamicConfig(Map.of("postgresql", Map.of("use_pg_rewind", false, "pg_ctl_timeout", 5, "a", "b")));
        Settings s = Settings.from(
                dynamic.withLocal(Map.of("use_pg_rewind", true, "pg_ctl_timeout", 7)), Settings.CONTRACT_SHORTEST_TTL);
        assertThat(s.usePgRewind()).isTrue();
        assertThat(s.replicaStartTimeout()).isEqualTo(Duration.ofSeconds(7));
        assertThat(s.postgres().dynamic()).containsEntry("a", "b");
        assertThat(dynamic.withLocal(Map.of())).isSameAs(dynamic);
    }

    @Test
    void parsesProgramOptionsAndWarnsAboutInvalidOnes() {
        Settings s = from(Map.of(
                "postgresql",
                Map.of(
                        "basebackup",
                        List.of(Map.of("max-rate", "10M"), Map.of("pgdata", "/x")),
                        "rewind",
                        Map.of("dry-run", true),
                        "pg_ctl_timeout",
                        "soon")));

        assertThat(s.postgres().options(Program.BASEBACKUP)).containsExactly("max-rate=10M");
        assertThat(s.postgres().options(Program.REWIND)).isEmpty();
        assertThat(s.replicaStartTimeout()).isEqualTo(Duration.ofSeconds(60));
        assertThat(s.warnings())
                .hasSize(3)
                .anySatisfy(w -> assertThat(w).startsWith("postgresql.basebackup has 'pgdata', "))
                .anySatisfy(w -> assertThat(w).startsWith("postgresql.rewind has 'dry-run', "))
                .anySatisfy(w ->
                        assertThat(w).isEqualTo("postgresql.pg_ctl_timeout is 'soon', not a whole number; using 60."));
    }

    @Test
    void hugeTimersDoNotOverflow() {
        Settings s = from(Map.of("retry_timeout", Long.MAX_VALUE / 2 + 1, "member_slots_ttl", "99999999999d"));
        assertThat(s.loopWait().plus(s.retryTimeout().multipliedBy(2))).isLessThanOrEqualTo(s.ttl());
        assertThat(s.memberSlotsTtl()).isEqualTo(Duration.ofMinutes(30));
        assertThat(s.warnings()).anySatisfy(line -> assertThat(line)
                .startsWith("retry_timeout is 4611686018427387904, above the maximum"));
    }

    @Test
    void acceptsTheSettingsOfAStandbyLeader() {
        assertThat(from(Map.of("postgresql", Map.of("pg_hba_standby_leader", List.of("a"))))
                        .warnings())
                .isEmpty();
    }

    @Test
    void slotSettingsThatCannotTakeEffectAreNamed() {
        assertThat(from(Map.of("postgresql", Collections.singletonMap("use_slots", null)))
                        .warnings())
                .isEmpty();
        Map<String, Object> slots = Map.of("e", Map.of("database", "app", "plugin", "pgoutput"));
        assertThat(from(Map.of("slots", slots, "postgresql", Map.of("use_slots", false)))
                        .warnings())
                .anyMatch(warning -> warning.contains("[e] need postgresql.use_slots"));
        assertThat(from(Map.of("manage_synchronized_standby_slots", true)).warnings())
                .anyMatch(warning -> warning.contains("no effect without synchronous_mode"));
        assertThat(from(Map.of("manage_synchronized_standby_slots", true, "synchronous_mode", "quorum"))
                        .warnings())
                .isEmpty();
    }
}
