package org.pgregent.rest;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.pgregent.config.RestConfig;
import org.pgregent.config.RestConfig.ClientCertificates;
import org.pgregent.config.RestConfig.Tls;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.testkit.TestCertificates;
import org.pgregent.dcs.testkit.TestCertificates.Issued;
import org.pgregent.host.tls.TlsFiles;
import org.pgregent.rest.client.HttpPeers;

/** Tests the REST API with curl, and the metrics with Prometheus' promtool. */
@Tag("rest")
@Tag("health")
@Timeout(180)
class RestToolsIT {

    private static final String SWITCHOVER = "{\"leader\": \"nosuch\"}";

    private record Result(int code, String output) {}

    @TempDir
    private Path directory;

    private RestFixture fixture;
    private TestCertificates ca;
    private Path certificate;
    private Path key;
    private Issued client;
    private Optional<RestServer> server = Optional.empty();

    @BeforeEach
    void setUpClusterAndCertificates() throws IOException, DcsException {
        fixture = new RestFixture();
        ca = TestCertificates.in(directory.resolve("ca"));
        certificate = directory.resolve("server.crt");
        key = directory.resolve("server.key");
        install(ca);
        client = ca.issue("client");
    }

    private void install(TestCertificates by) throws IOException {
        Issued issued = by.issue("server", "IP:127.0.0.1");
        Files.copy(issued.key(), key, StandardCopyOption.REPLACE_EXISTING);
        Files.copy(issued.certificate(), certificate, StandardCopyOption.REPLACE_EXISTING);
    }

    @AfterEach
    void stop() {
        server.ifPresent(RestServer::close);
    }

    private TlsFiles files() {
        return new TlsFiles(Optional.of(ca.ca()), Optional.of(certificate), Optional.of(key), Optional.empty(), true);
    }

    private RestConfig start(ClientCertificates clients, Optional<String> credentials, List<String> suites)
            throws IOException {
        stop();
        RestConfig config = RestFixture.config(
                "127.0.0.1",
                0,
                RestFixture.accessRules(credentials, false),
                Optional.of(new Tls(files(), suites, clients)));
        server = Optional.of(RestServer.start(config, fixture.api(config)));
        return config;
    }

    private static Result run(String input, List<String> command) throws IOException, InterruptedException {
        Process process = new ProcessBuilder(command).redirectErrorStream(true).start();
        process.getOutputStream().write(input.getBytes(StandardCharsets.UTF_8));
        process.getOutputStream().close();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertThat(process.waitFor(60, TimeUnit.SECONDS))
                .as("%s exited", command)
                .isTrue();
        return new Result(process.exitValue(), output);
    }

    /** Runs curl and returns the response body followed by the HTTP status, which is 000 if there was no response. */
    private String curl(Path trusted, String path, String... options) throws IOException, InterruptedException {
        List<String> command = new ArrayList<>(
                List.of("curl", "-s", "-m", "30", "-w", " %{http_code}", "--cacert", trusted.toString()));
        command.addAll(List.of(options));
        command.add("https://127.0.0.1:" + server.orElseThrow().port() + path);
        return run("", command).output();
    }

    private String curl(String path, String... options) throws IOException, InterruptedException {
        return curl(ca.ca(), path, options);
    }

    private String[] certified(String... more) {
        List<String> options = new ArrayList<>(List.of(
                "--cert", client.certificate().toString(), "--key", client.key().toString()));
        options.addAll(List.of(more));
        return options.toArray(String[]::new);
    }

    @Test
    void aHealthCheckMayUseAnAddressThatTheCertificateLacks() throws Exception {
        Issued named = ca.issue("server", "DNS:db.example.com");
        certificate = named.certificate();
        key = named.key();
        start(ClientCertificates.OPTIONAL, Optional.empty(), List.of());

        assertThat(curl("/health", "--insecure")).endsWith(" 200");
    }

    @Test
    void aChangeNeedsACertificateAndThenAPassword() throws Exception {
        start(ClientCertificates.OPTIONAL, Optional.of("admin:geheim"), List.of());

        assertThat(curl("/health", "-i")).contains("X-Safe: yes").endsWith(" 200");
        assertThat(curl("/switchover", "-d", SWITCHOVER, "-u", "admin:geheim"))
                .isEqualTo("client certificate required 403");
        assertThat(curl("/switchover", certified("-d", SWITCHOVER))).isEqualTo("no auth header received 401");
        assertThat(curl("/switchover", certified("-d", SWITCHOVER, "-u", "admin:falsch")))
                .isEqualTo("not authenticated 401");
        assertThat(curl("/switchover", certified("-d", SWITCHOVER, "-u", "admin:geheim")))
                .isEqualTo("leader name does not match 412");
    }

    @Test
    void verifyClientRequiredRefusesCallersWithoutACertificate() throws Exception {
        RestConfig config = start(ClientCertificates.REQUIRED, Optional.empty(), List.of());
        assertThat(curl("/health")).endsWith(" 000");
        assertThat(curl("/health", certified())).endsWith(" 200");
        Issued stranger = TestCertificates.in(directory.resolve("other")).issue("client");
        assertThat(curl(
                        "/health",
                        "--cert",
                        stranger.certificate().toString(),
                        "--key",
                        stranger.key().toString()))
                .endsWith(" 000");

        String url = "https://127.0.0.1:" + server.orElseThrow().port() + "/patroni";
        TlsFiles clientTls = new TlsFiles(
                Optional.empty(),
                Optional.of(client.certificate()),
                Optional.of(client.key()),
                Optional.empty(),
                false);
        assertThat(awaitReachable(new HttpPeers(clientTls), url)).isTrue();
        // isListening must also be true for a client without a certificate: the server rejects it, but the rejection
        // proves that the server is running.
        assertThat(awaitReachable(new HttpPeers(config.outgoing()), url)).isTrue();
        assertThat(new HttpPeers(config.outgoing()).isListening("https://127.0.0.1:1/patroni"))
                .isFalse();
    }

    /** Retries the liveness probe for up to 60 s, because a single probe times out after 3 s. */
    private static boolean awaitReachable(HttpPeers peers, String url) {
        long deadline = System.nanoTime() + TimeUnit.SECONDS.toNanos(60);
        while (!peers.isListening(url)) {
            if (System.nanoTime() - deadline > 0) {
                return false;
            }
        }
        return true;
    }

    @Test
    void servesARenewedCertificateWithoutARestart() throws Exception {
        start(ClientCertificates.NONE, Optional.empty(), List.of());
        TestCertificates next = TestCertificates.in(directory.resolve("next"));
        assertThat(curl("/health")).endsWith(" 200");
        assertThat(curl(next.ca(), "/health")).endsWith(" 000");
        install(next);
        assertThat(curl(next.ca(), "/health")).endsWith(" 200");
        assertThat(curl("/health")).endsWith(" 000");
    }

    @Test
    void ciphersAndTlsCanBeReconfiguredAtRuntime() throws Exception {
        RestConfig config =
                start(ClientCertificates.NONE, Optional.empty(), List.of("TLS_ECDHE_RSA_WITH_AES_256_GCM_SHA384"));
        String[] strong = {"--tls-max", "1.2", "--ciphers", "ECDHE-RSA-AES256-GCM-SHA384"};
        String[] other = {"--tls-max", "1.2", "--ciphers", "ECDHE-RSA-AES128-GCM-SHA256"};
        assertThat(curl("/health", strong)).endsWith(" 200");
        assertThat(curl("/health", other)).endsWith(" 000");

        Tls anyCipher = new Tls(files(), List.of(), ClientCertificates.NONE);
        RestConfig next = RestFixture.config("127.0.0.1", 0, config.accessRules(), Optional.of(anyCipher));
        assertThat(server.orElseThrow().reconfigure(next)).isTrue();
        assertThat(curl("/health", other)).endsWith(" 200");

        Files.writeString(certificate, "not a certificate");
        Tls broken = new Tls(files(), List.of(), ClientCertificates.OPTIONAL);
        assertThat(server.orElseThrow()
                        .reconfigure(RestFixture.config("127.0.0.1", 0, config.accessRules(), Optional.of(broken))))
                .isFalse();
        assertThat(curl("/health")).endsWith(" 200");

        assertThat(server.orElseThrow()
                        .reconfigure(RestFixture.config("127.0.0.1", 0, config.accessRules(), Optional.empty())))
                .isTrue();
        assertThat(curl("/health")).endsWith(" 000");
        String plain = "http://127.0.0.1:" + server.orElseThrow().port() + "/metrics";
        assertThat(run("", List.of("curl", "-s", plain)).output()).contains("patroni_primary{");
    }

    /**
     * promtool warns that the names of three of Patroni's counters lack the recommended suffix. The agent exports the
     * same names, so its metrics must produce exactly these warnings and no others.
     */
    @Test
    void prometheusUnderstandsTheMetrics() throws Exception {
        start(ClientCertificates.NONE, Optional.empty(), List.of());
        String metrics = curl("/metrics").replaceFirst(" 200$", "");
        Path promtool = Path.of(Optional.ofNullable(System.getenv("XDG_CACHE_HOME"))
                        .filter(dir -> !dir.isEmpty())
                        .orElse(System.getProperty("user.home") + "/.cache"))
                .resolve("pgregent/prometheus/usr/bin/promtool");
        assertThat(promtool)
                .as("promtool, as unpacked by bin/dev/install-test-tools")
                .exists();
        List<String> check = List.of(promtool.toString(), "check", "metrics");

        Result reference = run(Captured.text("01-three-nodes-n1-metrics.txt") + "\n", check);
        assertThat(reference.output().lines()).hasSize(3).allMatch(line -> line.startsWith("patroni_xlog_"));
        assertThat(run(metrics, check)).isEqualTo(reference);
        assertThat(run(metrics.replaceAll("(?m)^(# (HELP|TYPE) )?patroni_xlog_.*_?location.*\n", ""), check))
                .isEqualTo(new Result(0, ""));
    }
}
