package org.pgregent.dcs.kubernetes;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.testkit.TcpProxy;
import org.pgregent.dcs.testkit.TestCertificates;

/**
 * Tests the error responses and faults that are specific to the Kubernetes API server, and the authentication methods.
 */
abstract class KubernetesFaults extends TwoPodFixture {

    @ParameterizedTest
    @ValueSource(ints = {401, 403, 409, 418, 429, 500, 503})
    void aFailedRenewalIsRetried(int status) throws Exception {
        Lease lease = acquireLeaderKey(n1, name1);
        String before = object(lock).annotations().get("renewTime");
        faultProxy.respondOnce("PATCH.*", status, "{}");

        assertThat(n1.renew(lease, CALL)).isTrue();

        assertThat(object(lock).annotations().get("renewTime")).isNotEqualTo(before);
        List<FaultInjectingProxy.Call> tries = faultProxy.calls("PATCH.*");
        assertThat(Duration.ofNanos(tries.get(1).nanos() - tries.get(0).nanos()))
                .as("Retry-After")
                .isGreaterThan(Duration.ofSeconds(status == 429 ? 1 : 0));
    }

    @ParameterizedTest
    @ValueSource(ints = {403, 409, 429, 500})
    void aRenewalThatKeepsFailingIsNotConfirmed(int status) throws Exception {
        Lease lease = acquireLeaderKey(n1, name1);
        faultProxy.keepFailing("PATCH.*", status);

        assertThatThrownBy(() -> n1.renew(lease, Duration.ofMillis(500)))
                .isInstanceOfAny(DcsUnavailableException.class, DcsIndeterminateException.class);

        faultProxy.clearFaults();
        assertThat(n1.renew(lease, CALL)).isTrue();
    }

    @Test
    void anInvalidTokenFailsAfterAFewAttempts() {
        faultProxy.keepFailing("GET.*", 401);
        assertThatThrownBy(() -> read(n1, leader))
                .isInstanceOf(DcsUnavailableException.class)
                .hasMessageContaining("401");
        assertThat(faultProxy.calls("GET.*")).hasSize(4);
    }

    @Test
    void aRenewalWhoseResponseIsLostSucceeds() throws Exception {
        Lease lease = acquireLeaderKey(n1, name1);
        faultProxy.dropResponse("PATCH.*");
        assertThat(n1.renew(lease, CALL)).isTrue();
        assertThat(faultProxy.clearFaults()).isFalse();
    }

    @Test
    void aLockAcquiredWithALostResponseIsRenewed() throws Exception {
        Lease lease = n1.grant(LONG_TTL, CALL);
        faultProxy.dropResponse("POST.*");
        assertThatThrownBy(() -> n1.put(leader, bytes(name1), Expect.absent(), Optional.of(lease), CALL))
                .isInstanceOf(DcsIndeterminateException.class);
        String before = object(lock).annotations().get("renewTime");

        assertThat(n1.renew(lease, CALL)).isTrue();

        assertThat(object(lock).annotations().get("renewTime")).isNotEqualTo(before);
        assertThat(read(n1, leader).orElseThrow().leaseId()).contains(lease.id());
    }

    @Test
    void aLockThatArrivesAfterARenewalIsNotHeld() throws Exception {
        Lease lease = n1.grant(LONG_TTL, CALL);
        faultProxy.respondOnce("POST.*", 408, "{}");
        assertThatThrownBy(() -> n1.put(leader, bytes(name1), Expect.absent(), Optional.of(lease), CALL))
                .isInstanceOf(DcsIndeterminateException.class);
        assertThat(n1.renew(lease, CALL)).isTrue();

        faultProxy.deliver(faultProxy.calls("POST.*").get(0)).body().close();

        assertThat(read(n1, leader).orElseThrow().leaseId().orElseThrow()).isNotEqualTo(lease.id());
    }

    @Test
    void aFailedPodUpdateDoesNotLoseTheLock() throws Exception {
        Lease lease = acquireLeaderKey(n1, name1);
        publishMember(n1, lease, "primary", "running");
        faultProxy.respondOnce("PATCH.*pods.*", 400, "{}");
        assertThat(n1.renew(lease, CALL)).isTrue();
        assertThat(faultProxy.clearFaults()).isFalse();
        assertThat(read(n1, member1).orElseThrow().leaseId().orElseThrow())
                .as("the member key is detached from the lease, so that the agent writes it again")
                .isNotEqualTo(lease.id());
    }

    @Test
    void unresponsiveConnectionsAreReplaced() throws Exception {
        try (TcpProxy proxy = new TcpProxy(server.port())) {
            Dcs dcs = connect(name1, Map.of("kubeconfig", server.kubeconfig("https://127.0.0.1:" + proxy.port())));
            Lease lease = acquireLeaderKey(dcs, name1);
            dcs.watch(Set.of(leader, base + "/config"), hints::incrementAndGet);
            awaitHint();
            read(dcs, leader);

            proxy.silenceOpenConnections();

            assertThat(dcs.renew(lease, Duration.ofSeconds(20))).isTrue();
            hints.set(0);
            put(n2, "config", "{}", Expect.absent());
            awaitHint();
        }
    }

    @ParameterizedTest
    @ValueSource(ints = {200, 410})
    void aWatchRelistsAfterItsResourceVersionExpires(int status) throws Exception {
        acquireLeaderKey(n2, name2);
        faultProxy.respondOnce(
                ".*endpoints.*watch.*resourceVersion=[0-9]+",
                status,
                "{\"type\":\"ERROR\",\"object\":{\"code\":410}}\n");
        n1.watch(Set.of(base + "/config"), hints::incrementAndGet);
        ApiServer.await(
                "a second watch without a resourceVersion",
                () -> faultProxy.calls(".*endpoints.*watch.*resourceVersion=").size() > 1);
        hints.set(0);
        put(n2, "config", "{}", Expect.absent());
        awaitHint();
    }

    @Test
    void bypassApiServiceConnectsToTheServersDirectly() throws Exception {
        faultProxy.respondOnce(
                ".*endpoints/kubernetes",
                200,
                new String(
                        bytes("{'subsets':[{'addresses':[{'ip':'127.0.0.1'}],'ports':[{'port':" + server.port()
                                + "}]}]}"),
                        StandardCharsets.UTF_8));
        Dcs dcs = connect(name1, Map.of("kubeconfig", server.kubeconfig(faultProxy.url()), "bypass_api_service", true));
        acquireLeaderKey(n2, name2);
        dcs.watch(Set.of(leader), hints::incrementAndGet);
        ApiServer.await("a read that bypasses the Service", () -> {
            faultProxy.calls.clear();
            return read(dcs, leader).isPresent() && faultProxy.calls.isEmpty();
        });
    }

    @Test
    void reloadsTheServiceAccountToken() throws Exception {
        Files.writeString(directory.resolve("token"), "expired");
        KubernetesSettings settings = KubernetesSettings.parse(Map.of());
        ApiClient api = new ApiClient(
                ApiAccess.find(
                        settings,
                        Map.of("KUBERNETES_SERVICE_HOST", "127.0.0.1", "KUBERNETES_SERVICE_PORT", "" + server.port()),
                        directory),
                settings);
        ObjectName pod = new ObjectName(ObjectName.Resource.PODS, name1);
        assertThatThrownBy(() -> api.get(pod, DcsDeadline.in(SHORT)))
                .isInstanceOf(DcsUnavailableException.class)
                .hasMessageNotContaining("expired");

        Files.writeString(directory.resolve("token"), ApiServer.AGENT_TOKEN + "\n");

        assertThat(api.get(pod, DcsDeadline.in(CALL)).exists()).isTrue();
    }

    @Test
    void authenticatesWithACertificateEmbeddedInTheKubeconfig() throws Exception {
        TestCertificates.Issued agent = server.certificates().issue("agent");
        String credentials = "client-certificate-data: %s, client-key-data: %s"
                .formatted(ApiServer.base64(agent.certificate()), ApiServer.base64(agent.key()));
        acquireLeaderKey(
                connect(
                        name1,
                        Map.of("kubeconfig", server.kubeconfig("https://127.0.0.1:" + server.port(), credentials))),
                name1);
    }

    @Test
    void aHostNameMismatchIsRefused() throws Exception {
        Dcs dcs = connect(name1, Map.of("kubeconfig", server.kubeconfig("https://localhost:" + server.port())));
        assertThatThrownBy(() -> read(dcs, leader)).hasMessageContaining("SSLHandshakeException");
    }
}
