package org.pgregent.rest.metrics;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.stop.Phase;
import org.pgregent.core.stop.PlannedStop;
import org.pgregent.core.stop.Purpose;
import org.pgregent.operations.health.Cycles;
import org.pgregent.rest.FakeClusterOperations;
import org.pgregent.rest.Statuses;
import org.pgregent.rest.metrics.LeaderChangeTimings.Kind;
import org.pgregent.rest.metrics.LeaderChangeTimings.LeaderChange;

class LeaderChangeTimingsTest {

    private static final PostgresView PRIMARY = Statuses.primary().postgres();
    private static final PostgresView REPLICA = Statuses.replica().postgres();

    private FakeClusterOperations operations;
    private LeaderChangeTimings timings;
    private String me;

    @BeforeEach
    void n0Leads() throws IOException {
        operations = new FakeClusterOperations("01-three-nodes-store.json");
        observeAs("n1");
    }

    private void observeAs(String name) {
        me = name;
        timings = new LeaderChangeTimings(new NodeName(name));
        runCycle(0, "n0", name.equals("n0") ? PRIMARY : REPLICA);
    }

    private void runCycle(int millis, String leader, PostgresView postgres) {
        runCycle(millis, leader, postgres, Optional.empty());
    }

    private void runCycle(int millis, String leader, PostgresView postgres, Optional<Phase> phase) {
        if (leader.isEmpty()) {
            operations.keys.remove(FakeClusterOperations.BASE + "/leader");
        } else {
            operations.set("leader", leader);
        }
        timings.onCycle(Cycles.at(
                millis,
                me,
                operations.read().orElseThrow(),
                postgres,
                phase.map(p -> new PlannedStop(Purpose.SWITCHOVER, p, "1", 0, Optional.empty()))));
    }

    private static Map.Entry<String, Duration> took(String phase, int millis) {
        return Map.entry(phase, Duration.ofMillis(millis));
    }

    @Test
    void aFailoverIsTheTimeWithoutALeaderAndThePromotion() {
        runCycle(1_000, "", REPLICA);
        runCycle(1_200, "", REPLICA);
        runCycle(1_500, "n1", REPLICA);
        assertThat(timings.last()).isEmpty();
        runCycle(2_100, "n1", PRIMARY);

        LeaderChange last = timings.last().get(Kind.FAILOVER);
        assertThat(last.phases()).containsExactly(took("without_leader", 500), took("promote", 600));
        assertThat(last.from()).isEqualTo("n0");
        assertThat(last.to()).isEqualTo("n1");
        assertThat(last.total()).isEqualTo(Duration.ofMillis(1_100));
        runCycle(9_000, "n1", PRIMARY);
        assertThat(timings.last()).hasSize(1).containsValue(last);
    }

    @Test
    void theOldLeaderMeasuresItsPartOfASwitchover() {
        observeAs("n0");
        operations.set("failover", "{\"leader\": \"n0\", \"member\": \"n1\"}");
        runCycle(1_000, "n0", PRIMARY, Optional.of(Phase.CHECKPOINT));
        runCycle(1_100, "n0", PRIMARY, Optional.of(Phase.STOP));
        runCycle(1_300, "n0", REPLICA, Optional.of(Phase.CONFIRM));
        runCycle(1_400, "", REPLICA);
        operations.set("failover", "{}");
        operations.set("members/n1", "{\"role\": \"primary\", \"state\": \"running\"}");
        runCycle(1_900, "n1", REPLICA);

        assertThat(timings.last()).containsOnlyKeys(Kind.SWITCHOVER);
        assertThat(timings.last().get(Kind.SWITCHOVER).phases())
                .containsExactly(
                        took("checkpoint", 100),
                        took("stop", 200),
                        took("confirm", 100),
                        took("without_leader", 500),
                        took("promote", 0));
    }

    @Test
    void aCancelledChangeOfLeaderIsNotCounted() {
        observeAs("n0");
        runCycle(1_000, "n0", PRIMARY, Optional.of(Phase.CHECKPOINT));
        runCycle(1_100, "n0", PRIMARY, Optional.of(Phase.TAKE_BACK));
        runCycle(1_200, "n0", PRIMARY);
        assertThat(timings.last()).isEmpty();
        runCycle(2_000, "", PRIMARY);
        runCycle(2_500, "n0", PRIMARY);
        assertThat(timings.last().get(Kind.FAILOVER).phases())
                .containsExactly(took("without_leader", 500), took("promote", 0));
    }

    @Test
    void aClustersFirstLeaderIsNoFailover() {
        timings = new LeaderChangeTimings(new NodeName("n1"));
        runCycle(1_000, "", REPLICA);
        runCycle(2_000, "n1", PRIMARY);
        assertThat(timings.last()).isEmpty();
    }
}
