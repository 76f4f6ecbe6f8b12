package org.pgregent.dcs.consul;

import com.ecwid.consul.v1.ConsistencyMode;
import com.ecwid.consul.v1.QueryParams;
import com.ecwid.consul.v1.Response;
import com.ecwid.consul.v1.kv.model.GetBinaryValue;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Watches all keys under one prefix with a single Consul blocking query, as each query occupies a connection. */
final class PrefixWatch {

    private static final Logger LOG = LoggerFactory.getLogger(PrefixWatch.class);

    /** The wait time of a blocking query. Consul adds a random jitter of up to one sixteenth. */
    private static final long WAIT_SECONDS = 10;

    /** If a blocking query gets no response within this time, the connection is considered broken. */
    private static final Duration RESPONSE_TIMEOUT = Duration.ofSeconds(WAIT_SECONDS + 4);

    private static final Duration PAUSE_MAX = Duration.ofSeconds(1);

    private final ConsulHttp http;
    private final ConsulSettings settings;
    private final String prefix;
    private final Set<String> watchedKeys;
    private final Runnable hint;
    private final Thread thread;
    private volatile boolean closed;
    private String lastLoggedError = "";

    /** The prefix must end with a slash. Neither the prefix nor the keys may start with one. */
    PrefixWatch(ConsulHttp http, ConsulSettings settings, String prefix, Set<String> watchedKeys, Runnable hint) {
        this.http = http;
        this.settings = settings;
        this.prefix = prefix;
        this.watchedKeys = Set.copyOf(watchedKeys);
        this.hint = hint;
        this.thread = new Thread(this::run, "consul-watch");
        thread.setDaemon(true);
    }

    void start() {
        thread.start();
    }

    void close() {
        closed = true;
        thread.interrupt();
    }

    private void run() {
        while (!closed) {
            try {
                follow();
            } catch (RuntimeException | Error e) {
                // Keep the thread alive: if it died, the agent would silently stop receiving change notifications.
                if (!lastLoggedError.equals(e.toString())) {
                    lastLoggedError = e.toString();
                    LOG.warn("The Consul watch on {} failed; restarting it", prefix, e);
                }
                pause(PAUSE_MAX);
            }
        }
    }

    private void follow() {
        long index = 0;
        Duration pause = Duration.ofMillis(50);
        Optional<Map<String, Long>> last = Optional.empty();
        while (!closed) {
            try {
                Response<List<GetBinaryValue>> answer = blockingQuery(index);
                Map<String, Long> now = versions(answer.getValue());
                // Also notify after a start or a failure ("last" is empty), because a change may have been missed.
                if (!last.equals(Optional.of(now))) {
                    hint();
                }
                last = Optional.of(now);
                long next = answer.getConsulIndex() == null ? 0 : answer.getConsulIndex();
                // The index goes backwards if the Consul servers were reinitialized; restart from 0 in that case.
                index = next < index ? 0 : next;
                pause = Duration.ofMillis(50);
                lastLoggedError = "";
            } catch (DcsException e) {
                if (last.isPresent()) {
                    hint();
                }
                last = Optional.empty();
                index = 0;
                logFailure(e);
                pause = pause(pause);
            }
        }
    }

    private Response<List<GetBinaryValue>> blockingQuery(long index) throws DcsException {
        QueryParams.Builder query =
                QueryParams.Builder.builder().setWaitTime(WAIT_SECONDS).setIndex(index);
        settings.datacenter().ifPresent(query::setDatacenter);
        query.setConsistencyMode(
                switch (settings.watchMode()) {
                    case DEFAULT -> ConsistencyMode.DEFAULT;
                    case CONSISTENT -> ConsistencyMode.CONSISTENT;
                    case STALE -> ConsistencyMode.STALE;
                });
        return http.call(
                client -> client.getKVBinaryValues(ConsulHttp.encoded(prefix), query.build()),
                DcsDeadline.in(RESPONSE_TIMEOUT));
    }

    private Map<String, Long> versions(@Nullable List<GetBinaryValue> values) {
        Map<String, Long> versions = new HashMap<>();
        if (values != null) {
            for (GetBinaryValue value : values) {
                if (watchedKeys.contains(value.getKey())) {
                    versions.put(value.getKey(), value.getModifyIndex());
                }
            }
        }
        return versions;
    }

    private void hint() {
        if (!closed) {
            hint.run();
        }
    }

    private void logFailure(DcsException e) {
        String text = String.valueOf(e.getMessage());
        if (!closed && !text.equals(lastLoggedError)) {
            LOG.info("The Consul watch on {} failed and will be retried: {}", prefix, text);
            lastLoggedError = text;
        }
    }

    private Duration pause(Duration pause) {
        try {
            if (!closed) {
                TimeUnit.NANOSECONDS.sleep(pause.toNanos());
            }
        } catch (InterruptedException e) {
            LOG.debug("The Consul watch on {} was closed while waiting to retry", prefix);
        }
        Duration next = pause.multipliedBy(2);
        return next.compareTo(PAUSE_MAX) < 0 ? next : PAUSE_MAX;
    }
}
