package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import org.pgregent.launcher.demo.DemoNode;

/** Helper methods shared by the synchronous replication tests. */
public final class SyncSteps {

    public static final String SHOW_STANDBY_NAMES = "SHOW synchronous_standby_names";

    private SyncSteps() {}

    /**
     * Configures the cluster's synchronous mode. Call this before starting the cluster.
     *
     * @param mode the synchronous mode: off, on, strict or quorum
     */
    public static ClusterHarness inMode(ClusterHarness harness, String mode) throws IOException {
        return harness.withDynamic("synchronous_mode", mode.equals("quorum") ? mode : !mode.equals("off"))
                .withDynamic("synchronous_mode_strict", mode.equals("strict"));
    }

    public static void patch(ClusterHarness harness, String json) throws Exception {
        assertThat(SwitchoverIT.request(harness.leader(), "PATCH", "/config", json))
                .startsWith("200");
    }

    /**
     * Waits until exactly {@code count} nodes return 200 for a health check such as {@code /sync} or {@code /quorum},
     * and returns them. A node is not counted while its status contains {@code regent_abstains}. Such a node cannot
     * vote in a leader election, because its WAL position may be behind commits that it has confirmed.
     */
    public static List<DemoNode> awaitVoters(ClusterHarness harness, String path, int count) throws Exception {
        List<DemoNode> voters = new ArrayList<>();
        harness.await(count + " standbys that return 200 for " + path, () -> {
            voters.clear();
            for (DemoNode node : harness.nodes()) {
                if (returnsStatus(harness, node, path, 200)
                        && !harness.getJson(node, "/patroni").containsKey("regent_abstains")) {
                    voters.add(node);
                }
            }
            return voters.size() == count;
        });
        return voters;
    }

    static boolean returnsStatus(ClusterHarness harness, DemoNode node, String path, int status)
            throws InterruptedException {
        return harness.status(node, path).equals(Optional.of(status));
    }

    /** Waits until some node acknowledges more than 100 writes sent after this call, and returns that node. */
    static DemoNode awaitWrites(ClusterHarness harness) throws Exception {
        long since = System.nanoTime();
        Predicate<DemoNode> writes = node -> harness.writer(node).acks().stream()
                        .filter(ack -> ack.sent() - since > 0)
                        .count()
                > 100;
        harness.await("writes", () -> harness.nodes().stream().anyMatch(writes));
        return harness.nodes().stream().filter(writes).findFirst().orElseThrow();
    }

    static DemoNode assertNoRowIsLost(ClusterHarness harness) throws Exception {
        DemoNode primary = awaitWrites(harness);
        assertThat(SwitchoverIT.missingRows(harness, primary))
                .as("acknowledged rows that " + primary.name() + " lacks")
                .isEmpty();
        return primary;
    }

    /**
     * Freezes the standby's WAL sender, so that the standby gets no more WAL while the primary still lists it as
     * streaming.
     */
    static void holdBackWal(ClusterHarness harness, DemoNode primary, DemoNode standby) throws Exception {
        String sender = "SELECT pid FROM pg_stat_replication WHERE state = 'streaming' AND application_name = '"
                + standby.name() + "'";
        ClusterHarness.signal("STOP", Long.parseLong(harness.awaitValue(primary, sender)));
    }
}
