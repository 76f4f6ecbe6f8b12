package org.pgregent.dcs.zookeeper;

import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsIndeterminateException;

final class Replies {

    private Replies() {}

    /** Returns the result of the future, or null if the deadline passes first. */
    static <T> T await(DcsDeadline deadline, CompletableFuture<T> future) throws DcsIndeterminateException {
        try {
            return future.get(Math.max(0, deadline.leftNanos()), TimeUnit.NANOSECONDS);
        } catch (TimeoutException timedOut) {
            return null;
        } catch (InterruptedException e) {
            throw DcsDeadline.interrupted(e, "ZooKeeper");
        } catch (ExecutionException e) {
            if (e.getCause() instanceof IllegalArgumentException wrongKey) {
                throw wrongKey;
            }
            throw new DcsIndeterminateException("the request failed in the ZooKeeper client", e.getCause());
        }
    }
}
