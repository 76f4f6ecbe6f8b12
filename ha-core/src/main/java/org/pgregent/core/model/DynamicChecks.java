package org.pgregent.core.model;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.core.model.ProgramOptions.Program;

/**
 * What is to be said of a dynamic configuration beside the values {@link Settings} reads: whether it can be used at all, values
 * that make no sense, and what nothing here acts on yet.
 */
final class DynamicChecks {

    /** If one of these keys has an unusable value, the whole new document is refused, because the wish behind it is unknown. */
    private static final List<NumberKey> TIMERS = List.of(NumberKey.TTL, NumberKey.LOOP_WAIT, NumberKey.RETRY_TIMEOUT);

    private static final List<FlagKey> BOOLEANS =
            List.of(FlagKey.PAUSE, FlagKey.CHECK_TIMELINE, FlagKey.FAILSAFE_MODE, FlagKey.SYNCHRONOUS_MODE_STRICT);

    private static final List<FlagKey> POSTGRESQL_BOOLEANS = List.of(
            FlagKey.USE_PG_REWIND,
            FlagKey.USE_SLOTS,
            FlagKey.REMOVE_ON_REWIND_FAILURE,
            FlagKey.REMOVE_ON_DIVERGED_TIMELINES);

    /** Nothing reads them from the cluster's configuration yet. */
    private static final List<String> POSTGRESQL_UNUSED =
            List.of("parameters_standby_leader", "pg_hba_standby_leader", "pg_ident_standby_leader");

    private DynamicChecks() {}

    /** Why the document as a whole cannot be used; the one before it stays in force then. */
    static Optional<String> refusal(DynamicConfig config) {
        for (NumberKey key : TIMERS) {
            Object value = config.document().get(key.name());
            if (value != null && Conversions.integer(value, "").isEmpty()) {
                return Optional.of(key.path() + " is '" + value
                        + "', not a whole number of seconds: write it without a unit, such as 30");
            }
        }
        Object postgresql = config.document().get("postgresql");
        if (postgresql != null && !(postgresql instanceof Map)) {
            return Optional.of("postgresql is not a mapping: write its keys below it");
        }
        Object parameters = config.section("postgresql").get("parameters");
        if (parameters != null && !(parameters instanceof Map)) {
            return Optional.of("postgresql.parameters is not a mapping of names to values: write one parameter a line");
        }
        return Optional.empty();
    }

    static List<String> warnings(DynamicConfig config) {
        List<String> warnings = new ArrayList<>();

        booleans(config.document(), BOOLEANS, warnings);
        booleans(config.section("postgresql"), POSTGRESQL_BOOLEANS, warnings);
        Object mode = config.document().get("synchronous_mode");
        if (mode != null
                && Conversions.bool(mode).isEmpty()
                && !mode.toString().toLowerCase(Locale.ROOT).equals("quorum")) {
            warnings.add("synchronous_mode is '" + mode + "', neither on, off nor quorum; it counts as off.");
        }
        List<String> unsupported = unsupported(config);
        if (!unsupported.isEmpty()) {
            warnings.add(
                    String.join(", ", unsupported)
                            + " in the cluster's configuration comes with a later version. A primary that runs goes on as it is, but no other"
                            + " node with this program takes over from it. Remove it from the configuration, or keep an agent of Patroni.");
        }
        warnings.addAll(PermanentSlots.of(config).warnings());
        Object ignored = config.document().get("ignore_slots");
        if (ignored != null && !isListOfMappings(ignored)) {
            warnings.add("ignore_slots is not a list of mappings; what is none is not used.");
        }
        Map<String, Object> postgresql = config.section("postgresql");
        for (Program program : List.of(Program.BASEBACKUP, Program.REWIND)) {
            ProgramOptions.of(program, postgresql).refused().forEach(why -> warnings.add(why + "; it is not used."));
        }
        List<String> unused = POSTGRESQL_UNUSED.stream()
                .filter(key -> postgresql.get(key) != null)
                .map(key -> "postgresql." + key)
                .toList();
        if (!unused.isEmpty()) {
            warnings.add("the cluster's configuration has " + String.join(", ", unused)
                    + ", which nothing reads from there yet; it is not used.");
        }
        return warnings;
    }

    private static boolean isListOfMappings(Object value) {
        return value instanceof List<?> list && list.stream().allMatch(Map.class::isInstance);
    }

    private static void booleans(Map<String, Object> section, List<FlagKey> keys, List<String> warnings) {
        for (FlagKey key : keys) {
            Object value = section.get(key.name());
            if (value != null && Conversions.bool(value).isEmpty()) {
                warnings.add(key.path() + " is '" + value + "', neither true nor false; it is not used.");
            }
        }
    }

    static boolean isStandbyCluster(DynamicConfig config) {
        Map<String, Object> standby = config.section("standby_cluster");
        return Stream.of("host", "port", "restore_command")
                .map(standby::get)
                .anyMatch(value -> value != null && !value.toString().isEmpty());
    }

    /** Keys whose meaning cannot be honoured yet and must not be passed over. */
    static List<String> unsupported(DynamicConfig config) {
        List<String> found = new ArrayList<>();
        if (isStandbyCluster(config)) {
            found.add("standby_cluster");
        }
        found.addAll(PermanentSlots.of(config).unsupported());
        return found;
    }
}
