package org.pgregent.dcs.etcd;

import io.etcd.jetcd.ByteSequence;
import io.etcd.jetcd.common.exception.ErrorCode;
import io.etcd.jetcd.common.exception.EtcdException;
import io.etcd.jetcd.options.WatchOption;
import io.etcd.jetcd.watch.WatchResponse;
import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import org.jspecify.annotations.Nullable;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Watch;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements each watch as one etcd watch stream from its first to its last key. A failed stream is reopened at the
 * current revision. Changes in between are lost, so the watcher is also notified when a stream fails or starts. All
 * state changes run on the executor's single thread.
 */
final class Watches {

    private static final Logger LOG = LoggerFactory.getLogger(Watches.class);
    private static final Duration ACQUIRE_TIMEOUT = Duration.ofSeconds(1);
    private static final long REOPEN_DELAY_MILLIS = 250;

    private final Connector connector;
    private final ScheduledExecutorService thread;
    private final Set<Stream> streams = ConcurrentHashMap.newKeySet();

    Watches(Connector connector, ScheduledExecutorService thread) {
        this.connector = connector;
        this.thread = thread;
    }

    Watch register(Set<String> keys, Runnable hint) {
        if (keys.isEmpty()) {
            return () -> {};
        }
        Stream stream = new Stream(keys, hint);
        streams.add(stream);
        onThread(stream::open, 0);
        return stream;
    }

    /** Moves all watches to the newly selected etcd server, because the old one may have stopped sending events. */
    void connectionChanged() {
        streams.forEach(stream -> onThread(stream::moveToCurrent, 0));
    }

    void close() {
        streams.forEach(Stream::close);
    }

    private void onThread(Runnable step, long millis) {
        try {
            thread.schedule(step, millis, TimeUnit.MILLISECONDS);
        } catch (RejectedExecutionException closed) {
            LOG.debug("Skipping an etcd watch task because the DCS client is closed");
        }
    }

    private final class Stream implements Watch {

        private final TreeSet<String> keys;
        private final Runnable hint;
        private volatile boolean closed;
        /** Incremented when a stream is opened or abandoned, so that callbacks of older streams are ignored. */
        private final AtomicInteger generation = new AtomicInteger();

        private io.etcd.jetcd.Watch.@Nullable Watcher watcher;
        private @Nullable Connection connection;

        Stream(Set<String> keys, Runnable hint) {
            this.keys = new TreeSet<>(keys);
            this.hint = hint;
        }

        void open() {
            shut();
            if (closed) {
                return;
            }
            int ownGeneration = generation.incrementAndGet();
            try {
                Connection used = connector.acquire(DcsDeadline.in(ACQUIRE_TIMEOUT));
                try {
                    connection = used;
                    watcher = used.client()
                            .getWatchClient()
                            .watch(KeyWriter.bytes(keys.first()), option(), new Listener(ownGeneration, used));
                } finally {
                    used.release();
                }
            } catch (DcsException | RuntimeException e) {
                LOG.debug("Could not open the etcd watch on {}; retrying", keys, e);
                broken(ownGeneration);
            }
        }

        private WatchOption option() {
            return WatchOption.builder()
                    // The end of an etcd range is exclusive; append a zero byte to include the last key.
                    .withRange(KeyWriter.bytes(keys.last() + "\0"))
                    .withCreateNotify(true)
                    .withRequireLeader(true)
                    .build();
        }

        void moveToCurrent() {
            if (connection == null || !connector.isCurrent(connection)) {
                hint(generation.get());
                open();
            }
        }

        private void shut() {
            io.etcd.jetcd.Watch.Watcher last = watcher;
            watcher = null;
            generation.incrementAndGet();
            if (last != null) {
                last.close();
            }
        }

        private void broken(int expectedGeneration) {
            if (expectedGeneration == generation.get() && !closed) {
                hint(generation.incrementAndGet());
                onThread(this::open, REOPEN_DELAY_MILLIS);
            }
        }

        private void hint(int expectedGeneration) {
            if (expectedGeneration != generation.get() || closed) {
                return;
            }
            try {
                hint.run();
            } catch (RuntimeException e) {
                LOG.error("Could not handle a change of the etcd keys {}; the watch continues", keys, e);
            }
        }

        @Override
        public void close() {
            closed = true;
            streams.remove(this);
            onThread(this::shut, 0);
        }

        private final class Listener implements io.etcd.jetcd.Watch.Listener {

            private final int ownGeneration;
            private final Connection used;

            Listener(int ownGeneration, Connection used) {
                this.ownGeneration = ownGeneration;
                this.used = used;
            }

            @Override
            public void onNext(WatchResponse response) {
                if (response.isCreatedNotify()
                        || response.getEvents().stream()
                                .anyMatch(event ->
                                        keys.contains(text(event.getKeyValue().getKey())))) {
                    hint(ownGeneration);
                }
            }

            @Override
            public void onError(Throwable failure) {
                LOG.debug("The watch on {} at etcd server {} failed", keys, used.server(), failure);
                onThread(() -> ended(failure), 0);
            }

            private void ended(Throwable failure) {
                if (ownGeneration == generation.get()
                        && failure instanceof EtcdException etcd
                        && etcd.getErrorCode() == ErrorCode.UNAVAILABLE) {
                    connector.switchServer(used);
                }
                broken(ownGeneration);
            }

            @Override
            public void onCompleted() {
                onThread(() -> broken(ownGeneration), 0);
            }
        }
    }

    private static String text(ByteSequence key) {
        return key.toString(StandardCharsets.UTF_8);
    }
}
