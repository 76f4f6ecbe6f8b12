package org.pgregent.it.benchmark;

import java.time.Instant;
import java.util.Arrays;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.ThreadLocalRandom;
import java.util.stream.IntStream;
import org.pgregent.it.kubernetes.DocSection;
import org.pgregent.it.kubernetes.KubernetesNode;
import org.pgregent.it.kubernetes.PatroniPods;
import org.pgregent.it.kubernetes.Pods;
import org.pgregent.it.kubernetes.RowWriter;
import org.pgregent.it.kubernetes.RowWriter.Ack;

/** Measures for how many seconds writes through the Service fail after a fault; see {@code bin/bench kubernetes}. */
public final class KubernetesBenchmark {

    private interface Fault {
        void inject(String pod) throws Exception;
    }

    private KubernetesBenchmark() {}

    public static void main(String[] arguments) throws Exception {
        int rounds = Integer.parseInt(arguments[2]);
        try (KubernetesNode node = KubernetesNode.start()) {
            if (arguments[0].equals("patroni")) {
                PatroniPods.install(node);
            } else {
                DocSection.INSTALL.runOn(node);
            }
            Pods pods = Pods.of(node, "pg");
            pods.awaitHealthy();
            pods.sql(RowWriter.TABLE);
            if (arguments[1].startsWith("async")) {
                String timers = arguments[1].equals("async-1s") ? " -s ttl=20 -s loop_wait=1 -s retry_timeout=5" : "";
                node.run("kubectl exec pg-0 -- " + (arguments[0].equals("patroni") ? "patronictl" : "regentctl")
                        + " edit-config --force -s synchronous_mode=false" + timers);
                node.await("asynchronous mode", () -> !isSynchronous(pods));
            }
            for (String fault : arguments[3].split(",", -1)) {
                measure(fault, rounds, pods, fault(fault, node));
            }
        }
    }

    private static Fault fault(String name, KubernetesNode node) {
        return switch (name) {
            case "deleted" -> pod -> node.run("kubectl delete pod --wait=false " + pod);
            case "forced" -> pod -> node.run("kubectl delete pod --force --wait=false " + pod);
            case "killed" -> pod -> node.control("kill " + pod);
            default ->
                throw new IllegalArgumentException(
                        "there is no fault '" + name + "'; choose deleted, forced or killed");
        };
    }

    private static void measure(String name, int rounds, Pods pods, Fault fault) throws Exception {
        boolean synchronous = isSynchronous(pods);
        double[] seconds = new double[rounds];
        for (int round = 0; round < rounds; round++) {
            awaitSteadyState(pods);
            String primary = pods.primary();
            try (RowWriter writer = new RowWriter(pods, pods.service(), true)) {
                pods.node().await("writes", () -> writer.acks().size() > 100);
                String before = writer.acks().get(0).server();
                fault.inject(primary);
                pods.node()
                        .await(
                                "writes on the next primary",
                                () -> writer.acks().stream()
                                                .filter(ack -> !ack.server().equals(before))
                                                .count()
                                        > 50);
                seconds[round] = longestGap(writer.acks());
            }
            System.out.printf(Locale.ROOT, "  %s %s: %.2f s%n", Instant.now(), primary, seconds[round]);
            // The kubelet doubles its restart back-off after each kill, up to five minutes. Deleting the pod resets the
            // back-off.
            String restarts = "kubectl get pod --ignore-not-found -o jsonpath={..restartCount} " + primary;
            if (pods.node().run(restarts).matches("[2-9]")) {
                pods.node().run("kubectl delete pod " + primary);
            }
            if (synchronous) {
                pods.awaitHealthy();
            } else {
                pods.awaitStreaming();
            }
        }
        Arrays.sort(seconds);
        double median = (seconds[rounds / 2] + seconds[(rounds - 1) / 2]) / 2;
        System.out.printf(
                Locale.ROOT, "%s: median %.2f s (%.2f to %.2f)%n", name, median, seconds[0], seconds[rounds - 1]);
    }

    /**
     * Waits between two injected faults, so that their measurements are independent. First waits for failsafe mode to
     * end, which can take one ttl after a forced pod deletion. Then sleeps for a random time, so that the next fault is
     * not synchronized with the periodic work of the kubelet, kube-proxy and the agents.
     */
    private static void awaitSteadyState(Pods pods) throws Exception {
        for (String address : pods.addresses().values()) {
            String status = "curl -sm 5 --noproxy '*' " + address + ":8008/patroni";
            pods.node().await("the end of failsafe mode", () -> !pods.node()
                    .run(status)
                    .contains("failsafe_mode_is_active"));
        }
        Thread.sleep(ThreadLocalRandom.current().nextLong(1000, 6000));
    }

    private static boolean isSynchronous(Pods pods) throws Exception {
        return !pods.sql("show synchronous_standby_names").contains("");
    }

    private static double longestGap(List<Ack> acks) {
        return IntStream.range(1, acks.size())
                .mapToDouble(
                        next -> (acks.get(next).answered() - acks.get(next - 1).answered()) / 1e9)
                .max()
                .orElseThrow();
    }
}
