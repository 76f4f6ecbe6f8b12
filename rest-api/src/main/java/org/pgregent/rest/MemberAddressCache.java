package org.pgregent.rest;

import java.net.InetAddress;
import java.net.UnknownHostException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;

/**
 * Caches the members' addresses. Any client can trigger a DNS lookup, so lookups run in the background, where they
 * cannot block health checks. A request waits briefly only for a name's first lookup.
 */
final class MemberAddressCache {

    private static final Duration CACHE_TTL = Duration.ofSeconds(10);
    private static final Duration FIRST_LOOKUP_TIMEOUT = Duration.ofMillis(500);
    private static final Pattern NUMERIC = Pattern.compile("[0-9.]+|.*:.*");

    private record Lookup(CompletableFuture<List<InetAddress>> answer, long beganNanos) {
        boolean isExpired() {
            return answer.isDone() && System.nanoTime() - beganNanos > CACHE_TTL.toNanos();
        }
    }

    private final Map<String, Lookup> lookups = new ConcurrentHashMap<>();
    private final Map<String, List<InetAddress>> known = new ConcurrentHashMap<>();

    /** Returns the host's addresses, or an empty list if the name is unknown or the first lookup is still running. */
    List<InetAddress> addressesOf(String host) {
        return addressesOf(host, FIRST_LOOKUP_TIMEOUT);
    }

    List<InetAddress> addressesOf(String host, Duration firstLookupTimeout) {
        if (NUMERIC.matcher(host).matches()) {
            return resolved(host);
        }
        Lookup lookup =
                lookups.compute(host, (name, before) -> before == null || before.isExpired() ? begin(name) : before);
        List<InetAddress> before = known.get(host);
        return before != null
                ? before
                : lookup.answer()
                        .copy()
                        .completeOnTimeout(List.of(), firstLookupTimeout.toMillis(), TimeUnit.MILLISECONDS)
                        .join();
    }

    private Lookup begin(String host) {
        CompletableFuture<List<InetAddress>> answer = new CompletableFuture<>();
        Thread thread = new Thread(
                () -> {
                    List<InetAddress> found = resolved(host);
                    known.put(host, found);
                    answer.complete(found);
                },
                "rest-member-names");
        thread.setDaemon(true);
        thread.start();
        return new Lookup(answer, System.nanoTime());
    }

    private static List<InetAddress> resolved(String host) {
        try {
            return List.of(InetAddress.getAllByName(host));
        } catch (UnknownHostException unresolved) {
            return List.of();
        }
    }
}
