package org.pgregent.dcs.zookeeper;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsIndeterminateException;

/** Waits for the replies of ZooKeeper's asynchronous client. */
final class Replies {

    private Replies() {}

    /** The value, or null at the deadline. */
    static <T> T await(DcsDeadline deadline, CompletableFuture<T> future) throws DcsIndeterminateException {
        try {
            return future.get(Math.max(0, deadline.leftNanos()), TimeUnit.NANOSECONDS);
        } catch (TimeoutException over) {
            return null;
        } catch (InterruptedException e) {
            throw DcsDeadline.interrupted(e, "ZooKeeper");
        } catch (ExecutionException e) {
            if (e.getCause() instanceof IllegalArgumentException wrongKey) {
                throw wrongKey;
            }
            throw new DcsIndeterminateException("the client of ZooKeeper failed", e.getCause());
        }
    }
}
