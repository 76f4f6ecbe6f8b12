package org.pgregent.dcs.etcd;

import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.security.cert.CertificateException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Executor;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.host.net.HttpClients;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Queries the non-gRPC endpoints of an etcd server: the version, the peer port's member list, and the v2 API. */
final class HttpPages {

    private static final Logger LOG = LoggerFactory.getLogger(HttpPages.class);
    private static final JsonFactory JSON = new JsonFactory();

    record Page(int status, String text) {}

    private final Tls tls;
    private final Executor executor;

    HttpPages(Tls tls, Executor executor) {
        this.tls = tls;
        this.executor = executor;
    }

    /** Sends a GET request. Returns empty if there is no response, for whatever reason. */
    Optional<Page> get(Endpoint server, String path, Duration timeout) throws InterruptedException {
        try {
            return Optional.of(fetch(server, path, timeout));
        } catch (IOException | DcsRefusedException e) {
            LOG.debug("GET {}{} failed", server, path, e);
            return Optional.empty();
        }
    }

    /** Returns whether the server uses TLS. A handshake that fails because of a certificate also counts. */
    boolean usesTls(Endpoint server, Duration timeout) throws InterruptedException {
        try {
            fetch(new Endpoint(server.host(), server.port(), true), "/version", timeout);
            return true;
        } catch (IOException e) {
            return Failures.find(e, CertificateException.class) != null
                    || Failures.messages(e).contains("pkix path")
                    || Failures.isClientCertificateRejected(Failures.messages(e));
        } catch (DcsRefusedException e) {
            return false;
        }
    }

    private Page fetch(Endpoint server, String path, Duration timeout)
            throws IOException, InterruptedException, DcsRefusedException {
        if (server.needsAddress()) {
            throw new IOException("the JDK's HTTP client rejects the host name " + server.host());
        }
        HttpClient.Builder builder = HttpClients.builder().executor(executor).connectTimeout(timeout);
        if (server.tls()) {
            builder.sslContext(tls.read().context());
        }
        HttpRequest request =
                HttpRequest.newBuilder(server.page(path)).timeout(timeout).build();
        HttpResponse<String> response = builder.build().send(request, BodyHandlers.ofString());
        return new Page(response.statusCode(), response.body());
    }

    /** Queries the peer port of a server and returns the client addresses of all etcd members. */
    List<Endpoint> membersKnownTo(Endpoint peer, Duration timeout) throws InterruptedException {
        Optional<Page> page = get(peer, "/members", timeout).filter(answer -> answer.status == 200);
        List<Endpoint> members = new ArrayList<>();
        if (page.isPresent()) {
            try (JsonParser parser = JSON.createParser(page.get().text)) {
                for (String url : textsIn(parser, "clientURLs")) {
                    members.add(Endpoint.of(URI.create(url)));
                }
            } catch (IOException | IllegalArgumentException e) {
                LOG.warn(
                        "Could not parse the etcd member list from {}; some servers may stay unknown",
                        peer.page("/members"),
                        e);
            }
        }
        return members;
    }

    private static List<String> textsIn(JsonParser parser, String field) throws IOException {
        List<String> texts = new ArrayList<>();
        while (parser.nextToken() != null) {
            if (parser.currentToken() == JsonToken.FIELD_NAME
                    && parser.currentName().equals(field)
                    && parser.nextToken() == JsonToken.START_ARRAY) {
                while (parser.nextToken() == JsonToken.VALUE_STRING) {
                    texts.add(parser.getText());
                }
            }
        }
        return texts;
    }
}
