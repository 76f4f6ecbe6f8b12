package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.it.SyncSteps.assertNoRowIsLost;
import static org.pgregent.it.SyncSteps.awaitVoters;
import static org.pgregent.it.SyncSteps.awaitWrites;
import static org.pgregent.it.SyncSteps.holdBackWal;
import static org.pgregent.it.SyncSteps.inMode;
import static org.pgregent.it.SyncSteps.returnsStatus;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Injects faults into real processes and tracks every acknowledged row. The counts of lost rows that it prints are
 * quoted in {@code docs/synchronous.md}.
 */
@Tag("synchronous")
@Tag("failover")
@Execution(ExecutionMode.CONCURRENT)
@Timeout(1100)
class SynchronousFaultsIT {

    private static final String REFUSAL = "I may lack acknowledged commits";

    private enum Fault {
        NODE_LOST,
        AGENT_FROZEN,
        STORE_AWAY,
        TWO_FAILURES,
        POSTGRES_KILLED,
        STANDBY_COPIED
    }

    @TempDir
    Path directory;

    /**
     * Injects the faults in a random order, which is printed. As a control, the same faults must lose rows with
     * synchronous mode off.
     */
    @ParameterizedTest
    @ValueSource(strings = {"on", "strict", "quorum", "off"})
    void noAcknowledgedRowIsLost(String mode) throws Exception {
        try (ExternalDcs dcs = new EtcdClusterIT().open(directory);
                ClusterHarness harness = inMode(
                                ClusterHarness.create("faults-" + mode, 3, ClusterHarness.SHORT_TTL), mode)
                        .withDcs(dcs.section(), dcs.settings())
                        .started()) {
            harness.startWriters();
            if (mode.equals("off")) {
                harness.allowLostTail("this run shows what asynchronous replication loses");
            }
            List<Fault> faults = new ArrayList<>(List.of(Fault.values()));
            Collections.shuffle(faults);
            int lost = 0;
            for (Fault fault : faults) {
                harness.awaitAllStreaming();
                DemoNode primary = awaitWrites(harness);
                DemoNode ahead = mode.equals("off")
                        ? harness.nodesExcept(primary).get(0)
                        : (mode.equals("quorum")
                                        ? awaitVoters(harness, "/quorum", 2)
                                        : awaitVoters(harness, "/sync", 1))
                                .get(0);
                inject(fault, harness, dcs, primary, ahead, !mode.equals("off"));
                harness.awaitAllStreaming();
                int all =
                        SwitchoverIT.missingRows(harness, awaitWrites(harness)).size();
                System.out.printf("LOST %s %s: %d rows%n", mode, fault, all - lost);
                lost = all;
            }
            assertThat(lost > 0).as("%d rows lost", lost).isEqualTo(mode.equals("off"));
        }
    }

    private static void inject(
            Fault fault, ClusterHarness harness, ExternalDcs dcs, DemoNode primary, DemoNode ahead, boolean synchronous)
            throws Exception {
        DemoNode behind = harness.nodesExcept(primary).stream()
                .filter(node -> !node.equals(ahead))
                .findFirst()
                .orElseThrow();
        long since = System.nanoTime();
        switch (fault) {
            case NODE_LOST -> {
                holdBackWal(harness, primary, behind);
                holdBackWal(harness, primary, ahead);
                TimeUnit.SECONDS.sleep(1);
                harness.killAgentAndPostgres(primary);
                harness.awaitLeaderOtherThan(primary);
                harness.start(primary);
            }
            case AGENT_FROZEN -> {
                harness.freezeAgent(primary);
                DemoNode next = harness.awaitLeaderOtherThan(primary);
                harness.awaitWritesOn(next, since);
                harness.assertNoSplitBrain(primary, next, since);
                harness.thawAgent(primary);
            }
            case STORE_AWAY -> {
                harness.noteFault(primary);
                dcs.freeze();
                harness.await("the primary to be demoted", () -> harness.isStandby(primary));
                dcs.thaw();
            }
            case TWO_FAILURES -> {
                holdBackWal(harness, primary, behind);
                awaitWrites(harness);
                int before = harness.logOf(behind).length();
                harness.killAgentAndPostgres(primary);
                harness.killAgentAndPostgres(ahead);
                harness.await(
                        behind.name() + " to be promoted or to refuse promotion",
                        () -> harness.logOf(behind).indexOf(REFUSAL, before) > 0 || !harness.isStandby(behind));
                assertThat(harness.isStandby(behind)).isEqualTo(synchronous);
                harness.start(ahead);
                harness.awaitLeaderOtherThan(primary);
                harness.start(primary);
            }
            case POSTGRES_KILLED -> harness.killPostgres(primary);
            case STANDBY_COPIED -> {
                String started = harness.awaitValue(ahead, OperationsIT.START_TIME_QUERY);
                assertThat(SwitchoverIT.request(ahead, "POST", "/reinitialize", "{\"force\": true}"))
                        .startsWith("200");
                harness.await("the reinit", () -> !harness.awaitValue(ahead, OperationsIT.START_TIME_QUERY)
                        .equals(started));
            }
        }
    }

    /**
     * Two nodes in strict synchronous mode die in turn. The second node is promoted to timeline 2 and dies before the
     * first node has seen that timeline. When the first node is then promoted, it must choose timeline 3. If it also
     * chose 2, the second node would mistake the new timeline for its own and confirm commits that it does not have.
     */
    @Test
    void twoNodesInStrictModeDieInTurn() throws Exception {
        try (ExternalDcs dcs = new EtcdClusterIT().open(directory);
                ClusterHarness harness = inMode(ClusterHarness.create("in-turn", 2, ClusterHarness.SHORT_TTL), "strict")
                        .withDcs(dcs.section(), dcs.settings())
                        .started()) {
            harness.startWriters();
            DemoNode one = awaitWrites(harness);
            DemoNode two = awaitVoters(harness, "/sync", 1).get(0);
            harness.killAgentAndPostgres(one);
            harness.awaitInLog(
                    two, "Commits will be delayed. Waiting for [" + one.name() + "] before clients are admitted");
            Headline.awaitDown(harness, two, "wait for a synchronous standby");
            assertThat(SwitchoverIT.request(two, "GET", "/primary", "")).startsWith("503");
            assertThat(SwitchoverIT.request(two, "GET", "/regent/explain", ""))
                    .contains("\"not_streaming\": [\"" + one.name());
            assertThat(harness.writer(two).acks()).isEmpty();
            assertThat(harness.logOf(two).lines().filter(line -> line.contains("No active replication connections")))
                    .singleElement()
                    .asString()
                    .contains("WARNING");

            harness.killAgentAndPostgres(two);
            harness.start(one);
            harness.awaitLeaderOtherThan(two);
            harness.start(two);
            assertThat(assertNoRowIsLost(harness)).isEqualTo(one);
            assertThat(harness.getJson(one, "/patroni")).containsEntry("timeline", 3);
            harness.await("the primary to admit clients", () -> returnsStatus(harness, one, "/primary", 200));

            awaitVoters(harness, "/sync", 1);
            harness.killAgentAndPostgres(one);
            harness.awaitLeaderOtherThan(one);
            assertThat(SwitchoverIT.missingRows(harness, two)).isEmpty();
        }
    }
}
