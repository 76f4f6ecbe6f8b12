package org.pgregent.dcs.kubernetes;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicInteger;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.WriteResult;

/**
 * Base class that gives each test its own cluster scope with two pods and their DCS clients, {@code n1} and {@code n2},
 * using Patroni's object layout. The requests of {@code n1} go through a {@link FaultInjectingProxy}.
 */
@Timeout(300)
abstract class TwoPodFixture {

    static final Duration CALL = Duration.ofSeconds(40);
    static final Duration SHORT = Duration.ofSeconds(2);

    /** A lease TTL so long that the lease never expires during a test. */
    static final Duration LONG_TTL = Duration.ofHours(1);

    @TempDir
    static Path directory;

    static ApiServer server;

    final String scope = "s" + Stamp.random();
    final String base = "/service/" + scope;
    final String leader = base + "/leader";
    final String lock = "endpoints/" + scope;
    final String name1 = scope + "-1";
    final String name2 = scope + "-2";
    final String member1 = base + "/members/" + name1;
    final Map<String, String> labels = Map.of("app", "db", "cluster-name", scope);
    final AtomicInteger hints = new AtomicInteger();
    final List<AutoCloseable> opened = new ArrayList<>();
    FaultInjectingProxy faultProxy;
    Dcs n1;
    Dcs n2;

    @BeforeAll
    static void start() throws Exception {
        server = ApiServer.start(directory);
    }

    @AfterAll
    static void stop() {
        server.close();
    }

    @BeforeEach
    void createPods() throws Exception {
        server.addPod(name1, "10.1.0.1", labels);
        server.addPod(name2, "10.1.0.2", labels);
        faultProxy = new FaultInjectingProxy(server);
        opened.add(faultProxy);
        n1 = connect(name1, Map.of("kubeconfig", server.kubeconfig(faultProxy.url()), "retriable_http_codes", 418));
        n2 = connect(name2, Map.of());
    }

    @AfterEach
    void closeAll() throws Exception {
        for (AutoCloseable each : opened) {
            each.close();
        }
    }

    Dcs connect(String name, Map<String, Object> more) throws Exception {
        Map<String, Object> section = new HashMap<>(
                Map.of("labels", Map.of("app", "db"), "use_endpoints", true, "kubeconfig", server.kubeconfig()));
        section.putAll(more);
        KubernetesSettings settings = KubernetesSettings.parse(section);
        OwnPod pod = new OwnPod(
                name,
                Files.createDirectories(directory.resolve(name)),
                Optional.of(Files.writeString(terminationLog(name), "")));
        Dcs dcs = new KubernetesDcs(
                new ApiClient(ApiAccess.find(settings, Map.of(), directory), settings),
                new PatroniLayout(settings, pod, LONG_TTL),
                pod,
                Duration.ofSeconds(5));
        opened.add(dcs);
        return dcs;
    }

    static Path terminationLog(String pod) {
        return directory.resolve(pod + ".log");
    }

    Lease acquireLeaderKey(Dcs dcs, String name) throws DcsException {
        Lease lease = dcs.grant(LONG_TTL, CALL);
        assertThat(dcs.put(leader, bytes(name), Expect.absent(), Optional.of(lease), CALL)
                        .written())
                .isTrue();
        return lease;
    }

    void publishMember(Dcs dcs, Lease lease, String role, String state) throws DcsException {
        assertThat(dcs.put(
                                member1,
                                bytes("{'role':'%s','state':'%s'}".formatted(role, state)),
                                Expect.anything(),
                                Optional.of(lease),
                                CALL)
                        .written())
                .isTrue();
    }

    WriteResult put(Dcs dcs, String name, String value, Expect expect) throws DcsException {
        return dcs.put(base + "/" + name, bytes(value), expect, Optional.empty(), CALL);
    }

    Optional<DcsSnapshot.Entry> read(Dcs dcs, String key) throws DcsException {
        return dcs.readAll(base, CALL).get(key);
    }

    /** Creates an Endpoints object directly through the API, as Patroni or kubectl would. */
    void create(String suffix, String annotations) throws Exception {
        server.call(
                "POST",
                "endpoints",
                "{'metadata':{'name':'%s','labels':%s,'annotations':{%s}}}"
                        .formatted(scope + suffix, ApiClient.JSON.writeValueAsString(labels), annotations));
    }

    static void annotate(String object, String annotations) throws Exception {
        server.call("PATCH", object, "{'metadata':{'annotations':{" + annotations + "}}}");
    }

    static ApiObject object(String path) throws Exception {
        return ApiObject.of(ObjectName.Resource.ENDPOINTS, server.get(path), 0);
    }

    void awaitHint() throws Exception {
        ApiServer.await("a watch notification", () -> hints.getAndSet(0) > 0);
    }

    static byte[] bytes(String text) {
        return text.replace('\'', '"').getBytes(StandardCharsets.UTF_8);
    }
}
