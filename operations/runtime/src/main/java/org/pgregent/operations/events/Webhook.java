package org.pgregent.operations.events;

import java.io.IOException;
import java.io.InputStream;
import java.net.ProxySelector;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.time.Duration;
import java.util.Deque;
import java.util.Objects;
import java.util.Optional;
import java.util.concurrent.LinkedBlockingDeque;
import org.pgregent.admin.model.Event;
import org.pgregent.admin.model.FailedException;
import org.pgregent.admin.protocol.ApiJson;
import org.pgregent.host.Deadline;
import org.pgregent.host.net.HttpClients;
import org.pgregent.host.net.RestRequests;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Posts this member's events about the health and the leader to {@code regent.webhook}, in their order and at least
 * once. The URL is a secret, so no message quotes it or an exception that may contain it. Thread-safe.
 */
public final class Webhook {
    private static final Logger LOG = LoggerFactory.getLogger(Webhook.class);
    private static final Duration TIMEOUT = Duration.ofSeconds(10);
    private static final Duration RETRY_INTERVAL = Duration.ofSeconds(15);
    private static final int WAITING_MAX = 20;

    /** @param text the field that chat services display */
    record Message(String text, String cluster, Optional<Event> event) {}

    private final String scope;
    private final EventLog log;
    private final Deque<Event> waiting = new LinkedBlockingDeque<>();
    private volatile Optional<URI> url = Optional.empty();
    private volatile Optional<String> failure = Optional.empty();
    private Optional<HttpClient> client = Optional.empty();

    public Webhook(String scope, EventLog log) {
        this.scope = scope;
        this.log = log;
    }

    public void use(Optional<URI> configured) {
        url = configured;
    }

    public boolean isConfigured() {
        return url.isPresent();
    }

    /** Returns why messages are waiting, if they are. */
    public Optional<String> failure() {
        return failure;
    }

    /** Queues the event if it is to be posted, and returns whether it is. This does not block. */
    boolean offer(Event event) {
        boolean isAlert = event.category() == Event.Category.HEALTH || event.category() == Event.Category.LEADER;
        if (!isAlert || !isConfigured()) {
            return false;
        }
        waiting.add(event);
        if (waiting.size() > WAITING_MAX) {
            waiting.poll();
        }
        return true;
    }

    /** Posts the waiting events, and returns the time until the next attempt. */
    Duration deliver() throws InterruptedException {
        try {
            for (Event event = waiting.peek(); event != null; event = waiting.peek()) {
                if (isConfigured() && !isSuperseded(event)) {
                    post(String.join("\n", event.lines()), Optional.of(event));
                }
                waiting.remove(event);
            }
            failure = Optional.empty();
            return Deadline.UNLIMITED;
        } catch (FailedException e) {
            if (failure.isEmpty()) {
                LOG.warn(
                        "A message waits, because {}. Check it with 'regentctl events --test-webhook'", e.getMessage());
            }
            failure = Optional.ofNullable(e.getMessage());
            return RETRY_INTERVAL;
        }
    }

    /** After a partition, a late message must not contradict the newer one of another member. */
    private boolean isSuperseded(Event event) {
        return failure.isPresent()
                && event.health().isPresent()
                && log.latest(Event.Category.HEALTH)
                        .filter(latest -> !latest.member().equals(event.member()))
                        .isPresent();
    }

    void post(String text, Optional<Event> event) throws FailedException, InterruptedException {
        URI target = url.orElseThrow(
                () -> new FailedException("regent.webhook is not set: add it to the node's file, and reload"));
        HttpRequest.Builder request = HttpRequest.newBuilder(target)
                .timeout(TIMEOUT)
                .header("Content-Type", "application/json")
                .POST(HttpRequest.BodyPublishers.ofString(
                        ApiJson.text(new Message(scope + ": " + text, scope, event))));
        Optional.ofNullable(target.getUserInfo())
                .ifPresent(user -> request.header("Authorization", RestRequests.basic(user)));
        try {
            // The body is not read, because it might never end.
            HttpResponse<InputStream> response =
                    client().send(request.build(), HttpResponse.BodyHandlers.ofInputStream());
            response.body().close();
            if (response.statusCode() / 100 != 2) {
                throw new FailedException("the webhook has answered with status " + response.statusCode());
            }
        } catch (IOException | IllegalArgumentException e) {
            throw new FailedException(
                    "the webhook does not answer (" + e.getClass().getSimpleName() + ")");
        }
    }

    /** Unlike the members, a webhook may be reachable only through the JVM's proxy. */
    private synchronized HttpClient client() {
        if (client.isEmpty()) {
            client = Optional.of(HttpClients.builder()
                    .proxy(Objects.requireNonNullElse(ProxySelector.getDefault(), HttpClient.Builder.NO_PROXY))
                    .build());
        }
        return client.get();
    }
}
