package org.pgregent.it.benchmark;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.it.ClusterHarness;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/** Measures health checks (with {@code wrk}) and an idle agent's use of CPU and memory. Run by {@code bin/dev/measure-rest}. */
final class RestBenchmark {

    private static final Duration IDLE = Duration.ofSeconds(30);
    private static final double TICKS_PER_SECOND = 100;
    private static final LocalCluster.Timers DEFAULT_TIMERS = new LocalCluster.Timers(30, 10, 10);

    private RestBenchmark() {}

    public static void main(String[] arguments) throws Exception {
        System.out.println("| Timers (ttl, loop_wait, retry_timeout) | Node | Memory (RSS) | CPU while idle |");
        System.out.println("| --- | --- | --- | --- |");
        try (ClusterHarness harness =
                ClusterHarness.create("figures", 3, DEFAULT_TIMERS).started()) {
            measureIdle(harness, "30, 10, 10");
            measureHealthChecks(harness.leader());
        }
        try (ClusterHarness harness =
                ClusterHarness.create("figures", 3, LocalCluster.Timers.SHORT).started()) {
            measureIdle(harness, "5, 1, 1");
        }
        System.exit(0);
    }

    private static void measureIdle(ClusterHarness harness, String timers) throws Exception {
        // Let the startup activity subside before measuring.
        Thread.sleep(IDLE.toMillis());
        DemoNode leader = harness.leader();
        List<DemoNode> nodes = List.of(leader, harness.nodesExcept(leader).get(0));
        List<Long> before = new ArrayList<>();
        for (DemoNode node : nodes) {
            before.add(ticks(pid(harness, node)));
        }
        Thread.sleep(IDLE.toMillis());
        for (int i = 0; i < nodes.size(); i++) {
            long pid = pid(harness, nodes.get(i));
            double share = (ticks(pid) - before.get(i)) / TICKS_PER_SECOND / IDLE.toSeconds() * 100;
            System.out.printf(
                    Locale.ROOT,
                    "| %s | %s | %d MB | %.1f %% of a core |%n",
                    timers,
                    i == 0 ? "primary" : "replica",
                    memory(pid) / 1024,
                    share);
        }
    }

    private static long pid(ClusterHarness harness, DemoNode node) {
        return harness.cluster().agent(node).orElseThrow().pid();
    }

    /** Returns the process's user plus system CPU time, in clock ticks. */
    private static long ticks(long pid) throws IOException {
        String stat = Files.readString(Path.of("/proc/" + pid + "/stat"));
        String[] fields = stat.substring(stat.lastIndexOf(')') + 2).split(" ");
        return Long.parseLong(fields[11]) + Long.parseLong(fields[12]);
    }

    private static long memory(long pid) throws IOException {
        return Files.readAllLines(Path.of("/proc/" + pid + "/status")).stream()
                .filter(line -> line.startsWith("VmRSS:"))
                .map(line -> Long.parseLong(line.replaceAll("\\D", "")))
                .findFirst()
                .orElseThrow();
    }

    private static void measureHealthChecks(DemoNode leader) throws IOException, InterruptedException {
        System.out.println();
        System.out.println("| Clients | Connections | Checks a second | Median | 99 of 100 within |");
        System.out.println("| --- | --- | --- | --- | --- |");
        for (boolean keepAlive : new boolean[] {true, false}) {
            for (int clients : new int[] {1, 10, 100}) {
                // The first wrk run is a warm-up; only the second is reported.
                wrk(leader, clients, keepAlive, 2);
                String report = wrk(leader, clients, keepAlive, 5);
                System.out.printf(
                        "| %d | %s | %s | %s | %s |%n",
                        clients,
                        keepAlive ? "kept" : "new for each",
                        found("Requests/sec:\\s+(\\d+)", report),
                        found("50%\\s+(\\S+)", report),
                        found("99%\\s+(\\S+)", report));
            }
        }
        System.out.println();
    }

    private static String wrk(DemoNode leader, int clients, boolean keepAlive, int seconds)
            throws IOException, InterruptedException {
        List<String> command = new ArrayList<>(
                List.of("wrk", "-t1", "-c" + clients, "-d" + seconds + "s", "--latency", leader.url("/primary")));
        if (!keepAlive) {
            command.addAll(List.of("-H", "Connection: close"));
        }
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        if (process.waitFor() != 0 || output.contains("Non-2xx") || output.contains("Socket errors")) {
            System.out.println(output);
        }
        return output;
    }

    private static String found(String pattern, String report) {
        Matcher matcher = Pattern.compile(pattern).matcher(report);
        return matcher.find() ? matcher.group(1) : "?";
    }
}
