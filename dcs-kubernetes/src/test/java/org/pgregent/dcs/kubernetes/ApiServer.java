package org.pgregent.dcs.kubernetes;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.ServerProcess;
import org.pgregent.dcs.testkit.TestCertificates;
import org.pgregent.dcs.testkit.WaitTimedOut;
import org.pgregent.host.tls.ReloadingTls;
import org.pgregent.host.tls.TlsFiles;

/**
 * Runs a real Kubernetes API server with its etcd. There is no kubelet, so pods exist only as API objects. Agents get
 * the minimum RBAC permissions that they need.
 */
public final class ApiServer implements AutoCloseable {

    static final String AGENT_TOKEN = "token-of-agent";
    private static final String ADMIN_TOKEN = "token-of-admin";

    private final Path directory;
    private final Path programs;
    private final List<Integer> ports = FreePorts.take(3);
    private final TestCertificates certificates;
    private final TestCertificates.Issued serverCertificate;
    private final HttpClient http;
    private final List<ServerProcess> processes = new ArrayList<>();

    public static ApiServer start(Path directory) throws Exception {
        ApiServer server = new ApiServer(directory);
        try {
            server.run();
            server.allow("store", "'pods','endpoints','configmaps'", "'get','list','watch','patch'");
            server.allow("create", "'endpoints','configmaps','services'", "'create'");
            return server;
        } catch (Exception | AssertionError e) {
            server.close();
            throw e;
        }
    }

    private ApiServer(Path directory) throws Exception {
        this.directory = directory;
        this.programs = programs();
        this.certificates = TestCertificates.in(directory);
        this.serverCertificate = certificates.issue("api", "IP:127.0.0.1");
        this.http = HttpClient.newBuilder()
                .version(HttpClient.Version.HTTP_1_1)
                .sslContext(ReloadingTls.of(new TlsFiles(
                                Optional.of(certificates.ca()),
                                Optional.empty(),
                                Optional.empty(),
                                Optional.empty(),
                                true))
                        .context())
                .build();
        Files.writeString(
                directory.resolve("tokens.csv"),
                ADMIN_TOKEN + ",admin,1,system:masters\n" + AGENT_TOKEN + ",agent,2\n");
    }

    private static Path programs() throws Exception {
        Path root = Path.of("").toAbsolutePath();
        while (!Files.exists(root.resolve("bin/dev/install-test-tools"))) {
            root = root.getParent();
        }
        Process finder = new ProcessBuilder(root + "/bin/dev/install-test-tools", "--kubernetes")
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        String found = new String(finder.getInputStream().readAllBytes(), StandardCharsets.UTF_8).strip();
        assertThat(finder.waitFor())
                .as("bin/dev/install-test-tools --kubernetes")
                .isZero();
        return Path.of(found);
    }

    private void run() throws Exception {
        String etcd = "http://127.0.0.1:" + ports.get(1);
        processes.add(ServerProcess.start(
                "etcd",
                directory,
                List.of(
                        programs + "/etcd",
                        "--data-dir=etcd",
                        "--listen-client-urls=" + etcd,
                        "--advertise-client-urls=" + etcd,
                        "--listen-peer-urls=http://127.0.0.1:" + ports.get(2))));
        ServerProcess api = ServerProcess.start(
                "api",
                directory,
                List.of(
                        programs + "/kube-apiserver",
                        "--etcd-servers=" + etcd,
                        "--secure-port=" + port(),
                        "--bind-address=127.0.0.1",
                        "--advertise-address=127.0.0.1",
                        "--endpoint-reconciler-type=none",
                        "--tls-cert-file=" + serverCertificate.certificate(),
                        "--tls-private-key-file=" + serverCertificate.key(),
                        "--client-ca-file=" + certificates.ca(),
                        "--service-account-key-file=" + serverCertificate.key(),
                        "--service-account-signing-key-file=" + serverCertificate.key(),
                        "--service-account-issuer=https://issuer.test",
                        "--token-auth-file=tokens.csv",
                        "--authorization-mode=RBAC",
                        "--service-cluster-ip-range=10.96.0.0/24",
                        "--disable-admission-plugins=ServiceAccount",
                        // Disable the API server features that require a newer etcd than the one this test starts.
                        "--feature-gates=ConsistentListFromCache=false,WatchList=false"));
        processes.add(api);
        await("the API server", () -> {
            assertThat(api.alive()).as(api.log()).isTrue();
            try {
                return send("GET", "/readyz", "").statusCode() == 200
                        && send("GET", "/api/v1/namespaces/default", "").statusCode() == 200;
            } catch (IOException notYet) {
                return false;
            }
        });
    }

    static void await(String what, Callable<Boolean> condition) throws Exception {
        DcsDeadline deadline = DcsDeadline.in(Duration.ofSeconds(150));
        while (!condition.call()) {
            if (deadline.isOver()) {
                throw new WaitTimedOut("timed out waiting for " + what);
            }
            TimeUnit.MILLISECONDS.sleep(100);
        }
    }

    private void allow(String name, String resources, String verbs) throws Exception {
        String rbac = "/apis/rbac.authorization.k8s.io/v1/namespaces/default/";
        call(
                "POST",
                rbac + "roles",
                "{'metadata':{'name':'%s'},'rules':[{'apiGroups':[''],'resources':[%s],'verbs':[%s]}]}"
                        .formatted(name, resources, verbs));
        call(
                "POST",
                rbac + "rolebindings",
                ("{'metadata':{'name':'%s'},'roleRef':{'kind':'Role'"
                                + ",'name':'%s'},'subjects':[{'kind':'User','name':'agent'}]}")
                        .formatted(name, name));
    }

    ServerProcess etcd() {
        return processes.get(0);
    }

    int port() {
        return ports.get(0);
    }

    TestCertificates certificates() {
        return certificates;
    }

    public Path kubeconfig() throws IOException {
        return kubeconfig("https://127.0.0.1:" + port());
    }

    Path kubeconfig(String url) throws IOException {
        return kubeconfig(url, "token: " + AGENT_TOKEN);
    }

    /** Writes a kubeconfig file. The file is world-readable because agents run as a different OS user. */
    Path kubeconfig(String url, String credentials) throws IOException {
        Path file = Files.setPosixFilePermissions(
                Files.createTempFile(directory, "kubeconfig", ".yml"), PosixFilePermissions.fromString("rw-r--r--"));
        return Files.writeString(file, """
                current-context: local
                contexts: [{name: local, context: {cluster: local, user: agent}}]
                clusters: [{name: local, cluster: {server: "%s", certificate-authority-data: "%s"}}]
                users: [{name: agent, user: {%s}}]
                """.formatted(url, base64(certificates.ca()), credentials));
    }

    static String base64(Path file) throws IOException {
        return Base64.getEncoder().encodeToString(Files.readAllBytes(file));
    }

    public void addPod(String name, String ip, Map<String, String> labels) throws IOException, InterruptedException {
        call(
                "POST",
                "pods",
                ("{'metadata':{'name':'%s','labels':%s},'spec':{'nodeName':'node1'"
                                + ",'containers':[{'name':'postgres','image':'none'}]}}")
                        .formatted(name, ApiClient.JSON.writeValueAsString(labels)));
        call("PATCH", "pods/" + name + "/status", "{'status':{'podIP':'%s'}}".formatted(ip));
    }

    /**
     * Sends a request as the cluster administrator and asserts that it succeeds.
     *
     * @param path an absolute API path, or a path relative to the default namespace
     * @param body JSON in which single quotes stand for double quotes
     */
    public JsonNode call(String method, String path, String body) throws IOException, InterruptedException {
        HttpResponse<String> response = send(
                method, path.startsWith("/") ? path : "/api/v1/namespaces/default/" + path, body.replace('\'', '"'));
        assertThat(response.statusCode()).as(response.body()).isBetween(200, 202);
        return ApiClient.parse(response.body());
    }

    public JsonNode get(String path) throws IOException, InterruptedException {
        return call("GET", path, "");
    }

    public String metrics() throws IOException, InterruptedException {
        return send("GET", "/metrics", "").body();
    }

    private HttpResponse<String> send(String method, String path, String body)
            throws IOException, InterruptedException {
        return send(method, path, body, HttpResponse.BodyHandlers.ofString());
    }

    <T> HttpResponse<T> send(String method, String path, String body, HttpResponse.BodyHandler<T> handler)
            throws IOException, InterruptedException {
        return http.send(
                HttpRequest.newBuilder(URI.create("https://127.0.0.1:" + port() + path))
                        .timeout(Duration.ofSeconds(60))
                        .header("Authorization", "Bearer " + ADMIN_TOKEN)
                        .header(
                                "Content-Type",
                                method.equals("PATCH") ? "application/merge-patch+json" : "application/json")
                        .method(method, HttpRequest.BodyPublishers.ofString(body))
                        .build(),
                handler);
    }

    public void freeze() throws IOException, InterruptedException {
        processes.get(1).freeze();
    }

    public void thaw() throws IOException, InterruptedException {
        processes.get(1).thaw();
    }

    /** Kills the API server and its etcd, and starts them with the same data. */
    public void restart() throws Exception {
        close();
        run();
    }

    @Override
    public void close() {
        processes.forEach(ServerProcess::close);
        processes.clear();
    }
}
