package org.pgregent.rest.client;

import java.io.IOException;
import java.net.http.HttpResponse;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Collections;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.function.Consumer;
import org.pgregent.core.cluster.Json;
import org.pgregent.core.model.FailsafeMap;
import org.pgregent.core.model.FailsafeView.Answer;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Failsafe;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.net.RestRequests;
import org.pgregent.rest.FailsafeApi;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Sends {@code POST /failsafe} to the members. Also persists the failsafe requests that this node has accepted. */
public final class HttpFailsafe implements Failsafe {

    private static final Logger LOG = LoggerFactory.getLogger(HttpFailsafe.class);

    private final HttpPeers peers;
    private final String scope;
    private final Path file;
    private final Map<NodeName, Duration> acceptedAtStartup;
    private volatile Optional<String> credentials;

    /** Loads from {@code file} the failsafe requests that this node has accepted. Fails if it is unreadable. */
    public HttpFailsafe(HttpPeers peers, String scope, Optional<String> credentials, Path file) throws IOException {
        this.peers = peers;
        this.credentials = credentials;
        this.scope = scope;
        this.file = file;
        this.acceptedAtStartup = Files.exists(file) ? read(file) : Map.of();
    }

    private static Map<NodeName, Duration> read(Path file) throws IOException {
        Map<NodeName, Duration> accepted = new TreeMap<>();
        try {
            Json.object(Files.readString(file))
                    .orElseThrow(() -> new IllegalArgumentException("not a JSON object"))
                    .forEach((name, millis) -> accepted.put(
                            new NodeName(name), Duration.ofMillis(Long.parseLong(String.valueOf(millis)))));
        } catch (IllegalArgumentException e) {
            throw new IOException(file + " is damaged: wait ttl seconds, delete the file and start the agent again", e);
        }
        return accepted;
    }

    public void reconfigure(Optional<String> newCredentials) {
        credentials = newCredentials;
    }

    @Override
    public Map<NodeName, Duration> loadAccepted() {
        return acceptedAtStartup;
    }

    @Override
    public void saveAccepted(Map<NodeName, Duration> accepted) throws IOException {
        if (accepted.isEmpty()) {
            Files.deleteIfExists(file);
            return;
        }
        Map<String, Long> millis = new TreeMap<>();
        accepted.forEach((name, time) -> millis.put(name.value(), time.toMillis()));
        AtomicFiles.write(file, Json.spaced(millis), AtomicFiles.PRIVATE_FILE);
    }

    @Override
    public void sendToMembers(FailsafeMap members, Call call, Duration timeout, Consumer<Map<String, Answer>> done) {
        String body = body(call);
        Map<String, Answer> accepted = new ConcurrentHashMap<>();
        CompletableFuture<?>[] answers = members.apiUrls().entrySet().stream()
                .filter(m -> hasItsOwnAddress(m.getKey(), m.getValue(), members))
                .map(m -> sendTo(m.getKey(), m.getValue(), body, timeout)
                        .thenAccept(answer -> answer.ifPresent(given -> accepted.put(m.getKey(), given))))
                .toArray(CompletableFuture<?>[]::new);
        CompletableFuture.allOf(answers).thenRun(() -> done.accept(Map.copyOf(accepted)));
    }

    /** Returns whether the API URL is unique. With a shared URL, one node's reply could count for two members. */
    private static boolean hasItsOwnAddress(String name, String apiUrl, FailsafeMap members) {
        boolean unique = Collections.frequency(members.apiUrls().values(), apiUrl) == 1;
        if (!unique) {
            LOG.warn(
                    "Failsafe mode: {} counts as unreachable, because another member"
                            + " has the same API URL {}; correct restapi.connect_address",
                    name,
                    apiUrl);
        }
        return unique;
    }

    private boolean isFrom(String name, HttpResponse<String> response) {
        Optional<String> other = response.headers()
                .firstValue(FailsafeApi.MEMBER_HEADER)
                .filter(member -> !member.equals(FailsafeApi.member(scope, name)));
        other.ifPresent(member ->
                LOG.warn("Failsafe mode: ignoring a response from {} to a request that was sent to {}", member, name));
        return other.isEmpty();
    }

    /** Sends the request to one member and retries once. A failure yields an empty result, not an exception. */
    private CompletableFuture<Optional<Answer>> sendTo(String name, String apiUrl, String body, Duration timeout) {
        Optional<String> base = RestRequests.baseOf(apiUrl);
        if (base.isEmpty()) {
            LOG.warn("Failsafe mode: {} counts as unreachable, because its API URL {} is invalid", name, apiUrl);
            return CompletableFuture.completedFuture(Optional.empty());
        }
        String url = base.get() + "/failsafe";
        return peers.post(url, body, credentials, timeout)
                .exceptionallyCompose(first -> peers.post(url, body, credentials, timeout))
                .thenApply(response -> {
                    LOG.info("Got response from {} {}: {}", name, apiUrl, HttpPeers.loggable(response.body()));
                    return isFrom(name, response) ? acceptance(response) : Optional.<Answer>empty();
                })
                .exceptionally(failure -> {
                    LOG.warn("Request failed to {}: POST {} ({})", name, url, HttpPeers.reason(failure));
                    return Optional.empty();
                });
    }

    /** Returns empty if the member rejected the request. */
    private static Optional<Answer> acceptance(HttpResponse<String> response) {
        if (response.statusCode() != 200 || !response.body().equals(FailsafeApi.ACCEPTED)) {
            return Optional.empty();
        }
        long seconds = response.headers()
                .firstValueAsLong(FailsafeApi.TTL_HEADER)
                .orElse(Settings.CONTRACT_SHORTEST_TTL.toSeconds());
        // The member's WAL position only lets the primary release old WAL. If the header is missing or invalid, the
        // member has still accepted the request.
        Optional<Lsn> position = response.headers()
                .firstValue(FailsafeApi.POSITION_HEADER)
                .filter(text -> text.matches("[1-9]\\d{0,17}"))
                .map(text -> new Lsn(Long.parseLong(text)));
        return seconds > 0 ? Optional.of(new Answer(Duration.ofSeconds(seconds), position)) : Optional.empty();
    }

    private static String body(Call call) {
        Map<String, Long> slots = new TreeMap<>();
        call.slots().forEach((slot, lsn) -> slots.put(slot, lsn.bytes()));
        return Json.spaced(Map.of(
                "name", call.name().value(), "conn_url", call.connUrl(), "api_url", call.apiUrl(), "slots", slots));
    }
}
