package org.pgregent.dcs.zookeeper;

import java.util.concurrent.CountDownLatch;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(60)
class ResilientTaskTest {

    @Test
    void theTaskRunsAgainAfterAFailure() throws Exception {
        CountDownLatch runs = new CountDownLatch(3);
        ScheduledExecutorService thread = Executors.newSingleThreadScheduledExecutor();
        try {
            Runnable failing = () -> {
                runs.countDown();
                throw new OutOfMemoryError("unable to create native thread");
            };
            thread.scheduleWithFixedDelay(new ResilientTask(failing), 0, 1, TimeUnit.MILLISECONDS);
            runs.await();
        } finally {
            thread.shutdownNow();
        }
    }
}
