package org.pgregent.it.kubernetes;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.AutoClose;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInfo;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.api.Timeout;

/**
 * Injects faults into the cluster of examples/kubernetes on a real Kubernetes node. After each test, it checks that no
 * acknowledged row was lost and that two primaries never accepted writes at the same time.
 */
@Tag("release")
@Tag("heavy")
@Tag("kubernetes")
@Timeout(900)
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
class KubernetesFaultsIT {

    /** The ttl configured in examples/kubernetes. */
    private static final Duration TTL = Duration.ofSeconds(30);

    @AutoClose
    private KubernetesNode node;

    private Pods pods;
    private Workload load;
    private String primary;

    @BeforeAll
    void install() throws Exception {
        node = KubernetesNode.start();
        DocSection.INSTALL.runOn(node);
        pods = Pods.of(node, "pg");
    }

    @BeforeEach
    void startWorkload(TestInfo test) throws Exception {
        load = new Workload(pods);
        primary = pods.primary();
        System.out.println(Instant.now() + " " + test.getDisplayName() + ": " + primary + " leads");
    }

    @AfterEach
    void verify() throws Exception {
        try (Workload ending = load) {
            ending.verify();
        }
    }

    @Test
    void thePrimarysPodIsDeleted() throws Exception {
        node.run("kubectl delete pod " + primary);
    }

    @Test
    void thePrimarysPodIsDeletedByForce() throws Exception {
        node.run("kubectl delete pod --force " + primary);
    }

    /**
     * Force-deletes the primary's pod while the kubelet is stopped, so that the pod's processes keep running. When the
     * kubelet restarts, it starts the new pod before the old one has terminated. The new pod must wait for the data
     * volume instead of crashing.
     */
    @Test
    void thePrimarysPodIsDeletedByForceAndItsProcessesSurvive() throws Exception {
        node.control("stop kubelet");
        try {
            node.run("kubectl delete pod --force " + primary);
            Thread.sleep(TTL.plusSeconds(10).toMillis());
            load.awaitWrite();
        } finally {
            node.control("start kubelet");
        }
        node.run("kubectl wait --for=condition=Ready --timeout=5m pod/" + primary);
        assertThat(node.run("kubectl get pod " + primary + " -o jsonpath={..restartCount}"))
                .as("restarts of the new pod, which waits for the volume")
                .isEqualTo("0");
    }

    @Test
    void thePrimarysContainerIsKilledFourTimes() throws Exception {
        for (int round = 0; round < 4; round++) {
            node.control("kill " + pods.primary());
            load.verify();
        }
        assertThat(load.primaries()).isGreaterThan(4);
    }

    @Test
    void thePrimarysVolumeIsDeleted() throws Exception {
        String volume = "kubectl get pvc data-" + primary + " -o jsonpath={.spec.volumeName}";
        String before = node.run(volume);
        node.run("kubectl delete pvc/data-%s pod/%s".formatted(primary, primary));
        pods.awaitHealthy();
        assertThat(node.run(volume)).isNotEqualTo(before);
    }

    @Test
    void allPodsAreDeletedAtOnce() throws Exception {
        node.run("kubectl delete pods -l cluster-name=pg");
    }

    @Test
    void writesContinueWhileTheApiServerIsDownForThreeTtl() throws Exception {
        node.await("all pods in the failsafe key", () -> {
            String key = node.run("kubectl get endpoints pg -o jsonpath={.metadata.annotations.failsafe}");
            return pods.addresses().values().stream().allMatch(address -> key.contains(address + ":"));
        });
        node.control("stop api");
        try {
            Thread.sleep(TTL.multipliedBy(3).toMillis());
            load.awaitWrite();
        } finally {
            node.control("start api");
        }
        Thread.sleep(TTL.toMillis());
        load.verify();
        assertThat(load.primaries()).as(node.logs()).isOne();
        assertThat(node.run("kubectl get endpoints pg -o jsonpath={.metadata.annotations.leader}"))
                .isEqualTo(primary);
    }

    /**
     * Checks that the Endpoints objects in which pgregent stores its DCS keys survive a restart of
     * kube-controller-manager, which at startup deletes all Endpoints that have no Service.
     */
    @Test
    void theDcsKeysSurviveARestartOfTheControllerManager() throws Exception {
        String identities = "kubectl get endpoints pg pg-config pg-sync -o jsonpath={..metadata.uid}";
        String before = node.run(identities);
        node.control("stop controllers");
        node.run("kubectl create -f - <<<'{\"apiVersion\": \"v1\", \"kind\":"
                + " \"Endpoints\", \"metadata\": {\"name\": \"stray\"}}'");
        node.control("start controllers");
        node.run("kubectl wait --for=delete endpoints/stray --timeout=5m");
        load.verify();
        assertThat(node.run(identities)).isEqualTo(before);
    }

    @Test
    void anUpgradeSwitchesOverOnceIfTheHighestOrdinalLeads() throws Exception {
        node.await("pg-2 to lead", () -> {
            if (!pods.primary().equals("pg-2")) {
                node.run("kubectl exec pg-2 -- regentctl failover --candidate pg-2 --force");
            }
            return pods.primary().equals("pg-2");
        });
        pods.awaitHealthy();
        int timeline = pods.timeline();
        node.control("tag localhost/pgregent:next");
        assertThat(DocSection.UPGRADE.runOn(node))
                .containsSubsequence("Replacing pg-0", "Replacing pg-1", "Switched over from pg-2", "Replacing pg-2");
        assertThat(pods.timeline()).isEqualTo(timeline + 1);
        assertThat(node.run("kubectl get pods -l cluster-name=pg -o jsonpath={..spec.containers..image}")
                        .split(" "))
                .containsOnly("localhost/pgregent:next");
    }
}
