package org.pgregent.launcher.rest;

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
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Peers;
import org.pgregent.dcs.spi.tls.ReloadingTls;
import org.pgregent.dcs.spi.tls.TlsFiles;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Asks the other members over HTTP. */
public final class HttpPeers implements Peers {

    private static final Logger LOG = LoggerFactory.getLogger(HttpPeers.class);
    private static final int BODY_MAX = 1 << 20;
    private static final Duration PATIENCE = Duration.ofSeconds(3);

    private record Way(TlsFiles shown, HttpClient client) {}

    private volatile Way way;

    /**
     * @param shown the certificate for members that want one
     * @throws IOException naming the file, if one of those for TLS cannot be used
     */
    public HttpPeers(TlsFiles shown) throws IOException {
        this.way = way(shown);
    }

    /**
     * As in Patroni, agents do not verify each other's certificates. So they send a password only with {@link #post}, which needs
     * it: it would go to whatever machine has a member's address.
     */
    private static Way way(TlsFiles shown) throws IOException {
        HttpClient client = HttpClient.newBuilder()
                .version(HttpClient.Version.HTTP_1_1)
                .followRedirects(HttpClient.Redirect.NEVER)
                .sslContext(ReloadingTls.of(shown).context())
                .build();
        return new Way(shown, client);
    }

    /** From the next request on. With files that cannot be used all stays as it was, with an error in the log. */
    public void reconfigure(TlsFiles shown) {
        if (!shown.equals(way.shown())) {
            try {
                way = way(shown);
            } catch (IOException e) {
                LOG.error("requests to members keep the former TLS settings: {}", e.getMessage());
            }
        }
    }

    /** Whether a server answers there, whatever it says. Takes a few seconds at most. */
    public boolean isThere(String apiUrl) {
        try {
            Way now = way;
            request(URI.create(apiUrl).resolve("/liveness").toString(), PATIENCE)
                    .thenCompose(request -> now.client().sendAsync(request, BodyHandlers.discarding()))
                    .get(PATIENCE.toMillis(), TimeUnit.MILLISECONDS);
            return true;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        } catch (ExecutionException e) {
            LOG.debug("no answer from {}: {}", apiUrl, reason(e));
            // Only a server that is there can refuse a handshake.
            return isAboutTls(e);
        } catch (IllegalArgumentException | TimeoutException nobodyThere) {
            LOG.debug("no answer at {}: {}", apiUrl, nobodyThere.toString());
            return false;
        }
    }

    /** The name of the agent that answers there, if it tells one. Takes a few seconds at most. */
    public Optional<String> nameAt(String apiUrl) {
        return request(apiUrl, PATIENCE)
                .thenCompose(request -> send(way.client(), request, PATIENCE))
                .thenApply(got -> Json.object(got.body()).flatMap(HttpPeers::nameIn))
                .orTimeout(PATIENCE.toMillis(), TimeUnit.MILLISECONDS)
                .exceptionally(noAnswer -> Optional.empty())
                .join();
    }

    private static boolean isAboutTls(Throwable failure) {
        return failure != null && (failure instanceof SSLException || isAboutTls(failure.getCause()));
    }

    /** Ready at once, unless a name server has to be asked. */
    private static CompletableFuture<HttpRequest> request(String address, Duration timeout) {
        CompletableFuture<HttpRequest> made = new CompletableFuture<>();
        try {
            URI url = URI.create(address);
            if (Requests.needLookup(url)) {
                Thread lookup = new Thread(() -> make(made, url, timeout), "rest-lookup");
                lookup.setDaemon(true);
                lookup.start();
            } else {
                make(made, url, timeout);
            }
        } catch (IllegalArgumentException notAnAddress) {
            made.completeExceptionally(notAnAddress);
        }
        return made;
    }

    private static void make(CompletableFuture<HttpRequest> made, URI url, Duration timeout) {
        try {
            made.complete(Requests.to(url).timeout(timeout).build());
        } catch (IOException | IllegalArgumentException e) {
            made.completeExceptionally(e);
        }
    }

    @Override
    public void ask(List<Peer> peers, Duration timeout, Consumer<List<PeerAnswer>> done) {
        List<CompletableFuture<PeerAnswer>> answers =
                peers.stream().map(peer -> ask(peer, timeout)).toList();
        CompletableFuture.allOf(answers.toArray(CompletableFuture[]::new))
                .thenRun(() -> done.accept(
                        answers.stream().map(CompletableFuture::join).toList()));
    }

    /** Never fails, and takes no longer than the timeout. */
    private CompletableFuture<PeerAnswer> ask(Peer peer, Duration timeout) {
        Way now = way;
        return request(peer.apiUrl(), timeout)
                .thenCompose(request -> send(now.client(), request, timeout))
                .thenApply(got -> understood(peer, got))
                .orTimeout(timeout.toMillis(), TimeUnit.MILLISECONDS)
                .exceptionally(failure -> {
                    LOG.info("Request failed to {}: GET {} ({})", peer.name(), peer.apiUrl(), reason(failure));
                    return PeerAnswer.unreachable(peer.name());
                });
    }

    /** Takes no longer than the timeout. */
    CompletableFuture<HttpResponse<String>> post(
            String url, String json, Optional<String> credentials, Duration timeout) {
        return request(url, timeout)
                .thenCompose(get -> {
                    HttpRequest.Builder post = HttpRequest.newBuilder(get, (name, value) -> true)
                            .header("Content-Type", "application/json")
                            .POST(HttpRequest.BodyPublishers.ofString(json));
                    credentials
                            .map(login -> Base64.getEncoder().encodeToString(login.getBytes(StandardCharsets.UTF_8)))
                            .ifPresent(login -> post.header("Authorization", "Basic " + login));
                    return send(way.client(), post.build(), timeout);
                })
                .orTimeout(timeout.toMillis(), TimeUnit.MILLISECONDS);
    }

    /** The timeout covers all of it, the body too, which the client's own does not. */
    private static CompletableFuture<HttpResponse<String>> send(
            HttpClient client, HttpRequest request, Duration timeout) {
        CompletableFuture<HttpResponse<String>> sent = client.sendAsync(request, head -> new LimitedText(BODY_MAX));
        return sent.copy()
                .orTimeout(timeout.toMillis(), TimeUnit.MILLISECONDS)
                .whenComplete((response, failure) -> sent.cancel(true));
    }

    static String reason(Throwable failure) {
        return failure.getCause() == null ? failure.toString() : reason(failure.getCause());
    }

    private static PeerAnswer understood(Peer peer, HttpResponse<String> response) {
        String body = response.body();
        LOG.info("Got response from {} {}: {}", peer.name(), peer.apiUrl(), body);
        return parse(peer, body);
    }

    /** A document that is another member's, or tells no position, counts as no answer; unless it says that there is none. */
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
        boolean saysPrimary = "primary".equals(fields.get("role")) || "master".equals(fields.get("role"));
        Optional<Lsn> standby = lsn(positions.get("received_location"))
                .map(received -> Lsn.max(
                        received, lsn(positions.get("replayed_location")).orElse(Lsn.ZERO)))
                .or(() -> lsn(positions.get("replayed_location")));
        boolean abstains = Boolean.TRUE.equals(fields.get(SyncStatus.ABSTAINS));
        return new PeerAnswer(
                peer.name(),
                true,
                location.isPresent() || saysPrimary,
                location.or(() -> standby),
                Timeline.of(fields.get("timeline")),
                fields.get("tags") instanceof Map<?, ?> tags ? tags(tags) : Tags.NONE,
                Boolean.TRUE.equals(fields.get("watchdog_failed")) && !abstains,
                false,
                abstains);
    }

    /** Two members behind one address would otherwise vouch for each other. */
    private static boolean isOf(Peer peer, Map<String, Object> document) {
        return nameIn(document).map(peer.name().value()::equals).orElse(true);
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
