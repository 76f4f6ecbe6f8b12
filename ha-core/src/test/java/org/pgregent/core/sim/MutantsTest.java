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
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;

/**
 * Checks that every mutant (a deliberate bug) is detected by its invariant. This shows that the simulation can find
 * bugs.
 */
@Tag("simulator")
class MutantsTest {

    private static final int SEEDS_MAX = Integer.getInteger("pgregent.seeds", 1500);

    private static final Path RARE = Path.of("src/test/resources/rare-mutants.txt");

    @TestFactory
    Stream<DynamicTest> everyMutantIsDetected() {
        return Mutants.all().stream()
                .filter(mutant -> !SyncScenariosTest.covers(mutant))
                .map(mutant ->
                        DynamicTest.dynamicTest(mutant.name() + ": " + mutant.description(), () -> find(mutant)));
    }

    /** Returns the synchronous and failsafe settings under which this deliberate bug has an effect. */
    private static String modeFor(Mutant mutant) {
        return switch (mutant.name()) {
            case "sync-map" -> "synchronous,failsafe";
            // In asynchronous mode, a successor within maximum_lag_on_failover suffices.
            case "shutdown-skips-wal-wait" -> "synchronous,no-failsafe";
            case "sync-members" -> "on,no-failsafe";
            case "sync-votes", "sync-outsider", "sync-no-primary-conninfo" -> "quorum,no-failsafe";
            case "sync-never-empty", "sync-gate-restart", "sync-gate-promotion", "sync-new-line" ->
                "strict,no-failsafe";
            default ->
                mutant.name().startsWith("sync-")
                        ? "synchronous,no-failsafe"
                        : FailsafeMutants.all().contains(mutant) ? "off,failsafe" : Mode.PLAIN;
        };
    }

    /**
     * Returns the first seed to try and the faults to inject for a deliberate bug that few seeds expose. Returns an
     * empty list if {@code rare-mutants.txt} does not list the bug.
     */
    private static List<String> hints(Mutant mutant) throws IOException {
        return Files.readAllLines(RARE).stream()
                .filter(line -> line.startsWith(mutant.name() + " "))
                .flatMap(line -> Stream.of(line.split(" +")).skip(1))
                .toList();
    }

    private static Simulation simulation(Mutant mutant, List<String> hints, long seed) {
        Simulation simulation = SimulationTest.of(seed)
                .mode(modeFor(mutant))
                .with(mutant)
                .losingTheMajority(MajorityLoss.MUTANTS.contains(mutant))
                .replacingData(GenerationMutants.ALL.contains(mutant));
        Set<Fault> faults = hints.stream().skip(1).map(Fault::valueOf).collect(Collectors.toSet());
        // A missing primary is reported only after a period without faults, so inject faults less often for bugs that
        // prevent an election.
        boolean needsQuietPeriods =
                Set.of(Invariant.LEADER_IN_TIME, Invariant.SYNC_ELECTS).contains(mutant.invariant());
        return faults.isEmpty()
                ? simulation
                : simulation.nodes(3).focusedOn(faults, Duration.ofSeconds(needsQuietPeriods ? 120 : 10));
    }

    /**
     * Most mutants are detected by their first seed, so bin/test runs several mutants in parallel, and not their seeds.
     */
    private static void find(Mutant mutant) throws IOException {
        TreeSet<String> others = new TreeSet<>();
        List<String> hints = hints(mutant);
        int first = hints.isEmpty() ? 1 : Integer.parseInt(hints.get(0));
        Optional<Simulation.Result> found = new Runs(
                        1, seed -> simulation(mutant, hints, seed).run())
                .untilFirst(first, SEEDS_MAX, mutant::isFoundIn, result -> result.violation()
                        .map(Violation::invariant)
                        .ifPresent(others::add));
        assertThat(found)
                .as(
                        "%s did not violate %s in %d seeds; it violated %s",
                        mutant.name(), mutant.invariant(), SEEDS_MAX, others)
                .isPresent();
        System.out.printf(
                "%-33s detected by %s in seed %d%n",
                mutant.name(), mutant.invariant(), found.get().seed());
    }

    /**
     * Each invariant needs a deliberate bug that violates it, to show that its check works. The invariants are found by
     * reflection, as the String constants of {@link Invariant}.
     */
    @Test
    void everyInvariantHasAMutant() throws IllegalAccessException {
        TreeSet<String> invariants = new TreeSet<>();
        for (Field field : Invariant.class.getDeclaredFields()) {
            if (Modifier.isStatic(field.getModifiers()) && field.getType().equals(String.class)) {
                invariants.add((String) field.get(null));
            }
        }
        assertThat(Mutants.all().stream().map(Mutant::invariant).collect(Collectors.toSet()))
                .as("invariants that a mutant violates; the check of any other invariant is untested")
                .isEqualTo(invariants);
    }

    @Test
    void mutantNamesAreUnique() {
        assertThat(new HashSet<>(Mutants.names()))
                .hasSameSizeAs(Mutants.names())
                .hasSizeGreaterThanOrEqualTo(12);
    }
}
