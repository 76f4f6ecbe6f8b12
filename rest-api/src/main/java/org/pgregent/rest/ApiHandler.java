package org.pgregent.rest;

import java.io.IOException;
import java.io.InputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.security.cert.X509Certificate;
import java.time.Duration;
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
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.config.RestConfig;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.host.net.RateLimit;
import org.pgregent.host.net.RestRequests;
import org.pgregent.rest.RestApi.Reply;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/** The Jetty handler for {@link RestApi}: selects the thread pool, limits the body size and sets headers. */
final class ApiHandler extends Handler.Abstract implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(ApiHandler.class);
    private static final Set<String> MODIFYING_METHODS = Set.of("POST", "PUT", "PATCH", "DELETE");

    /** The actions of the administration API that are served while a new agent waits for the DCS. */
    private static final Set<String> WITHOUT_DCS = Set.of(Endpoints.EVENTS.path(), Endpoints.REPORT.path());

    /** These requests change nothing, and would fill the log. */
    private static final Set<String> FREQUENT = Set.of(
            PeerEndpoints.NEW_DATA.path(), PeerEndpoints.READ_EVENTS.path(), PeerEndpoints.ANNOUNCE_EVENTS.path());

    private static final String ALLOWS_ORIGIN = "Access-Control-Allow-Origin";
    private static final Pattern LEADING_SLASHES = Pattern.compile("^/+");
    private static final int THREADS_MAX = 8;
    private static final int BODY_MAX = 64 * 1024;

    private final RestApi api;
    private final OpenConnections connections;
    private final ExecutorService changes = threads("rest-change");
    private final ExecutorService readers = threads("rest-dcs");
    private final ExecutorService health = threads("rest-health");

    private final ExecutorService node = threads("rest-node");
    private final ExecutorService failsafe = threads("rest-failsafe");

    private final ExecutorService events = threads("rest-exchange");
    private final ExecutorService admin = threads("rest-admin");

    /**
     * Serves administration requests from other agents. The sender blocks one of its {@link #admin} threads while it
     * waits, so two agents could deadlock if these requests used that pool too.
     */
    private final ExecutorService peers = threads("rest-peer");

    private final RateLimit rejections = new RateLimit(10, 60, Duration.ofMinutes(1));
    private volatile Map<String, String> headers;
    private volatile boolean onlyFailsafe;

    ApiHandler(RestApi api, RestConfig config, OpenConnections connections) {
        this.api = api;
        this.connections = connections;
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
                certificates != null && certificates.length > 0,
                Optional.ofNullable(request.getHeaders().get(RestRequests.USER_HEADER)));
    }

    @Override
    public boolean handle(Request request, Response response, Callback callback) {
        Connection connection = request.getConnectionMetaData().getConnection();
        connections.work(connection);
        // Restart the timer before completing the response, because Jetty may read the next request immediately.
        Exchange exchange = new Exchange(
                request, response, Callback.from(() -> connections.awaitClient(connection), callback), caller(request));
        Optional<Route> route = Route.of(request.getMethod(), exchange.path());
        if (request.getMethod().equals("GET") && exchange.path().equals("/") && isFromBrowser(request)) {
            exchange.answer(StatusPage::redirect);
        } else if (onlyFailsafe
                && route.filter(known -> known.lane.isAlwaysOpen()).isEmpty()
                && !WITHOUT_DCS.contains(exchange.path())) {
            exchange.answer(() -> Reply.text(503, "the agent is waiting for the DCS"));
        } else {
            // Check access before using a worker thread, so that unauthorized clients cannot occupy the workers.
            refusalOfWebPage(request)
                    .or(() -> route.isEmpty()
                            ? Optional.of(Reply.unsupported(request.getMethod()))
                            : api.refusal(route.get(), exchange.caller))
                    .ifPresentOrElse(
                            refusal -> exchange.answer(() -> refusal), () -> serve(route.orElseThrow(), exchange));
        }
        return true;
    }

    private void serve(Route route, Exchange exchange) {
        switch (route.lane) {
            case DIRECT, PAGE -> exchange.answer(() -> read(exchange));
            case DCS -> exchange.answerOn(readers, () -> read(exchange));
            case HEALTH -> exchange.answerOn(health, () -> read(exchange));
            case NODE -> exchange.answerOn(node, () -> read(exchange));
            case STREAM ->
                exchange.stream(
                        route == Route.TOPOLOGY
                                ? api.regentApi().topology()
                                : api.regentApi().events());
            case ADMIN -> administer(exchange, admin, peers);
            case EXCHANGE -> administer(exchange, events, events);
            case CHANGE, FAILSAFE -> {
                exchange.request.addIdleTimeoutListener(timeout -> false);
                exchange.answerOn(route.lane == Route.Lane.CHANGE ? changes : failsafe, () -> change(exchange));
            }
        }
    }

    private void administer(Exchange exchange, ExecutorService forClients, ExecutorService forMembers) {
        Map<String, String> query = RestApi.query(exchange.request.getHttpURI().getQuery());
        exchange.request.addIdleTimeoutListener(timeout -> false);
        exchange.answerOn(query.containsKey(Call.ONLY_PARAMETER) ? forMembers : forClients, () -> api.admin()
                .answer(exchange.request.getMethod(), exchange.path(), query, exchange.caller, exchange::body));
    }

    /** Browsers send this header when they open a page. Accept is no evidence: some health checks also ask for HTML. */
    private static boolean isFromBrowser(Request request) {
        return request.getHeaders().contains("Upgrade-Insecure-Requests");
    }

    private Reply read(Exchange exchange) {
        return api.answer(
                exchange.request.getMethod(),
                exchange.path(),
                RestApi.query(exchange.request.getHttpURI().getQuery()),
                exchange.caller);
    }

    private Optional<Reply> refusalOfWebPage(Request request) {
        // Only browsers send Origin. Without this check, any web page opened on this host could modify the cluster.
        // "Access-Control-Allow-Origin: *" permits no changes, because operators set it for read-only dashboards.
        String origin = request.getHeaders().get(HttpHeader.ORIGIN);
        if (origin != null
                && MODIFYING_METHODS.contains(request.getMethod())
                && headers.entrySet().stream()
                        .noneMatch(header -> header.getKey().equalsIgnoreCase(ALLOWS_ORIGIN)
                                && header.getValue().equals(origin))) {
            return Optional.of(Reply.text(
                    403,
                    "this web page may not change the cluster; to allow it, set " + ALLOWS_ORIGIN
                            + " in restapi.http_extra_headers to its origin"));
        }
        return Optional.empty();
    }

    private Reply change(Exchange exchange) throws InterruptedException {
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
        node.shutdownNow();
        failsafe.shutdownNow();
        admin.shutdownNow();
        peers.shutdownNow();
        events.shutdownNow();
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

        Connection connection() {
            return request.getConnectionMetaData().getConnection();
        }

        void stream(EventHub hub) {
            connections.awaitClient(connection());
            connections.stream(connection());
            boolean isProxy = RestApi.query(request.getHttpURI().getQuery()).containsKey("proxy");
            hub.open(response, callback, caller.from(), isProxy);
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
                LOG.atLevel(levelOf(reply))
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

        /** Changes and rejected logins are logged. Anyone can cause a rejection, so those have a rate limit. */
        private Level levelOf(Reply reply) {
            boolean changes = MODIFYING_METHODS.contains(request.getMethod());
            boolean rejected =
                    switch (reply.status()) {
                        case 403 -> true;
                        case 401 -> changes || caller.authorization().isPresent();
                        case 501 -> changes;
                        case 503 -> changes && onlyFailsafe;
                        default -> false;
                    };
            if (rejected) {
                return rejections.tryAcquire(caller.from()) ? Level.INFO : Level.DEBUG;
            }
            return changes && !FREQUENT.contains(path()) ? Level.INFO : Level.DEBUG;
        }

        Optional<String> body() throws IOException {
            boolean hasBody = request.getHeaders().contains(HttpHeader.CONTENT_LENGTH)
                    || request.getHeaders().contains(HttpHeader.TRANSFER_ENCODING);
            if (!hasBody) {
                return Optional.empty();
            }
            connections.awaitClient(connection());
            try (InputStream in = Request.asInputStream(request)) {
                byte[] bytes = in.readNBytes(BODY_MAX + 1);
                if (bytes.length > BODY_MAX) {
                    throw new IOException("the request body is larger than " + BODY_MAX + " bytes");
                }
                return Optional.of(new String(bytes, StandardCharsets.UTF_8));
            } finally {
                connections.work(connection());
            }
        }

        void send(Reply answer) {
            boolean typed =
                    path().startsWith(Endpoint.PREFIX) && Set.of("GET", "POST").contains(request.getMethod());
            Reply reply = typed ? AdminApi.asProblem(answer) : answer;
            connections.awaitClient(connection());
            response.setStatus(reply.status());
            reply.headers().forEach((name, value) -> response.getHeaders().put(name, value));
            if (reply.type().startsWith("text/html") && !StatusPage.contains(path())) {
                // Like Patroni, we send plain text as text/html. An error message may quote the request, so forbid the
                // browser to run scripts in it.
                response.getHeaders().put("Content-Security-Policy", "sandbox");
            }
            if (reply.status() == 401 && !response.getHeaders().contains(HttpHeader.WWW_AUTHENTICATE)) {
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
