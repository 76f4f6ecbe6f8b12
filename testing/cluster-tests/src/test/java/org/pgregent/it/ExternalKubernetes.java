package org.pgregent.it;

import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.List;
import java.util.Map;
import org.pgregent.dcs.kubernetes.ApiServer;

/** A Kubernetes API server with a pod object for each test node. The agents run as local processes, not in pods. */
public record ExternalKubernetes(ApiServer server, Map<String, Object> settings) implements ExternalDcs {

    public static ExternalKubernetes open(Path directory, boolean endpoints) throws Exception {
        return open(directory, endpoints, 3);
    }

    static ExternalKubernetes open(Path directory, boolean endpoints, int pods) throws Exception {
        // The agents may run as another user, who must be able to read the kubeconfig file.
        Files.setPosixFilePermissions(directory, PosixFilePermissions.fromString("rwxr-xr-x"));
        ApiServer server = ApiServer.start(directory.resolve("kubernetes"));
        for (int i = 1; i <= pods; i++) {
            server.addPod("n" + i, "10.1.0." + i, Map.of("application", "patroni", "cluster-name", "demo"));
        }
        return new ExternalKubernetes(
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

    /** Returns the environment for Patroni, which takes the kubeconfig path only from the KUBECONFIG variable. */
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
