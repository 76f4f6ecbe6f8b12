package org.pgregent.it.benchmark;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.it.ClusterHarness;
import org.pgregent.it.InitFiles;
import org.pgregent.it.InitMachines;
import org.pgregent.it.Pooler;
import org.pgregent.launcher.demo.DemoNode;

/** Measures a cluster with the settings of {@code regent init}. Run by {@code bin/bench init}. */
final class InitBenchmark {

    private static final Map<String, List<Double>> SECONDS = new LinkedHashMap<>();

    private static boolean writing;

    private InitBenchmark() {}

    public static void main(String[] arguments) throws Exception {
        int rounds = Integer.parseInt(arguments[0]);
        try (InitMachines machines = new InitMachines("init-benchmark", "--pooler", InitFiles.ANY_PGBOUNCER)) {
            for (String part : arguments[1].split(",", -1)) {
                switch (part) {
                    case "switchover" -> switchOver(machines, 2 * rounds);
                    case "lost" -> withWriters(machines, rounds, InitBenchmark::losePrimary);
                    case "frozen" -> withWriters(machines, rounds, InitBenchmark::freezePrimary);
                    case "busy" -> overload(machines, rounds);
                    case "outage" -> loseTwoMachines(machines, rounds);
                    default -> throw new IllegalArgumentException("unknown part '" + part + "'; see --help");
                }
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

    private interface Fault {
        void strike(InitMachines machines, DemoNode primary, String victim) throws Exception;
    }

    private static void switchOver(InitMachines machines, int rounds) throws Exception {
        for (int round = 0; round < rounds; round++) {
            DemoNode primary = machines.awaitOk();
            time("`regentctl list`", () -> assertThat(machines.ctl(primary, "list"))
                    .contains("Leader"));
            Duration longest = machines.assertNoFailureDuring(machines.harness.nodes(), () -> {
                assertThat(machines.ctl(primary, "switchover --force")).contains("Successfully");
                machines.harness.awaitAllStreaming();
            });
            add("Longest wait in a switchover, through the poolers", longest.toNanos());
        }
    }

    /** In every second round, the primary's machine also leads the quorum. */
    private static void withWriters(InitMachines machines, int rounds, Fault fault) throws Exception {
        ClusterHarness harness = machines.harness;
        if (!writing) {
            harness.startWriters();
            writing = true;
        }
        for (int round = 0; round < 2 * rounds; round++) {
            boolean leadsQuorum = round % 2 == 0;
            DemoNode primary = machines.awaitOk();
            DemoNode victim = leadsQuorum
                    ? machines.quorumLeader()
                    : harness.nodesExcept(machines.quorumLeader()).get(0);
            if (!victim.equals(primary)) {
                machines.ctl(primary, "switchover --force --candidate " + victim.name());
                assertThat(machines.awaitOk()).isEqualTo(victim);
            }
            fault.strike(machines, victim, "the primary" + (leadsQuorum ? " and the quorum's leader" : ""));
        }
        machines.awaitOk();
    }

    private static void losePrimary(InitMachines machines, DemoNode lost, String victim) throws Exception {
        ClusterHarness harness = machines.harness;
        long began = System.nanoTime();
        harness.awaitWritesOn(lost, began);
        machines.powerOff(lost);
        DemoNode next = harness.awaitLeaderOtherThan(lost);
        harness.awaitWritesOn(next, began);
        add("Without writes after the loss of " + victim, harness.assertNoSplitBrain(lost, next, began));
        machines.powerOn(lost);
    }

    private static void freezePrimary(InitMachines machines, DemoNode primary, String victim) throws Exception {
        Optional<Long> postmaster = machines.harness.postmasterPid(primary);
        time(
                "Freeze of " + victim + ", without a failover or restart",
                () -> machines.freeze(primary, Duration.ofSeconds(4)));
        // By now, a lease that was not renewed has expired.
        Thread.sleep(10_000);
        assertThat(machines.awaitOk()).isEqualTo(primary);
        assertThat(machines.harness.postmasterPid(primary)).isEqualTo(postmaster);
    }

    private static void overload(InitMachines machines, int rounds) throws Exception {
        machines.awaitOk();
        List<Process> busy = new ArrayList<>();
        try {
            while (busy.size() < 30 * Runtime.getRuntime().availableProcessors()) {
                busy.add(new ProcessBuilder("sh", "-c", "while :; do :; done").start());
            }
            DemoNode terminal = machines.harness.nodes().get(0);
            for (int round = 0; round < rounds; round++) {
                machines.harness.awaitAllStreaming();
                for (List<String> step : List.of(
                        List.of("health", "is the primary"),
                        List.of("list", "Leader"),
                        List.of("switchover --force", "Successfully"))) {
                    time("`regentctl " + step.get(0) + "` with 30 busy processes per core", () -> assertThat(
                                    machines.ctl(terminal, step.get(0)))
                            .contains(step.get(1))
                            .doesNotContain("Error"));
                }
            }
        } finally {
            busy.forEach(Process::destroy);
        }
    }

    private static void loseTwoMachines(InitMachines machines, int rounds) throws Exception {
        DemoNode last = machines.awaitOk();
        if (writing) {
            machines.harness.stopWriters();
        }
        for (DemoNode node : machines.harness.nodesExcept(last)) {
            machines.powerOff(node);
        }
        for (int round = 0; round < rounds; round++) {
            time("`regentctl health` with two machines lost", () -> assertThat(machines.ctl(last, "health"))
                    .startsWith("DOWN"));
            time("`regentctl list` with two machines lost", () -> assertThat(machines.ctl(last, "list"))
                    .contains("last known"));
        }
    }

    private static void time(String name, Pooler.Work work) throws Exception {
        long began = System.nanoTime();
        work.run();
        add(name, System.nanoTime() - began);
    }

    private static void add(String name, long nanos) {
        System.out.printf("MEASURED %s: %.2f s%n", name, nanos / 1e9);
        SECONDS.computeIfAbsent(name, any -> new ArrayList<>()).add(nanos / 1e9);
    }
}
