package org.pgregent.it.benchmark;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.IntStream;
import org.pgregent.host.LocalProcesses;
import org.pgregent.it.ClusterHarness;
import org.pgregent.it.DirectWriter;
import org.pgregent.it.SyncSteps;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/**
 * Counts how often a cluster with the settings of {@code regent init} replaces or restarts its primary while the CPUs
 * and the disk are saturated and its machines stall. Run by {@code bin/bench stress}.
 */
final class StressBenchmark {

    private static final int STALL_SECONDS = 2;
    private static final int ROUND_SECONDS = 20;

    private StressBenchmark() {}

    public static void main(String[] arguments) throws Exception {
        int minutes = Integer.parseInt(arguments[0]);
        try (ClusterHarness harness = SyncSteps.inMode(
                        ClusterHarness.create("stress", 3, new LocalCluster.Timers(9, 1, 3)), "quorum")
                .withDynamic("failsafe_mode", true)) {
            for (DemoNode node : harness.nodes()) {
                harness.edit(node, config -> {
                    ClusterHarness.section(ClusterHarness.section(config, "zookeeper"), "embedded")
                            .put("tick_time", 350);
                    return config;
                });
            }
            SyncSteps.awaitVoters(harness.started(), "/quorum", 2);
            List<DirectWriter> writers = harness.startWriters();
            Process stress = new ProcessBuilder(
                            "stress-ng",
                            "--cpu",
                            "0",
                            "--hdd",
                            "2",
                            "--hdd-opts",
                            "direct",
                            "--timeout",
                            minutes + "m",
                            "--metrics-brief")
                    .directory(harness.cluster().directory().toFile())
                    .inheritIO()
                    .start();
            try {
                int lost = countLostPrimaries(harness, stress);
                long[] commits = writers.stream()
                        .flatMap(writer -> writer.acks().stream())
                        .mapToLong(DirectWriter.Ack::nanos)
                        .sorted()
                        .toArray();
                long longest = IntStream.range(1, commits.length)
                        .mapToLong(i -> commits[i] - commits[i - 1])
                        .max()
                        .orElseThrow();
                System.out.printf(
                        "%d commits in %d minutes; the longest time without a commit was %.1f s%n",
                        commits.length, minutes, longest / 1e9);
                assertThat(stress.exitValue()).as("the exit code of stress-ng").isZero();
                assertThat(lost)
                        .as("primaries that were replaced or restarted;"
                                + " see testing/cluster-tests/target/it-logs/stress")
                        .isZero();
            } finally {
                stress.destroy();
            }
        }
    }

    /** Stalls each node in turn, and then all together, as when virtual machines share a host. */
    private static int countLostPrimaries(ClusterHarness harness, Process stress) throws Exception {
        List<DemoNode> nodes = harness.nodes();
        Optional<Long> primary = harness.postmasterPid(harness.leader());
        int lost = 0;
        for (int round = 0; stress.isAlive(); round++) {
            int turn = round % (nodes.size() + 1);
            List<DemoNode> stalled = turn < nodes.size() ? List.of(nodes.get(turn)) : nodes;
            stall(stalled);
            stress.waitFor(ROUND_SECONDS - STALL_SECONDS, TimeUnit.SECONDS);
            DemoNode leader = harness.leader();
            Optional<Long> now = harness.postmasterPid(leader);
            lost += now.equals(primary) ? 0 : 1;
            primary = now;
            System.out.printf(
                    "Stall %d of %s: the leader is %s; %d primaries lost%n",
                    round + 1, stalled.stream().map(DemoNode::name).toList(), leader.name(), lost);
        }
        return lost;
    }

    /** One shell sends all signals, because starting a program for each would prolong the stall. */
    private static void stall(List<DemoNode> nodes) throws IOException, InterruptedException {
        StringBuilder pids = new StringBuilder();
        for (DemoNode node : nodes) {
            LocalProcesses.of(node.directory())
                    .forEach(process -> pids.append(' ').append(process.pid()));
        }
        new ProcessBuilder(
                        "sh",
                        "-c",
                        "trap '' INT; kill -STOP%s; sleep %d; kill -CONT%1$s".formatted(pids, STALL_SECONDS))
                .inheritIO()
                .start()
                .waitFor();
    }
}
