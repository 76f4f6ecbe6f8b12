package org.pgregent.launcher.ctl;

import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublisher;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Base64;
import java.util.Map;
import java.util.Optional;
import javax.net.ssl.SSLContext;
import org.pgregent.core.cluster.Json;
import org.pgregent.dcs.spi.tls.ReloadingTls;
import org.pgregent.dcs.spi.tls.TlsFiles;
import org.pgregent.launcher.config.ClientConfig;
import org.pgregent.launcher.rest.Requests;

/** Over HTTP, with the credentials and the certificate of the configuration's section {@code ctl}. */
final class HttpMemberApi implements MemberApi {

    private static final Duration CONNECT = Duration.ofSeconds(3);

    private final ClientConfig config;
    private final boolean insecure;
    private Optional<HttpClient> plain = Optional.empty();
    private Optional<HttpClient> encrypted = Optional.empty();

    HttpMemberApi(ClientConfig config, boolean insecure) {
        this.config = config;
        this.insecure = insecure;
    }

    @Override
    public Answer send(String method, String url, Optional<Map<String, Object>> body, Duration timeout)
            throws IOException, CtlException {
        HttpRequest.Builder request;
        try {
            URI address = URI.create(url);
            if (method.equals("GET") && "http".equals(address.getScheme()) && address.getHost() != null) {
                return look(address, timeout);
            }
            request = Requests.to(address);
        } catch (IllegalArgumentException e) {
            throw new CtlException(
                    "'" + url + "' is no address of a REST interface: write such as http://10.0.0.1:8008");
        }
        BodyPublisher content = body.map(Json::spaced)
                .map(json -> BodyPublishers.ofString(json, StandardCharsets.UTF_8))
                .orElse(BodyPublishers.noBody());
        request.timeout(timeout).method(method, content);
        if (body.isPresent()) {
            request.header("Content-Type", "application/json");
        }
        authorization(method, url).ifPresent(login -> request.header("Authorization", login));
        try {
            HttpResponse<String> response =
                    client(url.startsWith("https:")).send(request.build(), BodyHandlers.ofString());
            return new Answer(response.statusCode(), response.body());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CtlException.Aborted();
        }
    }

    /**
     * What a person waits for most often. The other client takes longer to load, and its thread holds up the end of Java for a
     * third of a second.
     */
    private Answer look(URI address, Duration timeout) throws IOException {
        HttpURLConnection connection = (HttpURLConnection) address.toURL().openConnection();
        connection.setInstanceFollowRedirects(false);
        connection.setConnectTimeout((int) CONNECT.toMillis());
        connection.setReadTimeout((int) timeout.toMillis());
        connection.setRequestProperty("Connection", "close");
        authorization("GET", address.toString())
                .ifPresent(login -> connection.setRequestProperty("Authorization", login));
        int status = connection.getResponseCode();
        try (InputStream body = status < 400 ? connection.getInputStream() : connection.getErrorStream()) {
            return new Answer(status, body == null ? "" : new String(body.readAllBytes(), StandardCharsets.UTF_8));
        }
    }

    /** Not with questions that need none: the address comes from the store, and another machine may have it by now. */
    private Optional<String> authorization(String method, String url) {
        return config.credentials()
                .filter(login -> !method.equals("GET") || url.contains("/regent/"))
                .map(login -> "Basic " + Base64.getEncoder().encodeToString(login.getBytes(StandardCharsets.UTF_8)));
    }

    /** What TLS needs is only loaded where TLS is spoken. */
    private HttpClient client(boolean tls) throws IOException, CtlException {
        if (tls) {
            if (encrypted.isEmpty()) {
                encrypted = Optional.of(client(ReloadingTls.of(files()).context()));
            }
            return encrypted.get();
        }
        if (plain.isEmpty()) {
            plain = Optional.of(client(Untrusting.context()));
        }
        return plain.get();
    }

    private static HttpClient client(SSLContext context) {
        return HttpClient.newBuilder()
                .version(HttpClient.Version.HTTP_1_1)
                .followRedirects(HttpClient.Redirect.NEVER)
                .connectTimeout(CONNECT)
                .sslContext(context)
                .build();
    }

    private TlsFiles files() {
        Optional<Path> certificate = config.text("ctl.certfile").map(Path::of);
        return new TlsFiles(
                config.text("ctl.cacert")
                        .or(() -> config.text("restapi.cafile"))
                        .map(Path::of),
                certificate,
                certificate.isEmpty()
                        ? Optional.empty()
                        : config.text("ctl.keyfile").map(Path::of),
                config.text("ctl.keyfile_password"),
                !insecure && !config.flag("ctl.insecure"));
    }
}
