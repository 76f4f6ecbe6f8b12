package org.pgregent.launcher.it;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import org.pgregent.dcs.kubernetes.ApiServer;

/** An API server with a pod for each node of the test clusters. The agents run beside it, on this machine. */
record KubernetesStore(ApiServer server, Map<String, Object> settings) implements ExternalStore {

    static KubernetesStore open(Path folder, boolean endpoints) throws Exception {
        return open(folder, endpoints, 3);
    }

    static KubernetesStore open(Path folder, boolean endpoints, int pods) throws Exception {
        // The agents' user reads the kubeconfig.
        Files.setPosixFilePermissions(folder, PosixFilePermissions.fromString("rwxr-xr-x"));
        ApiServer server = ApiServer.start(folder.resolve("kubernetes"));
        for (int i = 1; i <= pods; i++) {
            server.addPod("n" + i, "10.1.0." + i, Map.of("application", "patroni", "cluster-name", "demo"));
        }
        return new KubernetesStore(
                server,
                Map.of(
                        "labels",
                        Map.of("application", "patroni"),
                        "use_endpoints",
                        endpoints,
                        "ports",
                        List.of(Map.of("name", "postgresql", "port", 5432)),
                        "context",
                        "local",
                        "kubeconfig",
                        server.kubeconfig().toString()));
    }

    /** Patroni takes the kubeconfig from the environment only. */
    static Map<String, String> environment(Map<String, Object> configuration) {
        return configuration.get("kubernetes") instanceof Map<?, ?> section
                ? Map.of("KUBECONFIG", (String) section.get("kubeconfig"))
                : Map.of();
    }

    @Override
    public String provider() {
        return "kubernetes";
    }

    @Override
    public String section() {
        return "kubernetes";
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
    public void close() {
        server.close();
    }
}
