package org.pgregent.dcs.kubernetes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.WriteResult;

/**
 * Tests that keys are stored in Kubernetes objects as Patroni stores them, and how the client handles changes by
 * Patroni, kubectl and the kubelet. Extends {@link KubernetesFaults} so that both share one API server.
 */
@Tag("ci")
@Tag("dcs")
@Tag("kubernetes")
class KubernetesLayoutIT extends KubernetesFaults {

    @Test
    void theLeaderEndpointsPointToTheLockHolder() throws Exception {
        Lease lease = acquireLeaderKey(n1, name1);
        ApiObject first = object(lock);
        assertThat(first.annotations())
                .containsEntry("transitions", "0")
                .containsEntry("ttl", "3600")
                .doesNotContainKey(PatroniLayout.KEEP_ENDPOINTS_ANNOTATION);
        assertThat(first.json().path("subsets").toString()).contains("10.1.0.1", "node1", name1, "5432");
        publishMember(n1, lease, "primary", "running");
        n1.renew(lease, CALL);
        n1.renew(lease, CALL);
        assertThat(server.get(lock).path("subsets")).isEqualTo(first.json().path("subsets"));

        n1.delete(leader, Expect.heldBy(lease), CALL);
        assertThat(server.get(lock).has("subsets")).isFalse();

        acquireLeaderKey(
                connect(name2, Map.of("pod_ip", "10.9.9.9", "ports", List.of(Map.of("name", "sql", "port", 6432)))),
                name2);
        assertThat(object(lock).annotations()).containsEntry("transitions", "1");
        assertThat(server.get(lock).path("subsets").toString())
                .contains("10.9.9.9", "sql", "6432")
                .doesNotContain(name1);
    }

    @ParameterizedTest
    @ValueSource(booleans = {false, true})
    void theFinalStatusOfADemotedLeaderRemovesItsAddress(boolean podDeleted) throws Exception {
        Lease lease = acquireLeaderKey(n1, name1);
        publishMember(n1, lease, "primary", "stopping");
        put(n1, "status", "{'optime':1}", Expect.anything());
        assertThat(server.get(lock).has("subsets")).as("while before_stop runs").isTrue();
        if (podDeleted) {
            server.call("DELETE", "pods/" + name1 + "?gracePeriodSeconds=0", "");
            assertThatThrownBy(() -> publishMember(n1, lease, "demoted", "stopped"))
                    .hasMessageContaining("there is no pod");
        } else {
            publishMember(n1, lease, "demoted", "stopped");
        }

        put(n1, "status", "{'optime':2}", Expect.anything());

        assertThat(server.get(lock).has("subsets")).isFalse();
        assertThat(read(n2, leader).orElseThrow().text()).isEqualTo(name1);
        assertThat(n1.renew(lease, CALL)).isTrue();
        assertThat(server.get(lock).path("subsets").toString())
                .as("a lease renewal restores the leader's address")
                .contains("10.1.0.1");
    }

    @Test
    void aDemotedMemberDoesNotRemoveAnotherLeadersAddress() throws Exception {
        publishMember(n1, n1.grant(LONG_TTL, CALL), "demoted", "stopped");
        acquireLeaderKey(n2, name2);
        put(n1, "status", "{'optime':2}", Expect.anything());
        assertThat(server.get(lock).path("subsets").toString()).contains("10.1.0.2");
    }

    @Test
    void patronisLockExpiresOneTtlAfterItIsFirstReadAndNotifiesWatchers() throws Exception {
        create("", "'leader':'other','ttl':'2','renewTime':'2001-01-01T00:00:00+00:00'");
        long began = System.nanoTime();
        n2.watch(Set.of(leader), hints::incrementAndGet);
        do {
            awaitHint();
        } while (read(n2, leader).isPresent());
        assertThat(Duration.ofNanos(System.nanoTime() - began)).isGreaterThan(SHORT);

        annotate(lock, "'ttl':'3600','renewTime':'2000-01-01T00:00:00+00:00'");
        assertThat(put(n2, "leader", name2, Expect.absent()))
                .as("a renewal that n2 has not seen")
                .isInstanceOf(WriteResult.Conflict.class);
    }

    @ParameterizedTest
    @ValueSource(strings = {"'note':'x'", "'leader':null", "'renewTime':'now'", "'pgregent.org/leader':null"})
    void aManuallyEditedLockIsStillRenewed(String annotation) throws Exception {
        Lease lease = acquireLeaderKey(n1, name1);
        annotate(lock, annotation);
        assertThat(read(n2, leader)).isPresent();
        assertThat(read(n1, leader).orElseThrow().leaseId()).contains(lease.id());
        assertThat(n1.renew(lease, CALL)).isTrue();
        assertThat(read(n1, leader).orElseThrow().leaseId()).contains(lease.id());
    }

    @Test
    void theLeaseIsLostWhenPatroniTakesTheLock() throws Exception {
        Lease lease = acquireLeaderKey(n1, name1);
        annotate(lock, "'leader':'other','renewTime':'later'");
        assertThat(n1.renew(lease, CALL)).isFalse();
        assertThat(read(n1, leader).orElseThrow().text()).isEqualTo("other");
        annotate(lock, "'leader':null");
        assertThat(read(n2, leader)).as("released by Patroni").isEmpty();
    }

    @Test
    void aDeletedLockIsNotRenewedAndTheMemberKeepsItsLease() throws Exception {
        Lease lease = acquireLeaderKey(n1, name1);
        publishMember(n1, lease, "primary", "running");
        server.call("DELETE", lock, "");
        for (int i = 0; i < 2; i++) {
            assertThatThrownBy(() -> n1.renew(lease, CALL)).hasMessageContaining("was deleted");
        }
        assertThat(read(n1, leader)).isEmpty();
        assertThat(n1.renew(lease, CALL)).isTrue();
        assertThat(read(n2, member1).orElseThrow().leaseId()).contains(lease.id());
    }

    @Test
    void onlyACrashOfTheHoldersContainerExpiresTheLockImmediately() throws Exception {
        publishMember(n1, acquireLeaderKey(n1, name1), "primary", "running");
        String mark = Files.readString(terminationLog(name1)).strip();
        terminate("pgregent container " + Stamp.random(), 137);
        assertThat(read(n2, leader))
                .as("the leader key after an earlier container crashed")
                .isPresent();
        terminate("", 137);
        assertThat(read(n2, leader))
                .as("the leader key after a crash without a termination message")
                .isPresent();
        terminate(mark, 0);
        assertThat(read(n2, leader))
                .as("the leader key after the agent exited cleanly without releasing it")
                .isPresent();
        n2.watch(Set.of(leader), hints::incrementAndGet);
        awaitHint();

        terminate(mark, 137);

        awaitHint();
        assertThat(read(n2, member1)).isEmpty();
        acquireLeaderKey(n2, name2);
    }

    private void terminate(String message, int code) throws Exception {
        server.call(
                "PATCH",
                "pods/" + name1 + "/status",
                ("{'status':{'containerStatuses':[{'name':'postgres'"
                                + ",'lastState':{'terminated':{'exitCode':%d,'message':'%s'}}}]}}")
                        .formatted(code, message));
    }

    @Test
    void aForceDeletedPodKeepsItsLockButCannotUpdateItsReplacement() throws Exception {
        Lease lease = acquireLeaderKey(n1, name1);
        publishMember(n1, lease, "primary", "running");
        server.call("DELETE", "pods/" + name1 + "?gracePeriodSeconds=0", "");
        assertThat(read(n2, leader)).isPresent();
        server.addPod(name1, "10.1.0.9", labels);

        assertThatThrownBy(() -> publishMember(n1, lease, "primary", "stopping"))
                .hasMessageContaining("a new pod has its name");
        assertThat(object("pods/" + name1).labels()).isEqualTo(labels);
        assertThat(n1.delete(leader, Expect.heldBy(lease), CALL).written()).isTrue();
        assertThatThrownBy(() -> acquireLeaderKey(n1, name1)).hasMessageContaining("a new pod has its name");
    }

    @Test
    void reportsAMissingPodOrMissingLabels() {
        assertThatThrownBy(() -> acquireLeaderKey(connect("absent", Map.of()), "absent"))
                .hasMessageContaining("there is no pod 'absent'");
        assertThatThrownBy(() -> acquireLeaderKey(connect(name1, Map.of("scope_label", "version")), name1))
                .hasMessageContaining("add the labels {app=db, version=" + scope);
    }

    @Test
    void labelsFollowRoleAndLock() throws Exception {
        Dcs dcs = connect(
                name1,
                Map.of(
                        "role_label",
                        "r",
                        "tmp_role_label",
                        "t",
                        "leader_label_value",
                        "master",
                        "follower_label_value",
                        "standby",
                        "standby_leader_label_value",
                        "head",
                        "bootstrap_labels",
                        Map.of("b", "1")));
        assertThat(labelsAs(dcs, "uninitialized", "creating replica")).isEqualTo(Map.of("b", "1"));
        assertThat(labelsAs(dcs, "replica", "starting")).isEmpty();
        assertThat(labelsAs(dcs, "replica", "running")).isEqualTo(Map.of("r", "standby", "t", "replica"));
        assertThat(labelsAs(dcs, "primary", "running"))
                .as("role labels of a primary without the leader key")
                .isEmpty();
        acquireLeaderKey(dcs, name1);
        assertThat(labelsAs(dcs, "primary", "running")).isEqualTo(Map.of("r", "master", "t", "primary"));
        assertThat(labelsAs(dcs, "standby_leader", "running")).isEqualTo(Map.of("r", "head", "t", "primary"));
        assertThat(labelsAs(dcs, "demoted", "stopped")).isEmpty();
    }

    private Map<String, String> labelsAs(Dcs dcs, String role, String state) throws Exception {
        publishMember(dcs, dcs.grant(LONG_TTL, CALL), role, state);
        Map<String, String> found = object("pods/" + name1).labels();
        found.keySet().removeAll(labels.keySet());
        return found;
    }

    @Test
    void aMemberKeyExpiresUnlessPatroniWroteItOrTheApiServerWasUnavailable() throws Exception {
        String member2 = base + "/members/" + name2;
        annotate("pods/" + name1, "'status':'{}'");
        Duration ttl = Duration.ofSeconds(4);
        ApiServer.await("the member key", () -> n2.put(
                        member2, bytes("{}"), Expect.anything(), Optional.of(n2.grant(ttl, CALL)), CALL)
                .written());
        assertThat(read(n1, member2)).isPresent();
        TimeUnit.SECONDS.sleep(ttl.toSeconds());

        long failed = System.nanoTime();
        failOneRead();
        boolean inGracePeriod =
                read(n1, member2).filter(entry -> entry.leaseId().isEmpty()).isPresent();
        assertThat(inGracePeriod || System.nanoTime() - failed > ttl.toNanos())
                .as("the expired member key is still reported, without a lease, for one ttl")
                .isTrue();

        ApiServer.await("the member key to expire", () -> read(n1, member2).isEmpty());
        failOneRead();
        assertThat(n1.readAll(base, CALL).entries()).containsOnlyKeys(member1);
    }

    private void failOneRead() {
        faultProxy.respondOnce("GET.*", 408, "{}");
        assertThatThrownBy(() -> read(n1, leader)).isInstanceOf(DcsUnavailableException.class);
    }

    @ParameterizedTest
    @ValueSource(booleans = {true, false})
    void aNewPodTakesOverAnUnexpiredLockOnlyOnTheSameVolume(boolean same) throws Exception {
        acquireLeaderKey(n1, name1);
        server.call("DELETE", "pods/" + name1 + "?gracePeriodSeconds=0", "");
        server.addPod(name1, "10.1.0.9", labels);
        if (!same) {
            Files.delete(directory.resolve(name1).resolve("volume"));
        }
        Dcs next = connect(name1, Map.of());
        Expect seen = Expect.at(read(next, leader).orElseThrow().version());
        assertThat(next.put(leader, bytes(name1), seen, Optional.of(next.grant(LONG_TTL, CALL)), CALL)
                        .written())
                .isEqualTo(same);
    }

    @Test
    void anObjectThatLostItsLabelsIsNotOverwrittenAndGetsThemBack() throws Exception {
        put(n1, "initialize", "1", Expect.absent());
        server.call("PATCH", lock + "-config", "{'metadata':{'labels':{'app':null}}}");
        assertThat(read(n2, base + "/initialize")).isPresent();
        server.call("PATCH", lock + "-config", "{'metadata':{'labels':null}}");
        assertThat(put(n2, "initialize", "", Expect.absent()).written()).isFalse();
        assertThat(object(lock + "-config").labels()).isEqualTo(labels);
    }

    @Test
    void versionsArePerKeyEvenIfPatroniWritesTheObject() throws Exception {
        Version config = ((WriteResult.Written) put(n1, "config", "{}", Expect.absent())).version();
        annotate(lock + "-config", "'history':'[]'");
        assertThat(read(n1, base + "/config").orElseThrow().version()).isEqualTo(config);
        annotate(lock + "-config", "'config':'{ }'");
        assertThat(put(n1, "config", "{}", Expect.at(config)).written()).isFalse();

        Version sync = ((WriteResult.Written)
                        put(n1, "sync", "{'leader':'1','quorum':0,'sync_standby':null}", Expect.absent()))
                .version();
        annotate(lock + "-sync", "'sync_standby':'2'");
        assertThat(read(n1, base + "/sync").orElseThrow().value())
                .isEqualTo(bytes("{'leader':'1','quorum':0,'sync_standby':'2'}"));
        annotate(lock + "-sync", "'sync_standby':null");
        assertThat(put(n1, "sync", "{}", Expect.at(sync)).written())
                .as("changed and changed back")
                .isFalse();
    }

    @Test
    void endpointsCreatedByPatroniAreProtectedFromCleanup() throws Exception {
        create("", "'optime':'1'");
        create("-sync", "'leader':'other'");
        n1.watch(Set.of(leader), hints::incrementAndGet);
        ApiServer.await(
                "the annotation",
                () -> object(lock + "-sync").annotations().containsKey(PatroniLayout.KEEP_ENDPOINTS_ANNOTATION));
        assertThat(object(lock).annotations()).containsOnlyKeys("optime");
    }
}
