package org.pgregent.dcs.zookeeper;

import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** A task to be run again and again, even after it failed: an executor silently drops one that throws. */
final class Lasting implements Runnable {

    private static final Logger LOG = LoggerFactory.getLogger(Lasting.class);

    private final Runnable task;
    private String complained = "";

    Lasting(Runnable task) {
        this.task = task;
    }

    @Override
    public void run() {
        try {
            task.run();
            complained = "";
        } catch (RuntimeException | Error e) {
            // Several times a second, if it stays like that.
            if (!complained.equals(e.toString())) {
                complained = e.toString();
                LOG.warn("a background task of the ZooKeeper session failed; trying again", e);
            }
        }
    }
}
