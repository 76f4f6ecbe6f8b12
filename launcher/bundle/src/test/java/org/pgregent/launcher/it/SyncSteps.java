package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;
import org.pgregent.launcher.demo.DemoNode;

/** Steps that the tests of synchronous replication share. */
final class SyncSteps {

    static final String NAMES = "SHOW synchronous_standby_names";

    private SyncSteps() {}

    /** @param mode off, on, strict or quorum */
    static ClusterHarness inMode(ClusterHarness harness, String mode) throws IOException {
        return harness.withDynamic("synchronous_mode", mode.equals("quorum") ? mode : !mode.equals("off"))
                .withDynamic("synchronous_mode_strict", mode.equals("strict"));
    }

    static void patch(ClusterHarness harness, String json) throws Exception {
        assertThat(SwitchoverIT.request(harness.leader(), "PATCH", "/config", json))
                .startsWith("200");
    }

    /** Waits until the key sync lists so many standbys, and they know it. */
    static List<DemoNode> awaitVoters(ClusterHarness harness, String path, int count) throws Exception {
        List<DemoNode> voters = new ArrayList<>();
        harness.await(count + " standbys that answer " + path, () -> {
            voters.clear();
            for (DemoNode node : harness.nodes()) {
                if (answers(harness, node, path, 200)
                        && !harness.document(node, "/patroni").containsKey("regent_abstains")) {
                    voters.add(node);
                }
            }
            return voters.size() == count;
        });
        return voters;
    }

    static boolean answers(ClusterHarness harness, DemoNode node, String path, int status) throws InterruptedException {
        return harness.client().status(node, path).equals(Optional.of(status));
    }

    /** Waits until a node acknowledges some rows that are sent from now on, and returns it. */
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
        assertThat(SwitchoverIT.missing(harness, primary))
                .as("acknowledged rows that " + primary.name() + " lacks")
                .isEmpty();
        return primary;
    }

    /** The standby gets no more WAL, and the primary does not notice. */
    static void holdBackWal(ClusterHarness harness, DemoNode primary, DemoNode standby) throws Exception {
        String sender = "SELECT pid FROM pg_stat_replication WHERE state = 'streaming' AND application_name = '"
                + standby.name() + "'";
        ClusterHarness.signal("STOP", Long.parseLong(harness.answer(primary, sender)));
    }
}
