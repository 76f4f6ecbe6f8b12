package org.pgregent.launcher.rest;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.pgregent.core.decide.HandoverMemory;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresView;
import org.pgregent.launcher.rest.Turnovers.Kind;
import org.pgregent.launcher.rest.Turnovers.Turnover;

class TurnoversTest {

    private static final PostgresView PRIMARY = Statuses.primary().postgres();
    private static final PostgresView REPLICA = Statuses.replica().postgres();

    private FakeDesk desk;
    private Turnovers turnovers;
    private String me;

    @BeforeEach
    void n0Leads() throws IOException {
        desk = new FakeDesk("01-three-nodes-store.json");
        as("n1");
    }

    private void as(String name) {
        me = name;
        turnovers = new Turnovers(new NodeName(name));
        pass(0, "n0", name.equals("n0") ? PRIMARY : REPLICA);
    }

    private void pass(int millis, String leader, PostgresView postgres) {
        pass(millis, leader, postgres, Optional.empty());
    }

    private void pass(int millis, String leader, PostgresView postgres, Optional<HandoverMemory.Phase> phase) {
        if (leader.isEmpty()) {
            desk.keys.remove(FakeDesk.BASE + "/leader");
        } else {
            desk.set("leader", leader);
        }
        turnovers.onPass(Passes.at(
                millis,
                me,
                desk.read().orElseThrow(),
                postgres,
                phase.map(p -> new HandoverMemory.Progress("1", p, 0, Optional.empty()))));
    }

    private static Map.Entry<String, Duration> took(String phase, int millis) {
        return Map.entry(phase, Duration.ofMillis(millis));
    }

    @Test
    void aFailoverIsTheTimeWithoutALeaderAndThePromotion() {
        pass(1_000, "", REPLICA);
        pass(1_200, "", REPLICA);
        pass(1_500, "n1", REPLICA);
        assertThat(turnovers.last()).isEmpty();
        pass(2_100, "n1", PRIMARY);

        Turnover last = turnovers.last().get(Kind.FAILOVER);
        assertThat(last.phases()).containsExactly(took("without_leader", 500), took("promote", 600));
        assertThat(last.from()).isEqualTo("n0");
        assertThat(last.to()).isEqualTo("n1");
        assertThat(last.total()).isEqualTo(Duration.ofMillis(1_100));
        pass(9_000, "n1", PRIMARY);
        assertThat(turnovers.last()).hasSize(1).containsValue(last);
    }

    @Test
    void theOldLeaderMeasuresItsPartOfASwitchover() {
        as("n0");
        desk.set("failover", "{\"leader\": \"n0\", \"member\": \"n1\"}");
        pass(1_000, "n0", PRIMARY, Optional.of(HandoverMemory.Phase.CHECKPOINT));
        pass(1_100, "n0", PRIMARY, Optional.of(HandoverMemory.Phase.STOP));
        pass(1_300, "n0", REPLICA, Optional.of(HandoverMemory.Phase.CONFIRM));
        pass(1_400, "", REPLICA);
        desk.set("failover", "{}");
        desk.set("members/n1", "{\"role\": \"primary\", \"state\": \"running\"}");
        pass(1_900, "n1", REPLICA);

        assertThat(turnovers.last()).containsOnlyKeys(Kind.SWITCHOVER);
        assertThat(turnovers.last().get(Kind.SWITCHOVER).phases())
                .containsExactly(
                        took("checkpoint", 100),
                        took("stop", 200),
                        took("confirm", 100),
                        took("without_leader", 500),
                        took("promote", 0));
    }

    @Test
    void aCancelledChangeOfLeaderIsNotCounted() {
        as("n0");
        pass(1_000, "n0", PRIMARY, Optional.of(HandoverMemory.Phase.CHECKPOINT));
        pass(1_100, "n0", PRIMARY, Optional.of(HandoverMemory.Phase.TAKE_BACK));
        pass(1_200, "n0", PRIMARY);
        assertThat(turnovers.last()).isEmpty();
        pass(2_000, "", PRIMARY);
        pass(2_500, "n0", PRIMARY);
        assertThat(turnovers.last().get(Kind.FAILOVER).phases())
                .containsExactly(took("without_leader", 500), took("promote", 0));
    }

    @Test
    void aClustersFirstLeaderIsNoFailover() {
        turnovers = new Turnovers(new NodeName("n1"));
        pass(1_000, "", REPLICA);
        pass(2_000, "n1", PRIMARY);
        assertThat(turnovers.last()).isEmpty();
    }
}
