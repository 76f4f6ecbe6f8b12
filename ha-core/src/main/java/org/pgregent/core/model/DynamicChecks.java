package org.pgregent.core.model;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.ProgramOptions.Program;

final class DynamicChecks {

    /** An invalid value for one of these keys rejects the whole configuration, as no safe value can be guessed. */
    private static final List<NumberKey> TIMERS = List.of(NumberKey.TTL, NumberKey.LOOP_WAIT, NumberKey.RETRY_TIMEOUT);

    private static final List<FlagKey> BOOLEANS = List.of(
            FlagKey.PAUSE,
            FlagKey.CHECK_TIMELINE,
            FlagKey.FAILSAFE_MODE,
            FlagKey.SYNCHRONOUS_MODE_STRICT,
            FlagKey.MANAGE_SYNCHRONIZED_STANDBY_SLOTS);

    private static final List<FlagKey> POSTGRESQL_BOOLEANS = List.of(
            FlagKey.USE_PG_REWIND,
            FlagKey.USE_SLOTS,
            FlagKey.REMOVE_ON_REWIND_FAILURE,
            FlagKey.REMOVE_ON_DIVERGED_TIMELINES);

    private DynamicChecks() {}

    /**
     * Returns the reason for rejecting the timers and the postgresql section, if any. The previous ones then stay in
     * effect.
     */
    static Optional<String> rejectionReason(DynamicConfig config) {
        for (NumberKey key : TIMERS) {
            Object value = config.document().get(key.name());
            if (value != null && Conversions.integer(value, "").isEmpty()) {
                return Optional.of(key.path() + " is '" + value
                        + "', not a whole number of seconds: write it without a unit, such as 30");
            }
        }
        Object postgresql = config.document().get("postgresql");
        if (postgresql != null && !(postgresql instanceof Map)) {
            return Optional.of("postgresql is not a mapping: write its settings as indented 'key: value' lines");
        }
        Object parameters = config.section("postgresql").get("parameters");
        if (parameters != null && !(parameters instanceof Map)) {
            return Optional.of(
                    "postgresql.parameters is not a mapping of names to values: write one 'name: value' per line");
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
            warnings.add("synchronous_mode is '" + mode + "', but must be on, off or quorum; using off.");
        }
        CrossSite.unsupportedIn(config).map(CrossSite::problemAndRemedy).ifPresent(warnings::add);
        StandbyCluster.of(config).ifPresent(standby -> warnings.addAll(standby.warnings()));
        PermanentSlots slots = PermanentSlots.of(config);
        warnings.addAll(slots.warnings());
        boolean useSlots = FlagKey.USE_SLOTS.in(config.section("postgresql"));
        if (!slots.logical().isEmpty() && !useSlots) {
            warnings.add("the logical slots %s need postgresql.use_slots; they are neither created nor copied."
                    .formatted(slots.logical().keySet()));
        }
        boolean synchronous = mode != null && Conversions.bool(mode).orElse(true);
        if (FlagKey.MANAGE_SYNCHRONIZED_STANDBY_SLOTS.in(config.document()) && !(useSlots && synchronous)) {
            warnings.add("manage_synchronized_standby_slots has no effect"
                    + " without synchronous_mode and postgresql.use_slots.");
        }
        Object ignored = config.document().get("ignore_slots");
        if (ignored != null && !isListOfMappings(ignored)) {
            warnings.add("ignore_slots must be a list of mappings; entries that are not mappings have no effect.");
        }
        Map<String, Object> postgresql = config.section("postgresql");
        for (Program program : List.of(Program.BASEBACKUP, Program.REWIND)) {
            ProgramOptions.of(program, postgresql).refused().forEach(why -> warnings.add(why + "; it is ignored."));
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
                warnings.add(key.path() + " is '" + value + "', but must be true or false; it is ignored.");
            }
        }
    }
}
