package org.pgregent.dcs.zookeeper;

import java.lang.reflect.Field;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Disables the delay of up to a second with which ZooKeeper's client reconnects. The delay is meant to spread the load
 * of thousands of clients, but it uses up the primary's lease, and {@link OrderedHosts} limits the attempts anyway.
 * There is no setting for it, so this class makes the client treat the attempt as its first, which has no delay.
 */
final class ReconnectDelay {

    private static final Logger LOG = LoggerFactory.getLogger(ReconnectDelay.class);

    private ReconnectDelay() {}

    /** Omits the delay before the next attempt. Only the ZooKeeper client's own thread may call this. */
    static void skip() {
        Thread sendThread = Thread.currentThread();
        try {
            Field firstConnect = sendThread.getClass().getDeclaredField("isFirstConnect");
            firstConnect.setAccessible(true);
            firstConnect.setBoolean(sendThread, true);
        } catch (ReflectiveOperationException e) {
            LOG.warn(
                    "Reconnecting takes up to 1 s longer with this version of the ZooKeeper library ({});"
                            + " use the version that pgregent depends on",
                    e.toString());
        }
    }
}
