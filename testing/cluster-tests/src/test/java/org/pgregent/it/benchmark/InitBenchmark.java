package org.pgregent.it.benchmark;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.pgregent.it.ClusterHarness;
import org.pgregent.it.InitFiles;
import org.pgregent.it.InitMachines;
import org.pgregent.it.Pooler;
import org.pgregent.launcher.demo.DemoNode;

/** Measures a cluster with the settings of {@code regent init}. Run by {@code bin/bench init}. */
final class InitBenchmark {

    private static final Map<String, List<Double>> SECONDS = new LinkedHashMap<>();

    private InitBenchmark() {}

    public static void main(String[] arguments) throws Exception {
        int rounds = Integer.parseInt(arguments[0]);
        try (InitMachines machines = new InitMachines("init-benchmark", "--pooler", InitFiles.ANY_PGBOUNCER)) {
            for (int round = 0; round < 2 * rounds; round++) {
                DemoNode primary = machines.awaitOk();
                time("`regentctl list`", () -> assertThat(machines.ctl(primary, "list"))
                        .contains("Leader"));
                add(
                        "Longest wait in a switchover, through the poolers",
                        machines.assertNoFailureDuring(machines.harness.nodes(), () -> {
                                    assertThat(machines.ctl(primary, "switchover --force"))
                                            .contains("Successfully");
                                    machines.harness.awaitAllStreaming();
                                })
                                .toNanos());
            }
            machines.harness.startWriters();
            for (int round = 0; round < 2 * rounds; round++) {
                losePrimary(machines, round % 2 == 0);
            }
            DemoNode last = machines.awaitOk();
            machines.harness.stopWriters();
            for (DemoNode node : machines.harness.nodesExcept(last)) {
                machines.powerOff(node);
            }
            for (int round = 0; round < rounds; round++) {
                time("`regentctl health` with two machines lost", () -> assertThat(machines.ctl(last, "health"))
                        .startsWith("DOWN"));
                time("`regentctl list` with two machines lost", () -> assertThat(machines.ctl(last, "list"))
                        .contains("last known"));
            }
        } finally {
            System.out.println("| Seconds | Median | Least | Most | Samples |\n| --- | --- | --- | --- | --- |");
            SECONDS.forEach((name, samples) -> {
                Collections.sort(samples);
                System.out.printf(
                        "| %s | %.2f | %.2f | %.2f | %d |%n",
                        name,
                        samples.get(samples.size() / 2),
                        samples.get(0),
                        Collections.max(samples),
                        samples.size());
            });
        }
    }

    private static void losePrimary(InitMachines machines, boolean leadsQuorum) throws Exception {
        ClusterHarness harness = machines.harness;
        DemoNode primary = machines.awaitOk();
        DemoNode lost = leadsQuorum
                ? machines.quorumLeader()
                : harness.nodesExcept(machines.quorumLeader()).get(0);
        if (!lost.equals(primary)) {
            machines.ctl(primary, "switchover --force --candidate " + lost.name());
            assertThat(machines.awaitOk()).isEqualTo(lost);
        }
        long began = System.nanoTime();
        harness.awaitWritesOn(lost, began);
        machines.powerOff(lost);
        DemoNode next = harness.awaitLeaderOtherThan(lost);
        harness.awaitWritesOn(next, began);
        add(
                "Without writes after the loss of the primary" + (leadsQuorum ? " and the quorum's leader" : ""),
                harness.assertNoSplitBrain(lost, next, began));
        machines.powerOn(lost);
    }

    private static void time(String name, Pooler.Work work) throws Exception {
        long began = System.nanoTime();
        work.run();
        add(name, System.nanoTime() - began);
    }

    private static void add(String name, long nanos) {
        SECONDS.computeIfAbsent(name, any -> new ArrayList<>()).add(nanos / 1e9);
    }
}
