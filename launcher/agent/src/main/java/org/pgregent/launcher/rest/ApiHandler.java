package org.pgregent.launcher.rest;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.cert.X509Certificate;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.SynchronousQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import org.eclipse.jetty.http.HttpHeader;
import org.eclipse.jetty.io.Connection;
import org.eclipse.jetty.io.EndPoint;
import org.eclipse.jetty.server.Handler;
import org.eclipse.jetty.server.HttpConfiguration;
import org.eclipse.jetty.server.Request;
import org.eclipse.jetty.server.Response;
import org.eclipse.jetty.util.Callback;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.launcher.config.RestConfig;
import org.pgregent.launcher.rest.RestApi.Reply;
import org.pgregent.launcher.rest.health.Health;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/** The Jetty handler for {@link RestApi}: selects the thread pool, limits the body size and sets headers. */
final class ApiHandler extends Handler.Abstract implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(ApiHandler.class);
    private static final Set<String> MODIFYING_METHODS = Set.of("POST", "PUT", "PATCH", "DELETE");

    /** The endpoints that read the DCS and can therefore block for seconds. */
    private static final Set<String> DCS_ENDPOINTS = Set.of("cluster", "history", "config", "failsafe");

    private static final String ALLOWS_ORIGIN = "Access-Control-Allow-Origin";
    private static final Pattern LEADING_SLASHES = Pattern.compile("^/+");
    private static final int THREADS_MAX = 8;
    private static final int BODY_MAX = 64 * 1024;

    private final RestApi api;
    private final RequestReadTimeout readTimeout;
    private final ExecutorService changes = threads("rest-change");
    private final ExecutorService readers = threads("rest-dcs");
    private final ExecutorService health = threads("rest-health");

    /** POST /failsafe has its own pool, because the calling primary demotes itself if the response is late. */
    private final ExecutorService failsafe = threads("rest-failsafe");

    private volatile Map<String, String> headers;
    private volatile boolean onlyFailsafe;

    ApiHandler(RestApi api, RestConfig config, RequestReadTimeout readTimeout) {
        this.api = api;
        this.readTimeout = readTimeout;
        this.headers = headers(config);
    }

    private static ExecutorService threads(String name) {
        return new ThreadPoolExecutor(0, THREADS_MAX, 30, TimeUnit.SECONDS, new SynchronousQueue<>(), work -> {
            Thread thread = new Thread(work, name);
            thread.setDaemon(true);
            return thread;
        });
    }

    void answerOnlyFailsafe(boolean only) {
        onlyFailsafe = only;
    }

    void reconfigure(RestConfig config) {
        headers = headers(config);
    }

    private static Map<String, String> headers(RestConfig config) {
        Map<String, String> headers = new LinkedHashMap<>();
        headers.put(
                HttpHeader.SERVER.asString(),
                switch (config.headers().tokens()) {
                    case MINIMAL -> "Patroni/" + ClusterLayout.CONTRACT_VERSION;
                    case PRODUCTONLY -> "Patroni";
                    case ORIGINAL -> HttpConfiguration.SERVER_VERSION;
                });
        headers.putAll(config.headers().plain());
        if (config.tls().isPresent()) {
            headers.putAll(config.headers().secure());
        }
        return headers;
    }

    private static Caller caller(Request request) {
        InetAddress from = request.getConnectionMetaData().getRemoteSocketAddress() instanceof InetSocketAddress address
                ? address.getAddress()
                : InetAddress.getLoopbackAddress();
        EndPoint.SslSessionData tls =
                request.getConnectionMetaData().getConnection().getEndPoint().getSslSessionData();
        X509Certificate[] certificates = tls == null ? null : tls.peerCertificates();
        return new Caller(
                from,
                Optional.ofNullable(request.getHeaders().get(HttpHeader.AUTHORIZATION)),
                certificates != null && certificates.length > 0);
    }

    @Override
    public boolean handle(Request request, Response response, Callback callback) {
        Connection connection = request.getConnectionMetaData().getConnection();
        readTimeout.stopTimer(connection);
        // Restart the read timeout before completing the response, because Jetty may read the next request immediately.
        Exchange exchange = new Exchange(
                request, response, Callback.from(() -> readTimeout.startTimer(connection), callback), caller(request));
        if (request.getMethod().equals("GET") && exchange.path().startsWith(Health.PATH)) {
            // The checks take seconds when a machine is lost, and an operator needs them most while the DCS is away.
            exchange.answerOn(health, () -> read(exchange));
        } else if (request.getMethod().equals("GET") && StatusPage.contains(exchange.path())) {
            exchange.answer(() -> read(exchange));
        } else if (request.getMethod().equals("GET") && exchange.path().equals("/") && isFromBrowser(request)) {
            exchange.answer(StatusPage::redirect);
        } else if (onlyFailsafe
                && !(request.getMethod().equals("POST") && exchange.path().equals("/failsafe"))) {
            exchange.answer(() -> Reply.text(503, "the agent is waiting for the DCS"));
        } else if (MODIFYING_METHODS.contains(request.getMethod())) {
            // These requests block until the operation ends; separate threads keep health checks responsive.
            request.addIdleTimeoutListener(timeout -> false);
            exchange.answerOn(exchange.path().equals("/failsafe") ? failsafe : changes, () -> change(exchange));
        } else if (request.getMethod().equals("GET") && DCS_ENDPOINTS.contains(RestApi.firstSegment(exchange.path()))) {
            exchange.answerOn(readers, () -> read(exchange));
        } else if (request.getMethod().equals("GET") && exchange.path().equals(RegentApi.TOPOLOGY)) {
            api.regentApi().topology().open(response, exchange.callback);
        } else if (isForEvents(exchange)) {
            api.regentApi().events().open(response, exchange.callback);
        } else {
            exchange.answer(() -> read(exchange));
        }
        return true;
    }

    /** Browsers send this header when they open a page. Accept is no evidence: some health checks also ask for HTML. */
    private static boolean isFromBrowser(Request request) {
        return request.getHeaders().contains("Upgrade-Insecure-Requests");
    }

    private boolean isForEvents(Exchange exchange) {
        return exchange.request.getMethod().equals("GET")
                && exchange.path().equals(RegentApi.EVENTS)
                && api.regentApi().isOpenTo(exchange.caller);
    }

    private Reply read(Exchange exchange) {
        return api.answer(
                exchange.request.getMethod(),
                exchange.path(),
                RestApi.query(exchange.request.getHttpURI().getQuery()),
                exchange.caller);
    }

    private Reply change(Exchange exchange) throws InterruptedException {
        // Only browsers send Origin. Without this check, any web page opened on this host could modify the cluster.
        if (exchange.request.getHeaders().contains(HttpHeader.ORIGIN)
                && headers.keySet().stream().noneMatch(ALLOWS_ORIGIN::equalsIgnoreCase)) {
            return Reply.text(
                    403,
                    "requests from web pages may not change this cluster; to allow them, add " + ALLOWS_ORIGIN
                            + " to restapi.http_extra_headers");
        }
        try {
            return api.changes().change(exchange.request.getMethod(), exchange.path(), exchange.caller, exchange::body);
        } catch (IOException e) {
            LOG.info(
                    "Rejected a REST request from {}, because its body could not be read: {}",
                    exchange.caller.from(),
                    e.getMessage());
            return Reply.page(413, "Content Too Large");
        } finally {
            api.invalidateClusterCache();
        }
    }

    @Override
    public void close() {
        changes.shutdownNow();
        readers.shutdownNow();
        health.shutdownNow();
        failsafe.shutdownNow();
    }

    private interface Work {
        Reply run() throws InterruptedException;
    }

    private final class Exchange {
        private final Request request;
        private final Response response;
        private final Callback callback;
        private final Caller caller;
        private final long startNanos = System.nanoTime();

        Exchange(Request request, Response response, Callback callback, Caller caller) {
            this.request = request;
            this.response = response;
            this.callback = callback;
            this.caller = caller;
        }

        String path() {
            String path = request.getHttpURI().getPath();
            return "/" + (path == null ? "" : LEADING_SLASHES.matcher(path).replaceFirst(""));
        }

        void answerOn(ExecutorService threads, Work work) {
            try {
                threads.execute(() -> answer(work));
            } catch (RejectedExecutionException busy) {
                send(Reply.text(503, "too many concurrent requests of this type; try again later"));
            }
        }

        void answer(Work work) {
            try {
                Reply reply = work.run();
                send(reply);
                LOG.atLevel(MODIFYING_METHODS.contains(request.getMethod()) ? Level.INFO : Level.DEBUG)
                        .log(
                                "API thread: {} - - \"{} {} {}\" {} - latency: {} ms",
                                caller.from().getHostAddress(),
                                request.getMethod(),
                                request.getHttpURI().getPathQuery(),
                                request.getConnectionMetaData().getHttpVersion().asString(),
                                reply.status(),
                                (System.nanoTime() - startNanos) / 1_000_000);
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
                callback.failed(e);
            } catch (RuntimeException | StackOverflowError e) {
                LOG.error("REST request from {} failed: {} {}", caller.from(), request.getMethod(), path(), e);
                send(Reply.page(500, "Internal Server Error"));
            }
        }

        Optional<String> body() throws IOException {
            boolean hasBody = request.getHeaders().contains(HttpHeader.CONTENT_LENGTH)
                    || request.getHeaders().contains(HttpHeader.TRANSFER_ENCODING);
            if (!hasBody) {
                return Optional.empty();
            }
            Connection connection = request.getConnectionMetaData().getConnection();
            readTimeout.startTimer(connection);
            try (InputStream in = Request.asInputStream(request)) {
                byte[] bytes = in.readNBytes(BODY_MAX + 1);
                if (bytes.length > BODY_MAX) {
                    throw new IOException("the request body is larger than " + BODY_MAX + " bytes");
                }
                return Optional.of(new String(bytes, StandardCharsets.UTF_8));
            } finally {
                readTimeout.stopTimer(connection);
            }
        }

        void send(Reply reply) {
            response.setStatus(reply.status());
            reply.headers().forEach((name, value) -> response.getHeaders().put(name, value));
            if (reply.status() == 401) {
                response.getHeaders().put(HttpHeader.WWW_AUTHENTICATE, "Basic realm=\"Patroni\"");
            }
            if (!reply.type().isEmpty()) {
                response.getHeaders().put(HttpHeader.CONTENT_TYPE, reply.type());
            }
            if (reply.isPage()) {
                response.getHeaders().put(HttpHeader.CONNECTION, "close");
            } else if (!reply.type().isEmpty()) {
                headers.forEach((name, value) -> response.getHeaders().put(name, value));
            }
            response.write(true, ByteBuffer.wrap(reply.body().getBytes(StandardCharsets.UTF_8)), callback);
        }
    }
}
