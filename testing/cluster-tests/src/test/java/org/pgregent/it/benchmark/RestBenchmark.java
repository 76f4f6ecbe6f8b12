package org.pgregent.it.benchmark;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.it.ClusterHarness;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/** Measures health checks with {@code wrk}. Run by {@code bin/bench rest}. */
final class RestBenchmark {

    private static final LocalCluster.Timers DEFAULT_TIMERS = new LocalCluster.Timers(30, 10, 10);

    private RestBenchmark() {}

    public static void main(String[] arguments) throws Exception {
        try (ClusterHarness harness =
                ClusterHarness.create("figures", 3, DEFAULT_TIMERS).started()) {
            measureHealthChecks(harness.leader());
        }
        System.exit(0);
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
