package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/**
 * Tests a primary whose whole machine freezes. The guard process freezes too, so only a hardware watchdog can stop
 * PostgreSQL before another node is promoted.
 */
@Tag("simulator")
class FrozenMachineTest {

    private static final long SECOND = 1_000_000_000L;

    private final SimCluster cluster = new SimCluster(Setup.quiet(1, 30, 10, 10, 0), RealAgent::new, Mutant.NONE, true);

    @AfterEach
    void end() {
        cluster.scheduler().close();
    }

    private SimNode leader(boolean watchdogs) {
        cluster.nodes().forEach(node -> node.guard().watchdog.present = watchdogs);
        cluster.begin();
        cluster.scheduler().runUntil(60 * SECOND);
        return cluster.primary().orElseThrow();
    }

    @Test
    void withoutAWatchdogThereIsASecondPrimary() {
        leader(false).freezeMachine(120 * SECOND);
        assertThatThrownBy(() -> cluster.scheduler().runUntil(150 * SECOND))
                .isInstanceOf(Violation.class)
                .hasMessageStartingWith(Invariant.ONE_PRIMARY);
    }

    @Test
    void aWatchdogResetsTheMachineBeforeAnotherNodeLeads() {
        SimNode frozen = leader(true);
        frozen.freezeMachine(120 * SECOND);
        cluster.scheduler().runUntil(150 * SECOND);
        assertThat(cluster.primary().orElseThrow()).isNotSameAs(frozen);
        assertThat(cluster.nodes())
                .filteredOn(node -> node.guard().watchdog.resets > 0)
                .containsExactly(frozen);
    }
}
