package org.pgregent.dcs.kubernetes;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HashSet;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.testkit.DcsContract;
import org.pgregent.dcs.testkit.DcsFixture;
import org.pgregent.dcs.testkit.LossyNetwork;
import org.pgregent.dcs.testkit.TcpProxy;

/** Runs the DCS contract tests against a real Kubernetes API server, storing the keys in Endpoints objects. */
@Tag("ci")
@Tag("dcs")
@Tag("kubernetes")
class KubernetesContractIT extends DcsContract {

    @TempDir
    static Path directory;

    boolean useEndpoints() {
        return true;
    }

    @Override
    protected DcsFixture openFixture() throws Exception {
        ApiServer server = ApiServer.start(directory);
        TcpProxy proxy = new TcpProxy(server.port());
        KubernetesSettings settings = KubernetesSettings.parse(Map.of(
                "use_endpoints", useEndpoints(), "kubeconfig", server.kubeconfig("https://127.0.0.1:" + proxy.port())));
        ApiAccess access = ApiAccess.find(settings, Map.of(), directory);
        return new DcsFixture() {
            private final Set<String> tests = new HashSet<>();

            @Override
            public Set<Ability> abilities() {
                return Set.of(
                        Ability.OUTAGE,
                        Ability.FREEZE,
                        Ability.RESTART,
                        Ability.ATOMIC_READ,
                        Ability.CUT_OFF,
                        Ability.LOSE_ANSWERS);
            }

            @Override
            public Duration ttl() {
                return Duration.ofSeconds(2);
            }

            @Override
            public int largestValueBytes() {
                return 90_000;
            }

            @Override
            public Duration recoveryTime() {
                return Duration.ofSeconds(60);
            }

            /**
             * Returns a DCS client for the node. The first call in each test creates the pods of all three nodes,
             * because the test may freeze the API server before it connects the other nodes.
             */
            @Override
            public Dcs connect(String node) throws Exception {
                return connectWith(access, node);
            }

            private Dcs connectWith(ApiAccess route, String node) throws Exception {
                String test = node.substring("n1-".length());
                if (tests.add(test)) {
                    for (int i = 1; i <= 3; i++) {
                        server.addPod("n" + i + "-" + test, "10.1.0." + i, Map.of("test", test));
                    }
                }
                OwnPod pod = new OwnPod(node, Files.createDirectories(directory.resolve(node)), Optional.empty());
                return new KubernetesDcs(
                        new ApiClient(route, settings), new AnyKeyLayout(settings, pod), pod, Duration.ofSeconds(30));
            }

            @Override
            public Dcs connectToCutOffServer(String node) throws Exception {
                return connect(node);
            }

            @Override
            public void cutOffFromQuorum() throws Exception {
                server.etcd().freeze();
            }

            @Override
            public void rejoinQuorum() throws Exception {
                server.etcd().thaw();
            }

            @Override
            public Dcs connectThrough(LossyNetwork lossy, String node) throws Exception {
                String url = "https://127.0.0.1:" + lossy.portTo(server.port());
                KubernetesSettings detour = KubernetesSettings.parse(Map.of("kubeconfig", server.kubeconfig(url)));
                return connectWith(ApiAccess.find(detour, Map.of(), directory), node);
            }

            @Override
            public void outage() throws Exception {
                proxy.drop();
            }

            @Override
            public void recover() throws Exception {
                proxy.restore();
            }

            @Override
            public void freeze() throws Exception {
                server.freeze();
            }

            @Override
            public void thaw() throws Exception {
                server.thaw();
            }

            @Override
            public void restart() throws Exception {
                server.restart();
            }

            @Override
            public void close() throws IOException {
                server.close();
                proxy.close();
            }
        };
    }
}
