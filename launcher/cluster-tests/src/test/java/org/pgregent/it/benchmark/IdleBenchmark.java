package org.pgregent.it.benchmark;

import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import org.pgregent.it.ClusterHarness;
import org.pgregent.it.EtcdClusterIT;
import org.pgregent.it.ExternalDcs;
import org.pgregent.it.ExternalKubernetes;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/**
 * Measures the memory use and DCS request rate of idle agents on Kubernetes and etcd, for docs/benchmarks.md. Run by
 * {@code bin/dev/measure-idle}.
 */
final class IdleBenchmark {

    private IdleBenchmark() {}

    public static void main(String[] args) throws Exception {
        Path directory = Path.of(args[0]);
        try (ExternalKubernetes dcs = ExternalKubernetes.open(directory, true)) {
            measure(dcs, () -> sum(dcs.server().metrics(), "apiserver_request_total.*resource=\"(pods|endpoints)\".*"));
        }
        try (ExternalDcs dcs = new EtcdClusterIT().open(directory)) {
            measure(dcs, () -> {
                double calls = 0;
                for (Object host : (List<?>) dcs.settings().get("hosts")) {
                    try (InputStream in =
                            URI.create("http://" + host + "/metrics").toURL().openStream()) {
                        calls += sum(
                                new String(in.readAllBytes(), StandardCharsets.UTF_8),
                                "grpc_server_msg_received_total.*");
                    }
                }
                return calls;
            });
        }
    }

    /**
     * Starts a three-node cluster on the DCS, and prints the memory use and the DCS requests per minute of an idle
     * agent.
     *
     * @param calls returns the total number of requests so far, from the DCS servers' own metrics
     */
    private static void measure(ExternalDcs dcs, Callable<Double> calls) throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("idle", 3, new LocalCluster.Timers(30, 10, 10))
                .withDcs(dcs.section(), dcs.settings())
                .started()) {
            TimeUnit.SECONDS.sleep(60);
            double before = calls.call();
            TimeUnit.SECONDS.sleep(120);
            double kilobytes = 0;
            for (DemoNode node : harness.nodes()) {
                Path status = Path.of(
                        "/proc/" + harness.cluster().agent(node).orElseThrow().pid() + "/status");
                kilobytes += sum(Files.readString(status).replace(" kB", ""), "VmRSS.*");
            }
            System.out.printf(
                    "| %s | %.0f MB | %.0f |%n", dcs.provider(), kilobytes / 3 / 1024, (calls.call() - before) / 3 / 2);
        }
    }

    private static double sum(String text, String lines) {
        return text.lines()
                .filter(line -> line.matches(lines))
                .mapToDouble(line -> Double.parseDouble(line.replaceAll(".*\\s", "")))
                .sum();
    }
}
