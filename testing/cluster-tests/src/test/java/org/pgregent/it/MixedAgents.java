package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Starts Patroni on the given nodes, and exchanges it for pgregent and back, as docs/coming-from-patroni.md describes.
 */
final class MixedAgents implements AutoCloseable {

    private final ClusterHarness harness;
    private final PatroniCtl ctl;
    private final List<DemoNode> nodes;
    private final Map<DemoNode, PatroniAgent> patronis = new HashMap<>();

    MixedAgents(ClusterHarness harness, PatroniCtl ctl, List<DemoNode> nodes) throws IOException, InterruptedException {
        this.harness = harness;
        this.ctl = ctl;
        this.nodes = nodes;
        for (DemoNode node : nodes) {
            patronis.put(node, PatroniAgent.start(harness, node));
        }
    }

    PatroniCtl ctl() {
        return ctl;
    }

    /** Replaces the node's agent by the other kind. PostgreSQL must keep running. */
    void replace(DemoNode node) throws Exception {
        setPaused(true);
        String started = harness.awaitValue(node, OperationsIT.START_TIME_QUERY);
        PatroniAgent patroni = patronis.remove(node);
        if (patroni != null) {
            patroni.stop();
            harness.start(node);
        } else {
            harness.terminate(node);
            patronis.put(node, PatroniAgent.start(harness, node));
        }
        harness.await("the new agent", () -> harness.status(node, "/health").equals(Optional.of(200)));
        harness.await("the new agent to see the pause", () -> harness.getJson(node, "/patroni")
                .containsKey("pause"));
        assertThat(harness.awaitValue(node, OperationsIT.START_TIME_QUERY)).isEqualTo(started);
        setPaused(false);
    }

    private void setPaused(boolean paused) throws Exception {
        ctl.run(paused ? "pause" : "resume");
        for (DemoNode node : nodes) {
            harness.await(
                    node.name() + " to see the change",
                    () -> harness.getJson(node, "/patroni").containsKey("pause") == paused);
        }
    }

    @Override
    public void close() {
        patronis.values().forEach(PatroniAgent::close);
    }
}
