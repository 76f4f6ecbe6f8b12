package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Runs the production agent with 100 seeds, each with ten simulated minutes of faults. {@code bin/simulate} runs any
 * number of seeds.
 */
@Tag("simulator")
class SimulationTest {

    static final int SEEDS = 100;
    private static final int SAMPLE = 12;

    private static Set<String> firstRules;

    static Simulation of(long seed) {
        return Simulation.of(seed)
                .during(Fault.covered(), Duration.ofMinutes(10))
                .converges(Duration.ofMinutes(3));
    }

    @Test
    void invariantsHoldUnderRandomFaultsAndTheClusterRecovers() {
        rulesOfTheFirstSeeds();
    }

    /** Runs the first seeds, once per JVM. */
    static synchronized Set<String> rulesOfTheFirstSeeds() {
        if (firstRules == null) {
            firstRules = assertPasses(1, SEEDS);
        }
        return firstRules;
    }

    /** Runs the seeds, and returns the rules that made a decision. */
    static Set<String> assertPasses(int first, int seeds) {
        long[] sums = new long[6];
        Set<String> decided = new TreeSet<>();
        Optional<Simulation.Result> failed = new Runs(2, seed -> of(seed).run())
                .untilFirstFailure(first, seeds, result -> {
                    sums[0] += result.leaders();
                    sums[1] += result.acknowledged();
                    sums[2] += result.handOvers();
                    sums[3] += result.handedOver();
                    sums[4] += result.restarted();
                    sums[5] += result.reinits();
                    decided.addAll(result.rules());
                });
        assertThat(failed).as(() -> failed.orElseThrow().report(60)).isEmpty();
        assertThat(sums[0])
                .as("leader changes; too few mean that the faults have no effect")
                .isGreaterThan(seeds);
        assertThat(sums[1])
                .as("acknowledged writes; too few mean that data loss would go unnoticed")
                .isGreaterThan(seeds * 1000L);
        assertThat(sums[2]).as("requested switchovers and failovers").isGreaterThan(seeds);
        assertThat(sums[4]).as("requested restarts").isGreaterThan(seeds);
        assertThat(sums[5]).as("requested reinits").isGreaterThan(seeds / 5);
        assertThat(sums[3])
                .as("completed switchovers and failovers, out of " + sums[2])
                .isGreaterThan(sums[2] * 9 / 10);
        return decided;
    }

    /**
     * The simulator tolerates a cluster without a primary only for the reasons in {@code Liveness.REASONS}, so
     * {@code docs/failures.md} must list each of them.
     */
    @Test
    void theReasonsForHavingNoPrimaryAreDocumented() throws IOException {
        assertThat(Files.readString(Path.of("../docs/failures.md"))).contains(Liveness.REASONS);
    }

    /**
     * Another JVM has different identity hash codes and a different iteration order of {@code Set.of}, and has not run
     * the other tests. The simulation must not depend on any of that.
     */
    @Test
    void theSameSeedProducesTheSameTraceInAnotherJvm() throws IOException, InterruptedException {
        List<String> here = new ArrayList<>();
        for (long seed = 1; seed <= SAMPLE; seed++) {
            Simulation.Result result = of(seed).run();
            here.add("%d %x %x".formatted(seed, result.traceHash(), result.decisionsHash()));
        }
        Process other = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-XX:TieredStopAtLevel=1",
                        "-XX:+UseSerialGC",
                        "-cp",
                        System.getProperty("java.class.path"),
                        SimulateMain.class.getName(),
                        "--hashes",
                        "--seeds",
                        Integer.toString(SAMPLE))
                .redirectError(ProcessBuilder.Redirect.DISCARD)
                .start();
        String there = new String(other.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertThat(other.waitFor()).isZero();
        assertThat(there.lines().toList()).isEqualTo(here);
    }
}
