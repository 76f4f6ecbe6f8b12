package org.pgregent.ctl.client;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.net.HttpURLConnection;
import java.net.Proxy;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import javax.net.ssl.HttpsURLConnection;
import javax.net.ssl.SSLContext;
import org.pgregent.config.ClientConfig;
import org.pgregent.core.cluster.Json;
import org.pgregent.host.ProcessorLoad;
import org.pgregent.host.net.HttpClients;
import org.pgregent.host.net.RestRequests;
import org.pgregent.host.tls.CertificateDates;
import org.pgregent.host.tls.ReloadingTls;
import org.pgregent.host.tls.TlsFiles;

/** Calls the members over HTTP, with the credentials and the certificate from the {@code ctl} configuration section. */
public final class HttpMemberApi implements MemberApi {

    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(3);

    /**
     * HttpClient's connect timeout also covers the TLS handshake. In a newly started JVM on a busy machine, the
     * handshake can take several seconds.
     */
    private static final Duration HANDSHAKE_TIMEOUT = Duration.ofSeconds(10);

    private static final int BODY_MAX = 4 << 20;

    private final ClientConfig config;
    private final boolean insecure;
    private Optional<SSLContext> context = Optional.empty();
    private Optional<HttpClient> plain = Optional.empty();
    private Optional<HttpClient> encrypted = Optional.empty();

    public HttpMemberApi(ClientConfig config, boolean insecure) {
        this.config = config;
        this.insecure = insecure;
    }

    @Override
    public Answer send(String method, String url, Optional<Map<String, Object>> body, Duration timeout)
            throws IOException, CtlException {
        HttpRequest.Builder request;
        try {
            URI address = URI.create(url);
            if (method.equals("GET") && url.matches("(?s)https?:.*") && address.getHost() != null) {
                return get(address, ProcessorLoad.stretch(timeout));
            }
            request = RestRequests.withJson(method, address, body.map(Json::spaced), credentials(method, url));
        } catch (IllegalArgumentException e) {
            throw new CtlException("'" + url + "' is not a valid REST API URL: use a URL such as http://10.0.0.1:8008");
        }
        try {
            HttpResponse<String> response = HttpClients.send(
                    client(url.startsWith("https:")), request, BODY_MAX, ProcessorLoad.stretch(timeout));
            return new Answer(response.statusCode(), response.body());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new CtlException.Aborted();
        }
    }

    /** Uses HttpURLConnection, because HttpClient loads more slowly and delays the JVM's exit by 0.3 s. */
    private Answer get(URI address, Duration timeout) throws IOException {
        HttpURLConnection connection = (HttpURLConnection) address.toURL().openConnection(Proxy.NO_PROXY);
        if (connection instanceof HttpsURLConnection secure) {
            secure.setSSLSocketFactory(tls().getSocketFactory());
        }
        connection.setInstanceFollowRedirects(false);
        connection.setConnectTimeout((int) CONNECT_TIMEOUT.toMillis());
        connection.setReadTimeout((int) timeout.toMillis());
        connection.setRequestProperty("Connection", "close");
        connection.setRequestProperty(RestRequests.USER_HEADER, RestRequests.userName());
        credentials("GET", address.toString())
                .map(RestRequests::basic)
                .ifPresent(credentials -> connection.setRequestProperty("Authorization", credentials));
        int status = connection.getResponseCode();
        try (InputStream body = status < 400 ? connection.getInputStream() : connection.getErrorStream()) {
            return new Answer(status, body == null ? "" : read(body, timeout));
        }
    }

    private static String read(InputStream body, Duration timeout) throws IOException {
        long deadline = System.nanoTime() + timeout.toNanos();
        ByteArrayOutputStream text = new ByteArrayOutputStream();
        byte[] part = new byte[8192];
        for (int length = body.read(part); length >= 0; length = body.read(part)) {
            text.write(part, 0, length);
            if (text.size() > BODY_MAX || System.nanoTime() - deadline > 0) {
                throw new IOException("the response is too large or too slow");
            }
        }
        return text.toString(StandardCharsets.UTF_8);
    }

    /**
     * Returns "user:password", or empty for GET requests outside /regent/, which need no credentials. A member's
     * address in the DCS may be stale, so sending the password could reveal it to another machine.
     */
    private Optional<String> credentials(String method, String url) {
        return config.credentials().filter(credentials -> !method.equals("GET") || url.contains("/regent/"));
    }

    private synchronized SSLContext tls() throws IOException {
        if (context.isEmpty()) {
            ReloadingTls tls = ReloadingTls.of(files());
            Optional<Path> own = config.text("restapi.certfile").map(Path::of);
            // Accept this node's own certificate even if it has expired. Otherwise regentctl could not reach the local
            // agent, which reports the expiry.
            context = Optional.of(
                    own.isPresent() && files().verify() ? CertificateDates.ignoredFor(own.get(), tls) : tls.context());
        }
        return context.get();
    }

    private synchronized HttpClient client(boolean tls) throws IOException, CtlException {
        if (tls) {
            if (encrypted.isEmpty()) {
                encrypted = Optional.of(client(tls()));
            }
            return encrypted.get();
        }
        if (plain.isEmpty()) {
            plain = Optional.of(client(EmptySslContext.context()));
        }
        return plain.get();
    }

    private static HttpClient client(SSLContext context) {
        return HttpClients.builder()
                .connectTimeout(ProcessorLoad.stretch(HANDSHAKE_TIMEOUT))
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
