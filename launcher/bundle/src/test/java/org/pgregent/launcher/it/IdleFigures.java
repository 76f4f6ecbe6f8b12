package org.pgregent.launcher.it;

import java.io.InputStream;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/** Memory and calls of idle agents on Kubernetes and on etcd, for docs/figures.md; {@code bin/measure-idle} runs it. */
final class IdleFigures {

    private IdleFigures() {}

    public static void main(String[] args) throws Exception {
        Path folder = Path.of(args[0]);
        try (KubernetesStore store = KubernetesStore.open(folder, true)) {
            measure(
                    store,
                    () -> sum(store.server().metrics(), "apiserver_request_total.*resource=\"(pods|endpoints)\".*"));
        }
        try (ExternalStore store = new EtcdClusterIT().open(folder)) {
            measure(store, () -> {
                double calls = 0;
                for (Object host : (List<?>) store.settings().get("hosts")) {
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

    /** The servers count the calls. */
    private static void measure(ExternalStore store, Callable<Double> calls) throws Exception {
        try (ClusterHarness harness = ClusterHarness.create("idle", 3, new LocalCluster.Timers(30, 10, 10))
                .withStore(store.section(), store.settings())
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
                    "| %s | %.0f MB | %.0f |%n",
                    store.provider(), kilobytes / 3 / 1024, (calls.call() - before) / 3 / 2);
        }
    }

    private static double sum(String text, String lines) {
        return text.lines()
                .filter(line -> line.matches(lines))
                .mapToDouble(line -> Double.parseDouble(line.replaceAll(".*\\s", "")))
                .sum();
    }
}
