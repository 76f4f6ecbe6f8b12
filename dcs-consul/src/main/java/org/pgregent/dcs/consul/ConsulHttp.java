package org.pgregent.dcs.consul;

import com.ecwid.consul.transport.TransportException;
import com.ecwid.consul.v1.ConsulClient;
import com.ecwid.consul.v1.ConsulRawClient;
import com.ecwid.consul.v1.OperationException;
import com.google.gson.JsonParseException;
import java.io.IOException;
import java.net.InetAddress;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpHeaders;
import java.net.http.HttpRequest;
import java.net.http.HttpRequest.BodyPublisher;
import java.net.http.HttpRequest.BodyPublishers;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CancellationException;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.apache.http.HttpEntity;
import org.apache.http.HttpEntityEnclosingRequest;
import org.apache.http.HttpHost;
import org.apache.http.HttpVersion;
import org.apache.http.client.methods.CloseableHttpResponse;
import org.apache.http.client.methods.HttpUriRequest;
import org.apache.http.entity.ByteArrayEntity;
import org.apache.http.impl.client.CloseableHttpClient;
import org.apache.http.message.BasicHttpResponse;
import org.apache.http.protocol.HttpContext;
import org.apache.http.util.EntityUtils;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.host.net.HttpClients;
import org.pgregent.host.net.OwnThreads;
import org.pgregent.host.tls.ReloadingTls;

/**
 * Sends HTTP requests to Consul. Ecwid's consul-api library builds the requests and parses the responses, but the JDK's
 * HTTP client sends them. The library's own transport has no deadline, cannot be interrupted, may send a request twice,
 * puts the ACL token into the URL, reads key stores only once, and corrupts keys that contain {@code ?}, {@code #} or
 * {@code %}. Requests that the library does not support use {@link #put} and {@link #get}.
 */
final class ConsulHttp implements AutoCloseable {

    interface ClientCall<T> {
        T execute(ConsulClient client);
    }

    record RawResponse(int status, String body, HttpHeaders headers) {}

    private final ConsulSettings settings;
    private final HttpClient http;
    private final Map<Object, CompletableFuture<?>> pendingRequests = new ConcurrentHashMap<>();
    private volatile Optional<String> token;
    private volatile boolean closed;

    ConsulHttp(ConsulSettings settings) throws IOException {
        this.settings = settings;
        this.token = settings.token();
        HttpClient.Builder builder = HttpClients.builder();
        if (settings.tls().isPresent()) {
            builder.sslContext(ReloadingTls.of(settings.tls().get()).context());
        }
        this.http = builder.build();
    }

    /** Runs a consul-api call over the JDK's HTTP client and converts its failures to {@link DcsException}. */
    <T> T call(ClientCall<T> request, DcsDeadline deadline) throws DcsException {
        HttpClientAdapter adapter = new HttpClientAdapter(deadline);
        // The adapter takes only the path and the query from the library's URLs.
        ConsulClient client = new ConsulClient(new ConsulRawClient(adapter));
        try {
            return request.execute(client);
        } catch (TransportException e) {
            throw e.getCause() instanceof WrappedDcsException wrapped
                    ? wrapped.failure
                    : new DcsIndeterminateException(e.toString(), e);
        } catch (OperationException e) {
            throw errorClassifier().failure(e.getStatusCode(), String.valueOf(e.getStatusContent()), adapter.changes);
        } catch (JsonParseException e) {
            String what = "Consul at " + settings.address() + " returned a response that is not valid JSON";
            throw adapter.changes ? new DcsIndeterminateException(what, e) : new DcsUnavailableException(what, e);
        }
    }

    /** Sends a PUT request and returns the response, even if it has an error status. */
    RawResponse put(String path, String json, DcsDeadline deadline) throws DcsException {
        return send("PUT", uri(path), BodyPublishers.ofString(json), deadline);
    }

    /** Sends a GET request and returns the response, even if it has an error status. */
    RawResponse get(String path, DcsDeadline deadline) throws DcsException {
        return send("GET", uri(path), BodyPublishers.noBody(), deadline);
    }

    void useToken(Optional<String> next) {
        token = next;
    }

    ErrorClassifier errorClassifier() {
        return new ErrorClassifier(settings);
    }

    /** Percent-encodes a URL path except for slashes, because consul-api does not encode '?' and '#'. */
    static String encoded(String part) {
        return URLEncoder.encode(part, StandardCharsets.UTF_8)
                .replace("+", "%20")
                .replace("%2F", "/");
    }

    private URI uri(String path) {
        String dc = settings.datacenter().map(name -> "?dc=" + encoded(name)).orElse("");
        return URI.create(settings.address() + path + dc);
    }

    private RawResponse send(String method, URI uri, BodyPublisher body, DcsDeadline deadline) throws DcsException {
        boolean changes = !method.equals("GET");
        if (closed) {
            throw new DcsUnavailableException("the connection to Consul was closed");
        }
        if (deadline.isOver()) {
            throw new DcsUnavailableException("the timeout expired before the request was sent to Consul");
        }
        HttpRequest.Builder request = HttpRequest.newBuilder(uri.getHost() == null ? withAddress(uri, deadline) : uri)
                .method(method, body);
        token.ifPresent(secret -> request.header("X-Consul-Token", secret));
        CompletableFuture<HttpResponse<String>> sent =
                HttpClients.sendAsync(http, request.build(), BodyHandlers.ofString(StandardCharsets.UTF_8));
        Object call = new Object();
        pendingRequests.put(call, sent);
        try {
            if (closed) {
                sent.cancel(true);
            }
            HttpResponse<String> response = sent.get(Math.max(1, deadline.leftNanos()), TimeUnit.NANOSECONDS);
            return new RawResponse(response.statusCode(), response.body(), response.headers());
        } catch (TimeoutException e) {
            String what = "no answer from Consul at " + settings.address() + " within "
                    + deadline.timeout().toMillis() + " ms";
            throw changes ? new DcsIndeterminateException(what, e) : new DcsUnavailableException(what, e);
        } catch (CancellationException e) {
            String what = "the connection to Consul was closed";
            throw changes ? new DcsIndeterminateException(what, e) : new DcsUnavailableException(what, e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            throw new DcsIndeterminateException("interrupted while waiting for Consul", e);
        } catch (ExecutionException e) {
            throw errorClassifier().failure(e.getCause() == null ? e : e.getCause(), changes);
        } finally {
            pendingRequests.remove(call);
            sent.cancel(true);
        }
    }

    /** Replaces a host name that the JDK's HTTP client rejects, such as consul_1, with its address. */
    private static URI withAddress(URI uri, DcsDeadline deadline) throws DcsException {
        HostPort named = HostPort.parse(uri.getRawAuthority(), -1);
        try {
            InetAddress found = CompletableFuture.supplyAsync(named::resolve, OwnThreads.named("consul-lookup"))
                    .get(deadline.leftNanos(), TimeUnit.NANOSECONDS)
                    .getAddress();
            if (found == null) {
                throw new DcsUnavailableException("the host name of Consul, " + named.host() + ", cannot be resolved");
            }
            HostPort address = new HostPort(found.getHostAddress(), named.port());
            return URI.create(uri.toString().replaceFirst("//[^/]+", "//" + address));
        } catch (ExecutionException | TimeoutException e) {
            throw new DcsUnavailableException("the DNS lookup of " + named.host() + " did not finish in time", e);
        } catch (InterruptedException e) {
            throw DcsDeadline.interrupted(e, "Consul");
        }
    }

    @Override
    public void close() {
        closed = true;
        pendingRequests.values().forEach(call -> call.cancel(true));
    }

    /** Carries a {@link DcsException} through consul-api, which propagates only {@link IOException}. */
    private static final class WrappedDcsException extends IOException {
        private static final long serialVersionUID = 1L;
        private final transient DcsException failure;

        WrappedDcsException(DcsException failure) {
            super(failure.getMessage(), failure);
            this.failure = failure;
        }
    }

    private static final class AdapterResponse extends BasicHttpResponse implements CloseableHttpResponse {
        AdapterResponse(int status) {
            super(HttpVersion.HTTP_1_1, status, "");
        }

        @Override
        public void close() {}
    }

    /** Presents the JDK's HTTP client as the Apache client that consul-api requires. Each instance serves one call. */
    private final class HttpClientAdapter extends CloseableHttpClient {
        private final DcsDeadline deadline;
        private boolean changes;

        HttpClientAdapter(DcsDeadline deadline) {
            this.deadline = deadline;
        }

        @Override
        protected CloseableHttpResponse doExecute(
                HttpHost target, org.apache.http.HttpRequest request, HttpContext context) throws IOException {
            HttpUriRequest uriRequest = (HttpUriRequest) request;
            changes = !uriRequest.getMethod().equals("GET");
            HttpEntity entity = request instanceof HttpEntityEnclosingRequest enclosing ? enclosing.getEntity() : null;
            BodyPublisher body = entity == null
                    ? BodyPublishers.noBody()
                    : BodyPublishers.ofByteArray(EntityUtils.toByteArray(entity));
            String path = uriRequest.getURI().getRawPath();
            String query = uriRequest.getURI().getRawQuery();
            URI uri = URI.create(settings.address() + path + (query == null ? "" : "?" + query));
            try {
                RawResponse raw = send(uriRequest.getMethod(), uri, body, deadline);
                AdapterResponse response = new AdapterResponse(raw.status());
                raw.headers().map().forEach((name, values) -> response.setHeader(name, values.get(0)));
                response.setEntity(new ByteArrayEntity(raw.body().getBytes(StandardCharsets.UTF_8)));
                return response;
            } catch (DcsException e) {
                throw new WrappedDcsException(e);
            }
        }

        @Override
        public void close() {}

        @Override
        @Deprecated
        public org.apache.http.params.HttpParams getParams() {
            throw new UnsupportedOperationException("this method of Apache's HTTP client is not supported");
        }

        @Override
        @Deprecated
        public org.apache.http.conn.ClientConnectionManager getConnectionManager() {
            throw new UnsupportedOperationException("this method of Apache's HTTP client is not supported");
        }
    }
}
