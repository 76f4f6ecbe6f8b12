package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.SyncSteps.SHOW_STANDBY_NAMES;
import static org.pgregent.it.SyncSteps.assertNoRowIsLost;
import static org.pgregent.it.SyncSteps.awaitVoters;
import static org.pgregent.it.SyncSteps.patch;
import static org.pgregent.it.SyncSteps.returnsStatus;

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

/** Takes one cluster through all synchronous modes under write load. */
@Tag("synchronous")
@Timeout(900)
class SynchronousIT {

    @Test
    void adaptsToChangesOfStandbysAndConfiguration() throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("synchronous", 3, ClusterHarness.LONG_TTL)
                .withUnauthenticatedDcs()
                .started()) {
            harness.startWriters();
            DemoNode leader = harness.leader();
            assertFailsafeModeMatchesPatroni(harness, leader);
            patch(harness, "{\"synchronous_mode\": true}");
            DemoNode first = awaitVoters(harness, "/sync", 1).get(0);
            DemoNode second = harness.nodesExcept(leader).stream()
                    .filter(node -> !node.equals(first))
                    .findFirst()
                    .orElseThrow();
            assertMatchesPatroni(harness, "04-synchronous", List.of(leader, second, first));
            assertThat(SwitchoverIT.request(leader, "POST", "/switchover", SwitchoverIT.switchoverBody(leader, second)))
                    .isEqualTo("412 candidate name does not match with sync_standby");

            assertThat(harness.terminate(first)).isZero();
            harness.awaitInLog(first, "waiting until the leader has released this synchronous standby");
            assertThat(awaitVoters(harness, "/sync", 1)).containsExactly(second);
            harness.start(first);
            harness.awaitAllStreaming();

            aManualChangeOfStandbyNamesIsReverted(harness, leader);
            aStandbyThatDoesNotReplayIsReplaced(harness, leader);

            patch(harness, "{\"synchronous_mode\": \"quorum\"}");
            awaitVoters(harness, "/quorum", 2);
            // Also wait until PostgreSQL lists both standbys as quorum members. The /quorum health check reflects the
            // /sync key, which the agent updates before synchronous_standby_names.
            harness.awaitValue(
                    leader, "SELECT 1 FROM pg_stat_replication WHERE sync_state = 'quorum' HAVING count(*) = 2");
            assertMatchesPatroni(
                    harness,
                    "05-quorum",
                    Stream.concat(Stream.of(leader), harness.nodesExcept(leader).stream())
                            .toList());
            assertThat(SwitchoverIT.requestHandover(
                            harness, leader, "/switchover", SwitchoverIT.switchoverBody(leader, first)))
                    .startsWith("200");
            assertThat(assertNoRowIsLost(harness)).isEqualTo(first);
            awaitVoters(harness, "/quorum", 2);
            aForeignReplicationConnectionIsTerminated(harness, first, second);

            patch(
                    harness,
                    "{\"synchronous_mode\": false, \"postgresql\":"
                            + " {\"parameters\": {\"synchronous_standby_names\": \"*\"}}}");
            harness.await("the user's synchronous_standby_names", () -> harness.awaitValue(first, SHOW_STANDBY_NAMES)
                    .equals("*"));
            assertThat(key(harness, "sync")).isEmpty();
        }
    }

    private static Optional<String> key(ClusterHarness harness, String name) throws IOException {
        try (Dcs dcs = harness.connectToDcs()) {
            return dcs.readAll("/service/demo", ClusterHarness.WAIT_TIMEOUT)
                    .get("/service/demo/" + name)
                    .map(DcsSnapshot.Entry::text);
        } catch (DcsException e) {
            throw new IOException(e);
        }
    }

    /** Enables failsafe mode for the rest of the test, and compares the result with the state recorded from Patroni. */
    private static void assertFailsafeModeMatchesPatroni(ClusterHarness harness, DemoNode leader) throws Exception {
        patch(harness, "{\"failsafe_mode\": true, \"slots\": {\"perm\": {\"type\": \"physical\"}}}");
        harness.await(
                "the /failsafe key and the permanent slot",
                () -> key(harness, "failsafe").isPresent()
                        && key(harness, "status").orElseThrow().contains("perm"));
        String slots = key(harness, "status").orElseThrow().replaceAll(".*\"slots\":\\{|}.*|:\\d+|\"", "");
        String members = key(harness, "failsafe").orElseThrow().replaceAll("^\\{|}$", "");
        assertMatchesPatroni(
                harness,
                "06-failsafe",
                Stream.concat(Stream.of(leader), harness.nodesExcept(leader).stream())
                        .toList(),
                Stream.concat(
                        Stream.of(slots.split(",")).map("slot "::concat),
                        Stream.of(members.split(",")).map("failsafe "::concat)));
    }

    private static void assertMatchesPatroni(ClusterHarness harness, String situation, List<DemoNode> nodes)
            throws Exception {
        assertMatchesPatroni(
                harness,
                situation,
                nodes,
                Stream.of("sync " + key(harness, "sync").orElseThrow()));
    }

    /**
     * Asserts that the DCS values, health checks, status fields and metrics match those recorded from Patroni in the
     * named situation.
     *
     * @param nodes the nodes whose roles correspond to n0, n1 and n2 in the recorded Patroni cluster, in that order
     */
    private static void assertMatchesPatroni(
            ClusterHarness harness, String situation, List<DemoNode> nodes, Stream<String> dcsFacts) throws Exception {
        List<String> facts = new ArrayList<>(dcsFacts.toList());
        for (DemoNode node : nodes) {
            // Wait until the node's status no longer has these temporary fields, which the recorded Patroni output
            // lacks. Failsafe mode may still be active: restarting the agent that hosts the ZooKeeper leader causes a
            // brief DCS outage, after which failsafe mode lasts for one ttl.
            harness.await(
                    node.name() + " to have caught up and left failsafe mode",
                    () -> Collections.disjoint(
                            harness.getJson(node, "/patroni").keySet(),
                            List.of("regent_abstains", "failsafe_mode_is_active")));
            StringBuilder codes = new StringBuilder(node.name());
            for (String path : List.of("/primary", "/replica", "/read-only", "/sync", "/async", "/quorum")) {
                codes.append(' ').append(path).append('=').append(SwitchoverIT.request(node, "GET", path, ""), 0, 3);
            }
            facts.add(codes.toString());
            Map<String, Object> status = harness.getJson(node, "/patroni");
            facts.add(node.name() + " fields " + String.join(",", status.keySet()));
            rows(status.get("replication"))
                    .forEach(row -> facts.add(row.get("application_name") + " row " + row.get("sync_state") + " "
                            + row.get("sync_priority")));
            SwitchoverIT.request(node, "GET", "/metrics", "")
                    .lines()
                    .filter(line -> line.matches("patroni_(sync|quorum)_standby.*"))
                    .forEach(facts::add);
        }
        rows(harness.getJson(nodes.get(0), "/cluster").get("members"))
                .forEach(member -> facts.add(member.get("name") + " role " + member.get("role")));
        String captured = Files.readString(Path.of("src/test/resources/captured", situation + "-facts.txt"));
        assertThat(OutputNormalizer.table(
                        String.join("\n", facts),
                        nodes.stream().map(DemoNode::name).toList()))
                .isEqualTo(OutputNormalizer.table(captured, List.of("n0", "n1", "n2")));
    }

    private static Stream<Map<?, ?>> rows(Object list) {
        return list instanceof List<?> all ? all.stream().map(row -> (Map<?, ?>) row) : Stream.empty();
    }

    private static void aManualChangeOfStandbyNamesIsReverted(ClusterHarness harness, DemoNode leader)
            throws Exception {
        harness.execute(leader, "ALTER ROLE replicator SET synchronous_commit = off");
        harness.execute(leader, "ALTER SYSTEM SET synchronous_standby_names = ''");
        harness.awaitValue(leader, "SELECT pg_reload_conf()");
        harness.awaitInLog(
                leader,
                "was changed to '' outside the agent",
                "was set by ALTER SYSTEM",
                "role replicator synchronous_commit=off");
        DemoNode voter = awaitVoters(harness, "/sync", 1).get(0);
        assertThat(harness.awaitValue(leader, SHOW_STANDBY_NAMES)).contains(voter.name());
    }

    private static void aStandbyThatDoesNotReplayIsReplaced(ClusterHarness harness, DemoNode leader) throws Exception {
        DemoNode voter = awaitVoters(harness, "/sync", 1).get(0);
        patch(
                harness,
                "{\"maximum_lag_on_syncnode\": 1000000, \"postgresql\":"
                        + " {\"parameters\": {\"synchronous_commit\": \"remote_apply\"}}}");
        harness.await("remote_apply", () -> harness.awaitValue(leader, "SHOW synchronous_commit")
                .equals("remote_apply"));
        harness.execute(voter, "SELECT pg_wal_replay_pause()");
        harness.execute(leader, "CREATE TABLE big AS SELECT generate_series(1, 50000)");
        assertThat(harness.awaitValue(leader, SHOW_STANDBY_NAMES)).doesNotContain(voter.name());
        harness.execute(voter, "SELECT pg_wal_replay_resume()");
    }

    private static void aForeignReplicationConnectionIsTerminated(
            ClusterHarness harness, DemoNode leader, DemoNode voter) throws Exception {
        Path wal = Files.createDirectory(harness.cluster().directory().resolve("foreign-wal"));
        String voterConninfo = harness.awaitValue(voter, "SHOW primary_conninfo");
        Process foreign = new ProcessBuilder(
                        TestedPostgres.binDir().resolve("pg_receivewal").toString(),
                        "--synchronous",
                        "--no-loop",
                        "-D",
                        wal.toString(),
                        "-d",
                        voterConninfo)
                .inheritIO()
                .start();
        try {
            harness.awaitInLog(leader, "a foreign replication connection has the name of member " + voter.name());
            harness.await(
                    "pg_receivewal to exit and the standby to become asynchronous",
                    () -> !foreign.isAlive() && returnsStatus(harness, voter, "/async", 200));
        } finally {
            foreign.destroyForcibly();
        }
    }
}
