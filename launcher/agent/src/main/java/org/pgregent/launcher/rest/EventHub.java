package org.pgregent.launcher.rest;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.charset.StandardCharsets;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.HashSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import org.eclipse.jetty.http.HttpHeader;
import org.eclipse.jetty.server.Response;
import org.eclipse.jetty.util.Callback;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tells listeners of changes by server-sent events: first the present state, then each change, and a comment now and then so that
 * both sides notice a dead connection. A listener that does not keep up is disconnected, and comes again. One thread does it all
 * and waits for no listener; the other methods only leave it work.
 */
final class EventHub implements AutoCloseable {

    static final int LISTENERS_MAX = 32;

    /** A listener this far behind has stopped reading. */
    static final int PENDING_MAX = 64;

    private static final Logger LOG = LoggerFactory.getLogger(EventHub.class);
    private static final long HEARTBEAT_SECONDS = 10;

    private final ScheduledExecutorService thread;
    private final Set<Listener> listeners = new HashSet<>();
    private volatile int listening;
    private Map<String, String> shown = Map.of();

    EventHub() {
        ScheduledThreadPoolExecutor one = new ScheduledThreadPoolExecutor(1, work -> {
            Thread created = new Thread(work, "rest-events");
            created.setDaemon(true);
            return created;
        });
        one.scheduleWithFixedDelay(
                () -> List.copyOf(listeners).forEach(listener -> listener.tell(": still here\n\n")),
                HEARTBEAT_SECONDS,
                HEARTBEAT_SECONDS,
                TimeUnit.SECONDS);
        thread = one;
    }

    int listeners() {
        return listening;
    }

    /** @param events what holds now, by name; those that differ from the last time are told */
    void show(Map<String, String> events) {
        later(() -> {
            events.forEach((name, data) -> {
                if (!data.equals(shown.get(name))) {
                    List.copyOf(listeners).forEach(listener -> listener.tell(event(name, data)));
                }
            });
            shown = new LinkedHashMap<>(events);
        });
    }

    private static String event(String name, String data) {
        return "event: " + name + "\ndata: " + data + "\n\n";
    }

    /** Answers with events until the caller leaves. */
    void open(Response response, Callback callback) {
        later(() -> {
            if (listeners.size() >= LISTENERS_MAX) {
                response.setStatus(503);
                response.write(
                        true, ByteBuffer.wrap("too many listeners\n".getBytes(StandardCharsets.UTF_8)), callback);
                return;
            }
            response.setStatus(200);
            response.getHeaders().put(HttpHeader.CONTENT_TYPE, "text/event-stream");
            response.getHeaders().put(HttpHeader.CACHE_CONTROL, "no-store");
            Listener listener = new Listener(response, callback);
            listeners.add(listener);
            listening = listeners.size();
            listener.tell("retry: 1000\n\n");
            shown.forEach((name, data) -> listener.tell(event(name, data)));
        });
    }

    private void later(Runnable work) {
        try {
            thread.execute(work);
        } catch (RejectedExecutionException closed) {
            LOG.debug("events are not sent any more");
        }
    }

    @Override
    public void close() {
        later(() -> List.copyOf(listeners).forEach(listener -> listener.leave(new IOException("the agent ends"))));
        thread.shutdown();
    }

    /** Used by the one thread only. */
    private final class Listener {
        private final Response response;
        private final Callback callback;
        private final Deque<String> pending = new ArrayDeque<>();
        private boolean writing;

        Listener(Response response, Callback callback) {
            this.response = response;
            this.callback = callback;
        }

        void tell(String text) {
            pending.add(text);
            if (pending.size() > PENDING_MAX) {
                leave(new IOException("the client does not read its events"));
            } else {
                write();
            }
        }

        private void write() {
            if (writing || pending.isEmpty()) {
                return;
            }
            writing = true;
            String all = String.join("", pending);
            pending.clear();
            response.write(
                    false,
                    ByteBuffer.wrap(all.getBytes(StandardCharsets.UTF_8)),
                    Callback.from(
                            () -> later(() -> {
                                writing = false;
                                write();
                            }),
                            failure -> later(() -> leave(failure))));
        }

        private void leave(Throwable why) {
            if (listeners.remove(this)) {
                listening = listeners.size();
                LOG.debug("closing an event stream: {}", why.toString());
                callback.failed(why);
            }
        }
    }
}
