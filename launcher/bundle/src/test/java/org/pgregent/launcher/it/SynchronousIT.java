package org.pgregent.launcher.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.launcher.it.SyncSteps.NAMES;
import static org.pgregent.launcher.it.SyncSteps.answers;
import static org.pgregent.launcher.it.SyncSteps.assertNoRowIsLost;
import static org.pgregent.launcher.it.SyncSteps.awaitVoters;
import static org.pgregent.launcher.it.SyncSteps.patch;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.launcher.demo.DemoNode;

/** One cluster goes through the synchronous modes with writes running. */
@Tag("long")
@Timeout(900)
class SynchronousIT {

    @Test
    void followsItsStandbysAndItsConfiguration() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("synchronous", 3, ClusterHarness.LASTING)
                .withOpenStore()
                .started()) {
            harness.startWriters();
            DemoNode leader = harness.leader();
            failsafeModeIsAsCaptured(harness, leader);
            patch(harness, "{\"synchronous_mode\": true}");
            DemoNode first = awaitVoters(harness, "/sync", 1).get(0);
            DemoNode second = harness.nodesBut(leader).stream()
                    .filter(node -> !node.equals(first))
                    .findFirst()
                    .orElseThrow();
            isAsCaptured(harness, "04-synchronous", List.of(leader, second, first));
            assertThat(SwitchoverIT.request(leader, "POST", "/switchover", SwitchoverIT.order(leader, second)))
                    .isEqualTo("412 candidate name does not match with sync_standby");

            assertThat(harness.terminate(first)).isZero();
            harness.awaitInLog(first, "waiting until the leader has released this synchronous standby");
            assertThat(awaitVoters(harness, "/sync", 1)).containsExactly(second);
            harness.start(first);
            harness.awaitWhole();

            namesSetByHandAreTakenBack(harness, leader);
            aStandbyThatDoesNotReplayIsReplaced(harness, leader);

            patch(harness, "{\"synchronous_mode\": \"quorum\"}");
            awaitVoters(harness, "/quorum", 2);
            // A voter is added to the /sync key before it is added to the names.
            harness.answer(leader, "SELECT 1 FROM pg_stat_replication WHERE sync_state = 'quorum' HAVING count(*) = 2");
            isAsCaptured(
                    harness,
                    "05-quorum",
                    Stream.concat(Stream.of(leader), harness.nodesBut(leader).stream())
                            .toList());
            assertThat(SwitchoverIT.handOver(harness, leader, "/switchover", SwitchoverIT.order(leader, first)))
                    .startsWith("200");
            assertThat(assertNoRowIsLost(harness)).isEqualTo(first);
            awaitVoters(harness, "/quorum", 2);
            aForeignConnectionIsEnded(harness, first, second);

            patch(
                    harness,
                    "{\"synchronous_mode\": false, \"postgresql\": {\"parameters\": {\"synchronous_standby_names\": \"*\"}}}");
            harness.await(
                    "the user's own names", () -> harness.answer(first, NAMES).equals("*"));
            assertThat(key(harness, "sync")).isEmpty();
        }
    }

    private static Optional<String> key(ClusterHarness harness, String name) throws IOException {
        try (Dcs store = harness.store()) {
            return store.readAll("/service/demo", ClusterHarness.PATIENCE)
                    .get("/service/demo/" + name)
                    .map(DcsSnapshot.Entry::text);
        } catch (DcsException e) {
            throw new IOException(e);
        }
    }

    /** The mode stays on for the rest of the test. */
    private static void failsafeModeIsAsCaptured(ClusterHarness harness, DemoNode leader) throws Exception {
        patch(harness, "{\"failsafe_mode\": true, \"slots\": {\"perm\": {\"type\": \"physical\"}}}");
        harness.await(
                "the key and the slot",
                () -> key(harness, "failsafe").isPresent()
                        && key(harness, "status").orElseThrow().contains("perm"));
        String slots = key(harness, "status").orElseThrow().replaceAll(".*\"slots\":\\{|}.*|:\\d+|\"", "");
        String members = key(harness, "failsafe").orElseThrow().replaceAll("^\\{|}$", "");
        isAsCaptured(
                harness,
                "06-failsafe",
                Stream.concat(Stream.of(leader), harness.nodesBut(leader).stream())
                        .toList(),
                Stream.concat(
                        Stream.of(slots.split(",")).map("slot "::concat),
                        Stream.of(members.split(",")).map("failsafe "::concat)));
    }

    private static void isAsCaptured(ClusterHarness harness, String situation, List<DemoNode> nodes) throws Exception {
        isAsCaptured(
                harness,
                situation,
                nodes,
                Stream.of("sync " + key(harness, "sync").orElseThrow()));
    }

    /** @param nodes in the parts that n0, n1 and n2 had under Patroni */
    private static void isAsCaptured(
            ClusterHarness harness, String situation, List<DemoNode> nodes, Stream<String> inStore) throws Exception {
        List<String> facts = new ArrayList<>(inStore.toList());
        for (DemoNode node : nodes) {
            // If a restarted agent ran the quorum's leader, the DCS was away for a moment, and failsafe mode lasts for
            // one ttl.
            harness.await(
                    node.name() + " to have caught up and left failsafe mode",
                    () -> Collections.disjoint(
                            harness.document(node, "/patroni").keySet(),
                            List.of("regent_abstains", "failsafe_mode_is_active")));
            StringBuilder codes = new StringBuilder(node.name());
            for (String path : List.of("/primary", "/replica", "/read-only", "/sync", "/async", "/quorum")) {
                codes.append(' ').append(path).append('=').append(SwitchoverIT.request(node, "GET", path, ""), 0, 3);
            }
            facts.add(codes.toString());
            Map<String, Object> status = harness.document(node, "/patroni");
            facts.add(node.name() + " fields " + String.join(",", status.keySet()));
            rows(status.get("replication"))
                    .forEach(row -> facts.add(row.get("application_name") + " row " + row.get("sync_state") + " "
                            + row.get("sync_priority")));
            SwitchoverIT.request(node, "GET", "/metrics", "")
                    .lines()
                    .filter(line -> line.matches("patroni_(sync|quorum)_standby.*"))
                    .forEach(facts::add);
        }
        rows(harness.document(nodes.get(0), "/cluster").get("members"))
                .forEach(member -> facts.add(member.get("name") + " role " + member.get("role")));
        String captured = Files.readString(Path.of("src/test/resources/captured", situation + "-facts.txt"));
        assertThat(Shapes.table(
                        String.join("\n", facts),
                        nodes.stream().map(DemoNode::name).toList()))
                .isEqualTo(Shapes.table(captured, List.of("n0", "n1", "n2")));
    }

    private static Stream<Map<?, ?>> rows(Object list) {
        return list instanceof List<?> all ? all.stream().map(row -> (Map<?, ?>) row) : Stream.empty();
    }

    private static void namesSetByHandAreTakenBack(ClusterHarness harness, DemoNode leader) throws Exception {
        harness.execute(leader, "ALTER ROLE replicator SET synchronous_commit = off");
        harness.execute(leader, "ALTER SYSTEM SET synchronous_standby_names = ''");
        harness.answer(leader, "SELECT pg_reload_conf()");
        harness.awaitInLog(
                leader,
                "was changed to '' by hand",
                "was set by ALTER SYSTEM",
                "role replicator synchronous_commit=off");
        DemoNode voter = awaitVoters(harness, "/sync", 1).get(0);
        assertThat(harness.answer(leader, NAMES)).contains(voter.name());
    }

    private static void aStandbyThatDoesNotReplayIsReplaced(ClusterHarness harness, DemoNode leader) throws Exception {
        DemoNode voter = awaitVoters(harness, "/sync", 1).get(0);
        patch(
                harness,
                "{\"maximum_lag_on_syncnode\": 1000000, \"postgresql\": {\"parameters\": {\"synchronous_commit\": \"remote_apply\"}}}");
        harness.await("remote_apply", () -> harness.answer(leader, "SHOW synchronous_commit")
                .equals("remote_apply"));
        harness.execute(voter, "SELECT pg_wal_replay_pause()");
        harness.execute(leader, "CREATE TABLE big AS SELECT generate_series(1, 50000)");
        assertThat(harness.answer(leader, NAMES)).doesNotContain(voter.name());
        harness.execute(voter, "SELECT pg_wal_replay_resume()");
    }

    private static void aForeignConnectionIsEnded(ClusterHarness harness, DemoNode leader, DemoNode voter)
            throws Exception {
        Path wal = Files.createDirectory(harness.cluster().folder().resolve("foreign-wal"));
        String asTheVoter = harness.answer(voter, "SHOW primary_conninfo");
        Process foreign = new ProcessBuilder(
                        TestedPostgres.binDir().resolve("pg_receivewal").toString(),
                        "--synchronous",
                        "--no-loop",
                        "-D",
                        wal.toString(),
                        "-d",
                        asTheVoter)
                .inheritIO()
                .start();
        try {
            harness.awaitInLog(leader, "a foreign replication connection has the name of member " + voter.name());
            harness.await(
                    "its end, and the voter's", () -> !foreign.isAlive() && answers(harness, voter, "/async", 200));
        } finally {
            foreign.destroyForcibly();
        }
    }
}
