package org.pgregent.launcher.run;

import java.time.Duration;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicLong;
import org.pgregent.core.port.Tasks;

/** Starts a new thread for each long-running task. Only one task runs at a time, so a pool is unnecessary. */
final class ThreadTasks implements Tasks {

    private final AtomicLong number = new AtomicLong();

    @Override
    public Handle run(String name, Runnable body) {
        Thread thread = new Thread(body, name + "-" + number.incrementAndGet());
        thread.setDaemon(true);
        thread.start();
        return thread::interrupt;
    }

    @Override
    public void pause(Duration time) throws InterruptedException {
        TimeUnit.MILLISECONDS.sleep(time.toMillis());
    }
}
