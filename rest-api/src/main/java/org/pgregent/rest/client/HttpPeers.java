package org.pgregent.rest.client;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Consumer;
import javax.net.ssl.SSLException;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.port.Peers;
import org.pgregent.host.net.BoundedBodySubscriber;
import org.pgregent.host.net.HttpClients;
import org.pgregent.host.net.RestRequests;
import org.pgregent.host.tls.ReloadingTls;
import org.pgregent.host.tls.TlsFiles;
import org.pgregent.rest.status.SyncStatus;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/** The HTTP client for the REST API of the other members. */
public final class HttpPeers implements Peers {

    private static final Logger LOG = LoggerFactory.getLogger(HttpPeers.class);
    private static final int BODY_MAX = 1 << 17;

    private static final int LOGGED_MAX = 2000;
    private static final Duration PROBE_TIMEOUT = Duration.ofSeconds(3);

    private record TlsClient(TlsFiles tlsFiles, HttpClient client) {}

    private volatile TlsClient tlsClient;
    private Optional<String> lastRequest = Optional.empty();

    public HttpPeers(TlsFiles tlsFiles) throws IOException {
        this.tlsClient = tlsClient(tlsFiles);
    }

    /**
     * Creates the HTTP client. Unless restapi.verify_members is on, it accepts any certificate, as Patroni does, so an
     * impostor could receive a password. The password is therefore sent only with the requests that require it.
     */
    private static TlsClient tlsClient(TlsFiles tlsFiles) throws IOException {
        HttpClient client = HttpClients.builder()
                .sslContext(ReloadingTls.of(tlsFiles).context())
                .build();
        return new TlsClient(tlsFiles, client);
    }

    public void reconfigure(TlsFiles tlsFiles) {
        if (!tlsFiles.equals(tlsClient.tlsFiles())) {
            try {
                tlsClient = tlsClient(tlsFiles);
            } catch (IOException e) {
                LOG.error("Keeping the previous TLS settings for requests to other members: {}", e.getMessage());
            }
        }
    }

    /** Returns whether a server responds at the URL, with any status. Blocks for a few seconds at most. */
    public boolean isListening(String apiUrl) {
        try {
            TlsClient now = tlsClient;
            request(URI.create(apiUrl).resolve("/liveness").toString(), PROBE_TIMEOUT)
                    .thenCompose(request -> send(now.client(), request, BodyHandlers.discarding(), PROBE_TIMEOUT))
                    .get(PROBE_TIMEOUT.toMillis(), TimeUnit.MILLISECONDS);
            return true;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        } catch (ExecutionException e) {
            LOG.debug("No response from {}: {}", apiUrl, reason(e));
            // A failed TLS handshake proves that a server is listening.
            return isTlsFailure(e);
        } catch (IllegalArgumentException | TimeoutException failure) {
            LOG.debug("No response from {}: {}", apiUrl, failure.toString());
            return false;
        }
    }

    /** Returns the member name that the agent at the URL reports, if any. Blocks for a few seconds at most. */
    public Optional<String> nameAt(String apiUrl) {
        return get(apiUrl, PROBE_TIMEOUT)
                .thenApply(response -> Json.object(response.body()).flatMap(HttpPeers::nameIn))
                .exceptionally(noAnswer -> Optional.empty())
                .join();
    }

    private static boolean isTlsFailure(Throwable failure) {
        return failure != null && (failure instanceof SSLException || isTlsFailure(failure.getCause()));
    }

    /** Builds a GET request. The future is already complete unless the host name needs a DNS lookup. */
    private static CompletableFuture<HttpRequest> request(String address, Duration timeout) {
        CompletableFuture<HttpRequest> future = new CompletableFuture<>();
        try {
            URI url = URI.create(address);
            if (RestRequests.needLookup(url)) {
                Thread lookup = new Thread(() -> make(future, url, timeout), "rest-lookup");
                lookup.setDaemon(true);
                lookup.start();
            } else {
                make(future, url, timeout);
            }
        } catch (IllegalArgumentException notAnAddress) {
            future.completeExceptionally(notAnAddress);
        }
        return future;
    }

    private static void make(CompletableFuture<HttpRequest> future, URI url, Duration timeout) {
        try {
            future.complete(RestRequests.to(url).timeout(timeout).build());
        } catch (IOException | IllegalArgumentException e) {
            future.completeExceptionally(e);
        }
    }

    @Override
    public void query(List<Peer> peers, Duration timeout, Consumer<List<PeerAnswer>> done) {
        List<CompletableFuture<PeerAnswer>> answers = peers.stream()
                .map(peer -> query(peer, timeout, peers.size() == 1))
                .toList();
        CompletableFuture.allOf(answers.toArray(CompletableFuture[]::new))
                .thenRun(() -> done.accept(
                        answers.stream().map(CompletableFuture::join).toList()));
    }

    /**
     * Queries the other members once when a switchover is requested. That opens the connections for the election while
     * the primary still accepts writes. Called only by the HA loop thread.
     */
    public void connectBeforeElection(ClusterView cluster, NodeName self) {
        Optional<String> request = cluster.failover()
                .filter(key ->
                        key.value().isSwitchover() && key.value().scheduledAt().isEmpty())
                .map(Versioned::version);
        if (request.isPresent() && !request.equals(lastRequest) && !cluster.isLeader(self)) {
            query(
                    cluster.members().stream()
                            .filter(member -> !member.name().equals(self))
                            .flatMap(member -> member.apiUrl().map(url -> new Peer(member.name(), url)).stream())
                            .toList(),
                    PROBE_TIMEOUT,
                    answers -> {});
        }
        lastRequest = request;
    }

    private CompletableFuture<PeerAnswer> query(Peer peer, Duration timeout, boolean alone) {
        return get(peer.apiUrl(), timeout)
                .thenApply(response -> logAndParse(peer, response, alone))
                .exceptionally(failure -> {
                    LOG.info("Request failed to {}: GET {} ({})", peer.name(), peer.apiUrl(), reason(failure));
                    return PeerAnswer.unreachable(peer.name());
                });
    }

    /** Sends a GET request. The future completes or fails within the timeout. */
    public CompletableFuture<HttpResponse<String>> get(String url, Duration timeout) {
        return request(url, timeout)
                .thenCompose(request -> send(tlsClient.client(), request, timeout))
                .orTimeout(timeout.toMillis(), TimeUnit.MILLISECONDS);
    }

    /** Whether a member must prove its identity with a certificate. */
    public boolean verifiesMembers() {
        return tlsClient.tlsFiles().verify();
    }

    /** Sends a JSON POST request. The future completes or fails within the timeout. */
    CompletableFuture<HttpResponse<String>> post(
            String url, String json, Optional<String> credentials, Duration timeout) {
        if (credentials.isPresent() && tlsClient.tlsFiles().verify() && !url.startsWith("https://")) {
            return CompletableFuture.failedFuture(
                    new IOException("restapi.verify_members is on, so no password is sent without TLS"));
        }
        return request(url, timeout)
                .thenCompose(get -> {
                    HttpRequest.Builder post = HttpRequest.newBuilder(get, (name, value) -> true)
                            .header("Content-Type", "application/json")
                            .POST(HttpRequest.BodyPublishers.ofString(json));
                    credentials
                            .map(value -> Base64.getEncoder().encodeToString(value.getBytes(StandardCharsets.UTF_8)))
                            .ifPresent(value -> post.header("Authorization", "Basic " + value));
                    return send(tlsClient.client(), post.build(), timeout);
                })
                .orTimeout(timeout.toMillis(), TimeUnit.MILLISECONDS);
    }

    /** Sends the request with a timeout that, unlike HttpClient's own, also covers reading the response body. */
    private static CompletableFuture<HttpResponse<String>> send(
            HttpClient client, HttpRequest request, Duration timeout) {

        return send(client, request, head -> new BoundedBodySubscriber(BODY_MAX), timeout);
    }

    private static <T> CompletableFuture<HttpResponse<T>> send(
            HttpClient client, HttpRequest request, HttpResponse.BodyHandler<T> handler, Duration timeout) {
        CompletableFuture<HttpResponse<T>> sent = HttpClients.sendAsync(client, request, handler);
        return sent.copy()
                .orTimeout(timeout.toMillis(), TimeUnit.MILLISECONDS)
                .whenComplete((response, failure) -> sent.cancel(true));
    }

    static String reason(Throwable failure) {
        return failure.getCause() == null ? failure.toString() : reason(failure.getCause());
    }

    /** Truncates a response body and replaces its newlines, so that it cannot fill the log or forge log lines. */
    static String loggable(String body) {
        return body.substring(0, Math.min(body.length(), LOGGED_MAX)).replace('\n', ' ');
    }

    private static PeerAnswer logAndParse(Peer peer, HttpResponse<String> response, boolean alone) {
        String body = response.body();
        PeerAnswer answer = parse(peer, body);
        // A standby queries its primary alone whenever the writes pause, which must not fill the log.
        LOG.atLevel(alone && answer.writable() ? Level.DEBUG : Level.INFO)
                .log("Got response from {} {}: {}", peer.name(), peer.apiUrl(), loggable(body));
        return answer;
    }

    /**
     * Parses a member's status. The member counts as unreachable if the response names another member, or if it has no
     * WAL position and does not report PostgreSQL as down.
     */
    static PeerAnswer parse(Peer peer, String body) {
        Optional<Map<String, Object>> document = Json.object(body);
        Object xlog = document.map(d -> d.getOrDefault("xlog", d.get("wal"))).orElse(null);
        if (document.isEmpty() || !isOf(peer, document.get())) {
            return PeerAnswer.unreachable(peer.name());
        }
        if (!(xlog instanceof Map<?, ?> positions)) {
            return MemberView.isDown(String.valueOf(document.get().get("state")))
                    ? PeerAnswer.down(peer.name())
                    : PeerAnswer.unreachable(peer.name());
        }
        Map<String, Object> fields = document.get();
        Optional<Lsn> location = lsn(positions.get("location")).filter(lsn -> !lsn.isZero());
        boolean reportsPrimary = "primary".equals(fields.get("role")) || "master".equals(fields.get("role"));
        Optional<Lsn> standby = lsn(positions.get("received_location"))
                .map(received -> Lsn.max(
                        received, lsn(positions.get("replayed_location")).orElse(Lsn.ZERO)))
                .or(() -> lsn(positions.get("replayed_location")));
        boolean abstains = Boolean.TRUE.equals(fields.get(SyncStatus.ABSTAINS));
        return new PeerAnswer(
                peer.name(),
                true,
                location.isPresent() || reportsPrimary,
                location.or(() -> standby),
                Timeline.of(fields.get("timeline")),
                fields.get("tags") instanceof Map<?, ?> tags ? tags(tags) : Tags.NONE,
                Boolean.TRUE.equals(fields.get("watchdog_failed")) && !abstains,
                false,
                abstains,
                Optional.ofNullable(fields.get(SyncStatus.OBSTACLE)).map(text -> loggable(text.toString())));
    }

    /**
     * Returns false if the response has a member name or system identifier other than that of {@code peer}. This
     * happens when two members have the same address.
     */
    private static boolean isOf(Peer peer, Map<String, Object> document) {
        Object system = document.get("database_system_identifier");
        return nameIn(document).map(peer.name().value()::equals).orElse(true)
                && peer.system()
                        .filter(id -> system != null && !id.value().equals(system.toString()))
                        .isEmpty();
    }

    private static Optional<String> nameIn(Map<String, Object> document) {
        return document.get("patroni") instanceof Map<?, ?> agent
                ? Optional.ofNullable(agent.get("name")).map(Object::toString)
                : Optional.empty();
    }

    private static Optional<Lsn> lsn(Object value) {
        return value instanceof Number n ? Optional.of(new Lsn(n.longValue())) : Optional.empty();
    }

    private static Tags tags(Map<?, ?> map) {
        Map<String, Object> tags = new java.util.LinkedHashMap<>();
        map.forEach((key, value) -> tags.put(String.valueOf(key), value));
        return new Tags(tags);
    }
}
