package org.pgregent.pg.observe;

import java.time.Duration;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.pgregent.core.model.SyncState;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Wakes the HA loop while commits wait and none is acknowledged. PostgreSQL has no event for that, and a shorter {@code loop_wait} would
 * put the load of polling on the DCS. Only a primary with synchronous standbys is polled.
 */
public final class StallWatcher implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(StallWatcher.class);
    private static final Duration WHILE_COMMITS_WAIT = Duration.ofMillis(250);
    private static final Duration OTHERWISE = Duration.ofMillis(500);

    /** A stall that the HA loop has not ended after this many polls may last for hours, so it is polled at the lower rate. */
    private static final int URGENT_POLLS = 20;

    private final Thread thread = new Thread(this::run, "commit-watch");
    private final Supplier<SyncState> probe;
    private volatile Runnable hint = () -> {};
    private final AtomicBoolean needed = new AtomicBoolean();

    /** @param probe returns {@link SyncState#NONE} unless a primary answers */
    public StallWatcher(Supplier<SyncState> probe) {
        this.probe = probe;
        thread.setDaemon(true);
    }

    public synchronized void onStall(Runnable newHint) {
        hint = newHint;
        if (thread.getState() == Thread.State.NEW) {
            thread.start();
        }
    }

    /** Polls until the server has no synchronous standbys, is no primary, or does not answer. */
    public void watch() {
        needed.set(true);
    }

    @Override
    public void close() {
        thread.interrupt();
    }

    private void run() {
        SyncState before = SyncState.NONE;
        int stalledPolls = 0;
        try {
            while (true) {
                boolean urgent = before.clientsWait() && stalledPolls < URGENT_POLLS;
                Thread.sleep((urgent ? WHILE_COMMITS_WAIT : OTHERWISE).toMillis());
                SyncState state = needed.getAndSet(false) ? probe.get() : SyncState.NONE;
                if (!state.names().isEmpty()) {
                    watch();
                }
                stalledPolls = state.isStalledSince(before) ? stalledPolls + 1 : 0;
                if (stalledPolls > 0) {
                    hint.run();
                }
                before = state;
            }
        } catch (InterruptedException e) {
            LOG.debug("commits are not watched any more", e);
        }
    }
}
