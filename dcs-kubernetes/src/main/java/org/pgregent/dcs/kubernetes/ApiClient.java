package org.pgregent.dcs.kubernetes;

import com.fasterxml.jackson.core.JsonProcessingException;
import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.net.ConnectException;
import java.net.URI;
import java.net.URLEncoder;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.Flow;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.stream.Collectors;
import javax.net.ssl.SSLHandshakeException;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.host.net.HttpClients;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

final class ApiClient {

    static final ObjectMapper JSON = new ObjectMapper();

    private static final Logger LOG = LoggerFactory.getLogger(ApiClient.class);
    private static final String DCS_NAME = "Kubernetes";
    private static final long SECOND = TimeUnit.SECONDS.toNanos(1);

    /** HTTP statuses to retry. A starting API server returns 401 or 403 until it has loaded accounts and roles. */
    private static final Set<Integer> TRANSIENT_STATUSES = Set.of(401, 403, 429);

    /**
     * A request is given up after this many HTTP 401 responses. The limit is low because a force-deleted pod's token
     * stays invalid, and retries would use up the 2 s that such a pod has left to stop PostgreSQL cleanly.
     */
    private static final int TRIES_WITH_401 = 4;

    /** An HTTP response. If {@code unsure}, an earlier attempt may already have applied the write. */
    private record Answer(int status, String body, boolean unsure) {

        boolean isOk() {
            return status / 100 == 2;
        }

        @Override
        public String toString() {
            return status + " "
                    + parse(body)
                            .path("message")
                            .asText(body.substring(0, Math.min(200, body.length()))
                                    .strip());
        }
    }

    private final ApiAccess access;
    private final KubernetesSettings settings;
    private final String base;
    private final AtomicInteger serverIndex = new AtomicInteger();
    private volatile List<URI> servers;
    private volatile HttpClient client;

    /**
     * A request timeout normally replaces the HTTP client to drop dead connections. Until this deadline it does not,
     * because the client was just replaced and its connections are new.
     */
    private volatile DcsDeadline keepClientUntil = DcsDeadline.in(Duration.ZERO);

    private volatile boolean bypassing;
    private volatile boolean closed;

    ApiClient(ApiAccess access, KubernetesSettings settings) {
        this.access = access;
        this.settings = settings;
        this.base = "/api/v1/namespaces/" + settings.namespace() + "/";
        this.servers = List.of(access.server());
        this.bypassing = settings.bypassApiService();
        this.client = newClient();
    }

    private HttpClient newClient() {
        return HttpClients.builder().sslContext(access.tls()).build();
    }

    /** Parses JSON; returns a missing node if the text is invalid. */
    static JsonNode parse(String text) {
        try {
            return JSON.readTree(text);
        } catch (JsonProcessingException noJson) {
            return JSON.missingNode();
        }
    }

    ApiObject get(ObjectName name, DcsDeadline deadline) throws DcsException {
        long requestedNanos = System.nanoTime();
        Answer answer = send("GET", path(name), "", deadline);
        return answer.status() == 404
                ? ApiObject.absent(name, requestedNanos)
                : new ApiObject(name, content(answer, name, false), requestedNanos);
    }

    /** Lists objects without sending a resourceVersion, so that the server cannot return a stale state. */
    List<ApiObject> list(ObjectName.Resource resource, Map<String, String> labels, DcsDeadline deadline)
            throws DcsException {
        long requestedNanos = System.nanoTime();
        List<ApiObject> found = new ArrayList<>();
        content(send("GET", path(resource, labels), "", deadline), resource.path(), false)
                .path("items")
                .forEach(item -> found.add(ApiObject.of(resource, item, requestedNanos)));
        return found;
    }

    /** Creates or patches an object. Returns empty, without writing, if the object has changed since it was read. */
    Optional<ApiObject> write(Edit edit, DcsDeadline deadline) throws DcsException {
        long requestedNanos = System.nanoTime();
        ObjectName name = edit.before().name();
        boolean exists = edit.before().exists();
        Answer answer = send(
                exists ? "PATCH" : "POST",
                exists ? path(name) : base + name.resource().path(),
                edit.body().toString(),
                deadline);
        boolean wasDeleted = exists && answer.status() == 404;
        if (!answer.unsure() && (answer.status() == 409 || wasDeleted)) {
            return Optional.empty();
        }
        return Optional.of(
                new ApiObject(name, content(answer, name, answer.unsure() || answer.isOk()), requestedNanos));
    }

    /** Tries once to create an object. Error statuses are ignored: it may exist, or permission may be missing. */
    void tryCreate(Edit edit, DcsDeadline deadline) throws DcsException {
        ObjectName name = edit.before().name();
        int status = sendOnce("POST", base + name.resource().path(), edit.body().toString(), deadline)
                .status();
        LOG.debug("Creating {} returned HTTP status {}", name, status);
    }

    /**
     * With {@code bypass_api_service}, looks up the API servers' own addresses, so that requests go to them directly.
     * The address of the {@code kubernetes} Service is kept as the last fallback.
     */
    void findServers(DcsDeadline deadline) throws DcsException {
        if (!bypassing) {
            return;
        }
        Answer answer = sendOnce("GET", "/api/v1/namespaces/default/endpoints/kubernetes", "", deadline);
        if (answer.status() == 403 && servers.size() == 1) {
            LOG.warn(
                    "kubernetes.bypass_api_service is ignored: {}; allow the service"
                            + " account to get the Endpoints 'kubernetes' in the namespace 'default'",
                    answer);
            bypassing = false;
        }
        List<URI> found = new ArrayList<>();
        for (JsonNode subset : parse(answer.body()).path("subsets")) {
            subset.path("addresses")
                    .forEach(address -> found.add(ApiAccess.https(
                            address.path("ip").asText(),
                            subset.at("/ports/0/port").asText())));
        }
        Collections.shuffle(found);
        found.add(access.server());
        if (answer.isOk() && !Set.copyOf(found).equals(Set.copyOf(servers))) {
            servers = List.copyOf(found);
            serverIndex.set(0);
        }
    }

    /**
     * Delivers watch events until the server closes the watch after {@code seconds}; fails if it lasts longer. If the
     * resourceVersion {@code from} is empty, the watch begins with an event for each existing object.
     */
    void watch(
            ObjectName.Resource resource,
            Map<String, String> labels,
            String from,
            long seconds,
            Consumer<JsonNode> events)
            throws DcsException {
        String path = path(resource, labels) + "&watch=1&allowWatchBookmarks=true&timeoutSeconds=" + seconds
                + "&resourceVersion=" + from;
        try {
            int status = exchange(
                            "GET",
                            path,
                            "",
                            HttpResponse.BodyHandlers.fromLineSubscriber(new Lines(events)),
                            (seconds + 2) * SECOND)
                    .statusCode();
            if (status != 200) {
                throw new DcsUnavailableException(
                        "Kubernetes answered " + status + " to a watch of " + resource.path());
            }
        } catch (IOException e) {
            throw new DcsUnavailableException("the watch of " + resource.path() + " ended: " + e, e);
        }
    }

    void close() {
        closed = true;
    }

    private String path(ObjectName name) {
        return base + name.resource().path() + "/" + encoded(name.name());
    }

    private String path(ObjectName.Resource resource, Map<String, String> labels) {
        return base + resource.path() + "?labelSelector="
                + encoded(labels.entrySet().stream()
                        .map(each -> each.getKey() + "=" + each.getValue())
                        .collect(Collectors.joining(",")));
    }

    private static String encoded(String text) {
        return URLEncoder.encode(text, StandardCharsets.UTF_8);
    }

    private static JsonNode content(Answer answer, Object about, boolean unsure) throws DcsException {
        JsonNode json = parse(answer.body());
        if (answer.isOk() && json.has("metadata")) {
            return json;
        }
        String message = "Kubernetes answered for " + about + ": " + answer
                + (answer.status() == 403
                        ? "; grant this permission to the service account, see docs/kubernetes.md"
                        : "");
        throw !unsure && Set.of(400, 413, 422).contains(answer.status())
                ? new DcsRefusedException(message)
                : failure(message, unsure);
    }

    private static DcsException failure(String message, boolean unsure) {
        return unsure ? new DcsIndeterminateException(message) : new DcsUnavailableException(message);
    }

    private Answer sendOnce(String method, String path, String body, DcsDeadline deadline) throws DcsException {
        try {
            HttpResponse<String> response =
                    exchange(method, path, body, HttpResponse.BodyHandlers.ofString(), deadline.leftNanos());
            return new Answer(response.statusCode(), response.body(), false);
        } catch (IOException e) {
            throw failure("no answer from Kubernetes: " + e, !body.isEmpty());
        }
    }

    /**
     * Sends a request, with retries until the deadline. A write cannot be applied twice, because it either specifies
     * the resourceVersion or creates the object.
     */
    private Answer send(String method, String path, String body, DcsDeadline deadline) throws DcsException {
        if (deadline.isOver()) {
            throw new DcsUnavailableException(
                    "Kubernetes did not answer within " + deadline.timeout().toMillis() + " ms");
        }
        boolean unsure = false;
        int failures = 0;
        int unauthorized = 0;
        for (long pause = SECOND / 20; ; pause = Math.min(2 * pause, SECOND)) {
            // Leave half of the timeout for a retry on a new connection, unless the connections are already new.
            long attemptNanos = Math.min(
                    deadline.leftNanos(),
                    Math.max(SECOND, deadline.timeout().toNanos() / (keepClientUntil.isOver() ? 2 : 1)));
            try {
                HttpResponse<String> response =
                        exchange(method, path, body, HttpResponse.BodyHandlers.ofString(), attemptNanos);
                int status = response.statusCode();
                boolean broken = status >= 500 || settings.retriableHttpCodes().contains(status);
                unsure |= !body.isEmpty() && (broken || status == 408);
                if (broken) {
                    serverIndex.incrementAndGet();
                }
                long wait = Math.max(
                        pause,
                        response.headers()
                                .firstValue("Retry-After")
                                .filter(text -> text.matches("[0-9]{1,6}"))
                                .map(text -> Long.parseLong(text) * SECOND)
                                .orElse(0L));
                boolean lockedOut = status == 401 && ++unauthorized == TRIES_WITH_401;
                boolean isFinalAnswer = !broken && !TRANSIENT_STATUSES.contains(status);
                if (isFinalAnswer || lockedOut || wait + SECOND / 10 >= deadline.leftNanos()) {
                    return new Answer(status, response.body(), unsure);
                }
                deadline.sleep(wait, DCS_NAME);
            } catch (IOException e) {
                unsure |= !body.isEmpty() && !(e instanceof ConnectException || e instanceof SSLHandshakeException);
                if (deadline.isOver() || ++failures > servers.size()) {
                    throw failure("no answer from Kubernetes at " + access.server() + ": " + e, unsure);
                }
            }
        }
    }

    private <T> HttpResponse<T> exchange(
            String method, String path, String body, HttpResponse.BodyHandler<T> handler, long nanos)
            throws IOException, DcsException {
        if (closed) {
            throw new ConnectException("this client is closed");
        }
        int used = serverIndex.get();
        List<URI> known = servers;
        CompletableFuture<HttpResponse<T>> sent = HttpClients.sendAsync(
                client, request(known.get(Math.floorMod(used, known.size())) + path, method, body), handler);
        try {
            return sent.get(nanos, TimeUnit.NANOSECONDS);
        } catch (InterruptedException e) {
            throw DcsDeadline.interrupted(e, DCS_NAME);
        } catch (TimeoutException e) {
            // Replace the HTTP client: its idle connections are probably dead too, and cannot be dropped otherwise.
            if (serverIndex.compareAndSet(used, used + 1) && keepClientUntil.isOver()) {
                keepClientUntil = DcsDeadline.in(Duration.ofSeconds(15));
                client = newClient();
            }
            throw new IOException("no response for " + TimeUnit.NANOSECONDS.toMillis(nanos) + " ms", e);
        } catch (ExecutionException e) {
            serverIndex.compareAndSet(used, used + 1);
            throw e.getCause() instanceof IOException cause ? cause : new IOException(e.getCause());
        } finally {
            sent.cancel(true);
        }
    }

    private HttpRequest request(String url, String method, String body) throws IOException {
        HttpRequest.Builder request = HttpRequest.newBuilder(URI.create(url))
                .header("Accept", "application/json")
                .header("User-Agent", "pgregent");
        String token = access.token().read().strip();
        if (!token.matches("\\p{Graph}*")) {
            // Reject the token here, because the JDK's error for an invalid header would quote the token.
            throw new IOException("the bearer token contains invalid characters");
        } else if (!token.isEmpty()) {
            request.header("Authorization", "Bearer " + token);
        }
        if (!body.isEmpty()) {
            request.header("Content-Type", method.equals("PATCH") ? "application/merge-patch+json" : "application/json")
                    .method(method, HttpRequest.BodyPublishers.ofString(body));
        }
        return request.build();
    }

    /** Parses each line of a watch response as an event. Ignores errors, as the response's future reports them. */
    private record Lines(Consumer<JsonNode> events) implements Flow.Subscriber<String> {
        @Override
        public void onSubscribe(Flow.Subscription subscription) {
            subscription.request(Long.MAX_VALUE);
        }

        @Override
        public void onNext(String line) {
            events.accept(parse(line));
        }

        @Override
        public void onError(Throwable failure) {}

        @Override
        public void onComplete() {}
    }
}
