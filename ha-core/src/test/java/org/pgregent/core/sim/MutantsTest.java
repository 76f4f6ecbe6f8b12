package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;

/** Each of these mistakes must be found by the invariant that forbids it. This shows that the simulation can find errors. */
class MutantsTest {

    private static final int SEEDS_MAX = 1500;

    private static final Path RARE = Path.of("src/test/resources/rare-mutants.txt");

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

    /** The first seed and the faults, if the mutant is listed as rare. */
    private static List<String> hints(Mutant mutant) throws IOException {
        return Files.readAllLines(RARE).stream()
                .filter(line -> line.startsWith(mutant.name() + " "))
                .flatMap(line -> Stream.of(line.split(" +")).skip(1))
                .toList();
    }

    private static Simulation simulation(Mutant mutant, List<String> hints, long seed) {
        Simulation simulation = SimulationTest.of(seed).mode(modeFor(mutant)).with(mutant);
        Set<Fault> faults = hints.stream().skip(1).map(Fault::valueOf).collect(Collectors.toSet());
        // A missing primary counts only after a time without faults.
        boolean needsPeace =
                Set.of(Invariant.LEADER_IN_TIME, Invariant.SYNC_ELECTS).contains(mutant.invariant());
        return faults.isEmpty()
                ? simulation
                : simulation.nodes(3).focusedOn(faults, Duration.ofSeconds(needsPeace ? 120 : 10));
    }

    private static void find(Mutant mutant) throws IOException {
        TreeSet<String> others = new TreeSet<>();
        List<String> hints = hints(mutant);
        int first = hints.isEmpty() ? 1 : Integer.parseInt(hints.get(0));
        Optional<Simulation.Result> found = new Runs(
                        2, seed -> simulation(mutant, hints, seed).run())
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
