package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;

/** Each of these mistakes must be found by the invariant that forbids it. This shows that the simulation can find errors. */
class MutantsTest {

    private static final int SEEDS_MAX = 1500;

    /**
     * The first seed to try for mistakes that few seeds find. If that seed no longer finds the mistake, the next ones are tried.
     */
    private static final Map<String, Integer> FIRST_SEEDS = Map.ofEntries(
            Map.entry("promotes-beside-the-record", 919),
            Map.entry("forgets-the-order", 381),
            Map.entry("timeline-number-given-twice", 242),
            Map.entry("released-unseen", 136),
            Map.entry("seen-stopped-too-early", 98),
            Map.entry("nobody-races", 53),
            Map.entry("reads-the-past", 54),
            Map.entry("promotes-in-pause", 92),
            Map.entry("hands-over-unconfirmed", 31),
            Map.entry("pause-overlooked", 21),
            Map.entry("former-lease-ended", 14),
            Map.entry("elects-on-old-answers", 15),
            Map.entry("believes-a-wiped-store", 15),
            Map.entry("silence-taken-for-death", 11),
            Map.entry("leads-from-behind", 10),
            Map.entry("restarts-whoever-leads-by-now", 16),
            Map.entry("copies-over-the-leader", 11),
            Map.entry("demotes-in-fair-weather", 42),
            Map.entry("stops-at-once", 31),
            Map.entry("sync-members", 1_000_056),
            Map.entry("sync-votes", 1_000_029),
            Map.entry("sync-copy", 1_000_038),
            Map.entry("sync-last-check", 1_000_121),
            Map.entry("sync-never-empty", 1_000_014),
            Map.entry("sync-gate-restart", 1_000_014));

    @TestFactory
    Stream<DynamicTest> isFound() {
        return Mutants.all().stream()
                .filter(mutant -> !SyncStoriesTest.tellsOf(mutant))
                .map(mutant -> DynamicTest.dynamicTest(mutant.name() + ": " + mutant.mistake(), () -> find(mutant)));
    }

    /** The mode in which the mistake matters. */
    private static String modeFor(Mutant mutant) {
        return switch (mutant.name()) {
            case "sync-map" -> "synchronous,failsafe";
            case "sync-members" -> "on,no-failsafe";
            case "sync-votes", "sync-outsider", "sync-abstains-for-ever" -> "quorum,no-failsafe";
            case "sync-never-empty", "sync-gate-restart", "sync-gate-promotion", "sync-new-line" ->
                "strict,no-failsafe";
            default ->
                mutant.name().startsWith("sync-")
                        ? "synchronous,no-failsafe"
                        : FailsafeMutants.all().contains(mutant) ? "off,failsafe" : Mode.PLAIN;
        };
    }

    private static void find(Mutant mutant) {
        TreeSet<String> others = new TreeSet<>();
        int first = FIRST_SEEDS.getOrDefault(mutant.name(), FailsafeMutants.FIRST_SEEDS.getOrDefault(mutant.name(), 1));
        Optional<Simulation.Result> found = new Runs(2, seed -> SimulationTest.of(seed)
                        .mode(modeFor(mutant))
                        .with(mutant)
                        .run())
                .untilFirst(first, SEEDS_MAX, mutant::isFoundIn, result -> result.violation()
                        .map(Violation::invariant)
                        .ifPresent(others::add));
        assertThat(found)
                .as(
                        "%s is not found by %s in %d seeds, but by %s",
                        mutant.name(), mutant.invariant(), SEEDS_MAX, others)
                .isPresent();
        System.out.printf(
                "%-32s found by %s in seed %d%n",
                mutant.name(), mutant.invariant(), found.get().seed());
    }

    /** Every name of an invariant is a constant of {@link Invariant}. */
    @Test
    void breakEveryInvariant() throws IllegalAccessException {
        TreeSet<String> invariants = new TreeSet<>();
        for (Field field : Invariant.class.getDeclaredFields()) {
            if (Modifier.isStatic(field.getModifiers()) && field.getType().equals(String.class)) {
                invariants.add((String) field.get(null));
            }
        }
        assertThat(Mutants.all().stream().map(Mutant::invariant).collect(Collectors.toSet()))
                .as("an invariant that no mistake breaks may be one that cannot fail")
                .isEqualTo(invariants);
    }

    @Test
    void haveDifferentNames() {
        assertThat(new HashSet<>(Mutants.names()))
                .hasSameSizeAs(Mutants.names())
                .hasSizeGreaterThanOrEqualTo(12);
    }
}
