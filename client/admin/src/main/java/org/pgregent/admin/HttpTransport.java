package org.pgregent.admin;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Optional;
import javax.net.ssl.SSLContext;
import org.pgregent.admin.protocol.Endpoint;
import org.pgregent.admin.protocol.Transport;
import org.pgregent.host.net.HttpClients;
import org.pgregent.host.net.RestRequests;

/** The transport of an {@link Admin}, on the JDK's HTTP client. */
final class HttpTransport implements Transport {
    private static final Duration CONNECT_TIMEOUT = Duration.ofSeconds(10);
    private static final int BODY_MAX = 4 << 20;

    private final HttpClient client;
    private final Optional<String> credentials;

    HttpTransport(Optional<SSLContext> tls, Optional<String> credentials) {
        HttpClient.Builder builder = HttpClients.builder().connectTimeout(CONNECT_TIMEOUT);
        tls.ifPresent(builder::sslContext);
        this.client = builder.build();
        this.credentials = credentials;
    }

    @Override
    public Response send(Endpoint.Method method, String url, Optional<String> json, Duration timeout)
            throws IOException, InterruptedException {
        HttpRequest.Builder request = RestRequests.withJson(method.name(), URI.create(url), json, credentials);
        HttpResponse<String> response = HttpClients.send(client, request, BODY_MAX, timeout);
        return new Response(response.statusCode(), response.body());
    }
}
