package org.pgregent.host.net;

import java.net.InetAddress;
import java.time.Duration;
import java.util.HashMap;
import java.util.Map;

/** Limits how often something may happen in a period, for each source and for all together. Thread-safe. */
public final class RateLimit {

    private final int perSource;
    private final int total;
    private final Duration period;
    private final Map<Source, Integer> counts = new HashMap<>();
    private int count;
    private long startNanos = System.nanoTime();

    /** Creates a limit of {@code perSource} events for each source, and of {@code total} events, in each period. */
    public RateLimit(int perSource, int total, Duration period) {
        this.perSource = perSource;
        this.total = total;
        this.period = period;
    }

    /** Counts an event and returns true, unless a limit is reached. */
    public synchronized boolean tryAcquire(InetAddress from) {
        long now = System.nanoTime();
        if (now - startNanos >= period.toNanos()) {
            startNanos = now;
            counts.clear();
            count = 0;
        }
        Source source = Source.of(from);
        if (count >= total || counts.getOrDefault(source, 0) >= perSource) {
            return false;
        }
        counts.merge(source, 1, Integer::sum);
        count++;
        return true;
    }
}
