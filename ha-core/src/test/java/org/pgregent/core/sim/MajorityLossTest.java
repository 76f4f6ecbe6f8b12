package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** Lost machines return after {@code regent recover}. {@code bin/simulate --recoveries} runs more seeds. */
@Tag("simulator")
class MajorityLossTest {
    @Test
    void theLostMachinesStopAndTheSurvivorLeads() {
        Optional<Simulation.Result> failed = new Runs(
                        2,
                        seed -> SimulationTest.of(seed).losingTheMajority(true).run())
                .untilFirstFailure(1, 20, result -> {});
        assertThat(failed).as(() -> failed.orElseThrow().report(80)).isEmpty();
    }
}
