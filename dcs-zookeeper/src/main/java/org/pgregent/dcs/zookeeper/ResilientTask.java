package org.pgregent.dcs.zookeeper;

import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Wraps a periodic task and logs its exceptions, because a scheduled executor silently cancels a task that throws. */
final class ResilientTask implements Runnable {

    private static final Logger LOG = LoggerFactory.getLogger(ResilientTask.class);

    private final Runnable task;
    private String lastError = "";

    ResilientTask(Runnable task) {
        this.task = task;
    }

    @Override
    public void run() {
        try {
            task.run();
            lastError = "";
        } catch (RuntimeException | Error e) {
            // Log a repeated error only once, because the task runs several times a second.
            if (!lastError.equals(e.toString())) {
                lastError = e.toString();
                LOG.warn("A background task of the ZooKeeper session failed; retrying", e);
            }
        }
    }
}
