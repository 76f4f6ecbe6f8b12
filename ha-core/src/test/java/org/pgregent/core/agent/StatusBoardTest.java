package org.pgregent.core.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.TreeMap;
import org.junit.jupiter.api.Test;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.model.ClusterView;
import org.pgregent.dcs.spi.DcsSnapshot;

class StatusBoardTest {

    /**
     * An exception from one listener must be caught, because it would otherwise terminate the agent, and PostgreSQL
     * with it.
     */
    @Test
    void aFailingListenerAffectsNeitherTheAgentNorOtherListeners() {
        StatusBoard board = new StatusBoard();
        List<StatusBoard.Cycle> received = new ArrayList<>();
        board.onCycle(cycle -> {
            throw new IllegalArgumentException("a blank in a URL");
        });
        board.onCycle(received::add);
        Decision decision =
                new Decision(new Action.Wait(), "no action", Memory.startingAt(0), Duration.ofSeconds(1), "a rule");

        board.publish(new StatusBoard.Cycle(ClusterView.UNKNOWN, null, null, decision, 0, Instant.EPOCH));

        assertThat(received).hasSize(1);
    }

    @Test
    void theSavedMembersCountUntilACycleHasReadTheDcs() {
        StatusBoard board = new StatusBoard();
        ClusterView read = new ClusterLayout("/main").parse(new DcsSnapshot(new TreeMap<>()), 0);
        ClusterView saved = read.unreachable("saved");
        Decision decision =
                new Decision(new Action.Wait(), "no action", Memory.startingAt(0), Duration.ofSeconds(1), "a rule");
        board.remember(saved);

        board.publish(new StatusBoard.Cycle(ClusterView.UNKNOWN, null, null, decision, 0, Instant.EPOCH));
        assertThat(board.cluster()).contains(saved);
        board.publish(new StatusBoard.Cycle(read, null, null, decision, 0, Instant.EPOCH));
        assertThat(board.cluster()).contains(read);
    }
}
