package org.pgregent.pg.observe;

import java.time.Duration;
import java.util.concurrent.Semaphore;
import java.util.function.Supplier;
import org.pgregent.core.model.SyncState;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Polls a primary that has synchronous standbys, and wakes the HA loop early when commits wait and no standby
 * acknowledges them. PostgreSQL has no event for this, and a shorter {@code loop_wait} would load the DCS.
 */
public final class StallWatcher implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(StallWatcher.class);
    private static final Duration WHILE_COMMITS_WAIT = Duration.ofMillis(250);
    private static final Duration OTHERWISE = Duration.ofMillis(500);

    /** Polling slows down once commits have been stuck for this many polls, since they may stay stuck for hours. */
    private static final int URGENT_POLLS = 20;

    private final Thread thread = new Thread(this::run, "commit-watch");
    private final Supplier<SyncState> probe;
    private volatile Runnable hint = () -> {};
    private final Semaphore needed = new Semaphore(0);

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

    /** Starts polling for stuck commits. It lasts while the server responds as a primary with sync standbys. */
    public void watch() {
        needed.release();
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
                needed.acquire();
                boolean urgent = before.clientsWait() && stalledPolls < URGENT_POLLS;
                Thread.sleep((urgent ? WHILE_COMMITS_WAIT : OTHERWISE).toMillis());
                needed.drainPermits();
                SyncState state = probe.get();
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
            LOG.debug("Stopped watching for stalled synchronous commits", e);
        }
    }
}
