package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.io.InputStream;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.launcher.demo.DemoNode;

/**
 * Runs the cluster tests on a Kubernetes API server, and compares the Kubernetes objects with those recorded from
 * Patroni in six situations.
 */
@Tag("release")
@Tag("kubernetes")
class KubernetesClusterIT extends DcsClusterContract {

    private static final ObjectMapper JSON = new ObjectMapper();

    /**
     * The Kubernetes object fields that are ignored in the comparison with the objects recorded from Patroni: the
     * fields that only pgregent writes, and nodeName, which the recorded Patroni pods did not have.
     */
    private static final Pattern ADDED = Pattern.compile("pgregent.org/.*|regent_.*|control-plane.*|nodeName");

    private static final Pattern VARYING =
            Pattern.compile(".*/(uid|resourceVersion|ip|initialize|optime|slots/.*|.*_url"
                    + "|.*_lsn|xlog_location|history/1|acquireTime|renewTime|history/3)");

    @Override
    ExternalDcs open(Path directory) throws Exception {
        return ExternalKubernetes.open(directory, true);
    }

    @ParameterizedTest
    @ValueSource(strings = {"endpoints", "configmaps"})
    void objectsMatchThoseRecordedFromPatroni(String kind) throws Exception {
        try (ExternalKubernetes kubernetes = ExternalKubernetes.open(tempDir, kind.equals("endpoints"));
                ClusterHarness harness = cluster(kubernetes)) {
            DemoNode first = harness.leader();
            List<DemoNode> others = new ArrayList<>(harness.nodesExcept(first));
            compare(kubernetes, kind, "01-three-nodes", first, others);

            SyncSteps.patch(harness, "{\"synchronous_mode\":true}");
            DemoNode standby = SyncSteps.awaitVoters(harness, "/sync", 1).get(0);
            String captured = captured(kind, "02-synchronous")
                    .at("/" + kind + "~1bench-sync/annotations/sync_standby")
                    .asText();
            others.remove(standby);
            others.add(captured.equals("n1") ? 0 : 1, standby);
            compare(kubernetes, kind, "02-synchronous", first, others);

            SyncSteps.patch(
                    harness,
                    "{\"synchronous_mode\":null,\"failsafe_mode\":true,\"slots\":{\"perm\":{\"type\":\"physical\"}}}");
            compare(kubernetes, kind, "03-failsafe-and-permanent-slot", first, others);

            PatroniCtl ctl = new PatroniCtl(tempDir.resolve("ctl"), "demo", kubernetes);
            ctl.run(
                    "switchover",
                    "--force",
                    "--candidate",
                    others.get(0).name(),
                    "--scheduled",
                    "2037-01-01T00:00:00+00:00");
            compare(kubernetes, kind, "04-scheduled", first, others);

            ctl.run("flush", "demo", "switchover", "--force");
            ctl.switchOver(harness, others.get(0));
            compare(kubernetes, kind, "05-after-switchover", first, others);

            assertThat(harness.terminate(first)).isZero();
            compare(kubernetes, kind, "06-one-stopped", first, others);
        }
    }

    @Test
    void inFailsafeModeWritesContinueWhileTheApiServerIsFrozenFor40Seconds() throws Exception {
        try (ExternalKubernetes kubernetes = ExternalKubernetes.open(tempDir, true);
                ClusterHarness harness = ClusterHarness.create("kubernetes-frozen", 3, TIMERS)
                        .withDcs(kubernetes.section(), kubernetes.settings())
                        .withDynamic("failsafe_mode", true)
                        .started()) {
            DemoNode primary = harness.leader();
            String started = harness.awaitValue(primary, OperationsIT.START_TIME_QUERY);
            harness.await(
                    "three members in the /failsafe key",
                    () -> JSON.readTree(kubernetes
                                            .server()
                                            .get("endpoints/demo")
                                            .at("/metadata/annotations/failsafe")
                                            .asText())
                                    .size()
                            == 3);
            harness.startWriters();
            SyncSteps.awaitWrites(harness);

            kubernetes.freeze();
            harness.awaitWritesOn(primary, System.nanoTime() + TimeUnit.SECONDS.toNanos(40));
            kubernetes.thaw();

            harness.awaitWritesOn(primary, System.nanoTime() + TimeUnit.SECONDS.toNanos(TIMERS.ttl()));
            assertThat(harness.leader()).isEqualTo(primary);
            assertThat(SyncSteps.assertNoRowIsLost(harness)).isEqualTo(primary);
            assertThat(harness.awaitValue(primary, OperationsIT.START_TIME_QUERY))
                    .isEqualTo(started);
        }
    }

    /**
     * An operator deletes the leader annotation, the leader object or the pod while the primary's agent is frozen. The
     * old primary keeps accepting writes until its guard process kills it at the end of the lease, so no other node may
     * be promoted before then.
     */
    @Test
    void deletingTheLockOfAFrozenPrimaryCausesNoSplitBrain() throws Exception {
        try (ExternalKubernetes kubernetes = ExternalKubernetes.open(tempDir, true);
                ClusterHarness harness = ClusterHarness.create("kubernetes-deleted", 3, TIMERS)
                        .withDcs(kubernetes.section(), kubernetes.settings())
                        .started()) {
            harness.startWriters();
            harness.allowLostTail("an asynchronous primary is replaced");
            for (String deleted : List.of("annotation", "object", "annotation and pod")) {
                harness.awaitAllStreaming();
                DemoNode old = SyncSteps.awaitWrites(harness);
                long since = System.nanoTime();
                harness.freezeAgent(old);
                if (deleted.contains("pod")) {
                    kubernetes.server().call("DELETE", "pods/" + old.name() + "?gracePeriodSeconds=0", "");
                }
                if (deleted.equals("object")) {
                    kubernetes.server().call("DELETE", "endpoints/demo", "");
                } else {
                    kubernetes.server().call("PATCH", "endpoints/demo", "{'metadata':{'annotations':{'leader':null}}}");
                }
                DemoNode next = harness.awaitLeaderOtherThan(old);
                harness.awaitWritesOn(next, since);
                harness.await("the old primary to exit", () -> !harness.isPostgresAlive(old));
                harness.assertNoSplitBrain(old, next, since);
                harness.thawAgent(old);
            }
        }
    }

    private static JsonNode captured(String kind, String situation) throws IOException {
        try (InputStream in = KubernetesClusterIT.class.getResourceAsStream("/captured/kubernetes-" + kind + ".json")) {
            return JSON.readTree(in).get(situation);
        }
    }

    private static void compare(
            ExternalKubernetes kubernetes, String kind, String situation, DemoNode first, List<DemoNode> others)
            throws Exception {
        Set<String> expected = new TreeSet<>();
        for (Map.Entry<String, JsonNode> object : captured(kind, situation).properties()) {
            facts(object.getKey(), object.getValue(), object.getValue(), expected::add);
        }
        Map<String, String> names = Map.of(
                "demo",
                "bench",
                first.name(),
                "n0",
                others.get(0).name(),
                "n1",
                others.get(1).name(),
                "n2");
        Pattern name = Pattern.compile("\\b(demo|n[123])\\b");
        Set<String> found = new TreeSet<>();
        for (DcsDeadline end = DcsDeadline.in(Duration.ofSeconds(60)); !found.equals(expected) && !end.isOver(); ) {
            TimeUnit.MILLISECONDS.sleep(300);
            found.clear();
            for (String resource : List.of(kind, "pods", "services")) {
                for (JsonNode object : kubernetes
                        .server()
                        .get(resource + "?labelSelector=application")
                        .path("items")) {
                    facts(
                            resource + "/" + object.at("/metadata/name").asText(),
                            object.path("metadata"),
                            object,
                            fact -> found.add(name.matcher(fact).replaceAll(each -> names.get(each.group()))));
                }
            }
        }
        assertThat(found).as(situation).containsExactlyInAnyOrderElementsOf(expected);
    }

    private static void facts(String name, JsonNode metadata, JsonNode object, Consumer<String> facts)
            throws IOException {
        flatten(name + "/labels", metadata.path("labels"), facts);
        flatten(name, metadata.path("annotations"), facts);
        flatten(name + "/subsets", object.path("subsets"), facts);
        flatten(name + "/clusterIP", object.at("/spec/clusterIP"), facts);
    }

    /** Emits one "path value" line for each JSON value, including the values inside annotations that contain JSON. */
    private static void flatten(String path, JsonNode value, Consumer<String> facts) throws IOException {
        if (value.asText().matches("[{\\[].*")) {
            flatten(path, JSON.readTree(value.asText()), facts);
        } else if (value.isArray()) {
            for (int i = 0; i < value.size(); i++) {
                flatten(
                        path.endsWith("history") && value.get(i).isValueNode() ? path + "/" + i : path,
                        value.get(i),
                        facts);
            }
        } else if (value.isObject()) {
            for (Map.Entry<String, JsonNode> field : value.properties()) {
                if (!ADDED.matcher(field.getKey()).matches()) {
                    flatten(path + "/" + field.getKey(), field.getValue(), facts);
                }
            }
        } else if (value.isValueNode() && !value.isNull()) {
            boolean varies = VARYING.matcher(path).matches() || path.contains("/failsafe/");
            facts.accept(path + " " + (varies ? value.toString().replaceAll("[0-9a-f]+", "_") : value));
        }
    }
}
