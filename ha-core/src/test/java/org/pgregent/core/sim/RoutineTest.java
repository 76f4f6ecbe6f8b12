package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.MaintenanceMarks;

/** Tests maintenance marks and the end of a restart of the agents. The simulator checks its invariants throughout. */
@Tag("simulator")
class RoutineTest {
    private static final long SECOND = 1_000_000_000L;
    private static final String QUORUM = "quorum,no-strict";

    private SimCluster cluster;
    private SimNode leader;
    private List<SimNode> standbys;

    @ParameterizedTest
    @ValueSource(strings = {"off", "on,no-strict", QUORUM})
    void aFailoverSucceedsAlthoughAllStandbysAreInMaintenance(String mode) {
        begin(mode);
        mark(standbys);
        leader.crashMachine();
        run(30);
        assertThat(cluster.primary().orElseThrow()).isIn(standbys);
    }

    @ParameterizedTest
    @ValueSource(strings = {"on,no-strict", QUORUM})
    void noCommitWaitsForANodeInMaintenance(String mode) {
        begin(mode);
        for (SimNode standby : standbys) {
            mark(List.of(standby));
            assertThat(cluster.dcs().text(SimCluster.BASE + "/sync").orElseThrow())
                    .doesNotContain(standby.name(), "null");
        }
    }

    @Test
    void thatHoldsEvenIfTwoStandbysAreWanted() {
        begin(QUORUM);
        cluster.operator().set("synchronous_node_count", 2);
        mark(standbys.subList(0, 1));
        assertThat(cluster.dcs().text(SimCluster.BASE + "/sync").orElseThrow())
                .doesNotContain(standbys.get(0).name(), "null");
    }

    /** The timers are those of {@code regent init}. {@code bin/bench init} does the same to real processes. */
    @Test
    void aMachineThatFreezesForFourSecondsStaysThePrimary() {
        begin(QUORUM + ",failsafe");
        long postmaster = leader.postgres().postmaster;
        for (int round = 0; round < 10; round++) {
            cluster.scheduler().runUntil(cluster.scheduler().now() + round * SECOND / 10);
            leader.freezeMachine(cluster.scheduler().now() + 4 * SECOND);
            run(20);
        }
        assertThat(cluster.primary()).contains(leader);
        assertThat(leader.postgres().postmaster).isEqualTo(postmaster);
    }

    @Test
    void anAgentThatDiesAsItsPauseEndsLeavesNoSecondPrimary() {
        endPauseAndDie(true);
        assertThat(cluster.primary().orElseThrow()).isIn(standbys);
        assertThat(leader.postgres().acceptsWrites()).isFalse();
    }

    @Test
    void itWouldLeaveOneIfItHadNotResumedFirst() {
        assertThatThrownBy(() -> endPauseAndDie(false)).hasMessageContaining("lease");
    }

    @Test
    void aPrimaryThatCrashesInThatPauseIsStartedInPlace() {
        begin("off");
        cluster.operator().set(AgentRestart.KEY, Map.of("director", leader.name()));
        cluster.operator().set("pause", "on");
        run(3);
        leader.postgres().kill("a crash");
        run(2);
        cluster.operator().set("pause", false);
        run(30);
        assertThat(cluster.primary()).contains(leader);
    }

    private void endPauseAndDie(boolean resumesFirst) {
        begin(QUORUM);
        cluster.operator().set("pause", "on");
        run(10);
        cluster.operator().set(AgentRestart.KEY, Map.of("director", leader.name(), "resuming", resumesFirst));
        run(3);
        leader.terminateAgent();
        cluster.operator().set("pause", false);
        run(60);
    }

    private void begin(String mode) {
        cluster = new SimCluster(Setup.quiet(1, mode, 9, 1, 3, 1), Mutant.NONE.agents()::apply, Mutant.NONE, true);
        cluster.begin();
        run(45);
        leader = cluster.primary().orElseThrow();
        standbys = cluster.nodes().stream().filter(node -> node != leader).toList();
    }

    private void mark(List<SimNode> nodes) {
        cluster.operator()
                .set(MaintenanceMarks.KEY, nodes.stream().collect(Collectors.toMap(SimNode::name, node -> "member")));
        run(10);
    }

    private void run(int seconds) {
        cluster.scheduler().runUntil(cluster.scheduler().now() + seconds * SECOND);
    }

    @AfterEach
    void stop() {
        cluster.scheduler().close();
    }
}
