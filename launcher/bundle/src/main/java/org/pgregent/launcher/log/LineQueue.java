package org.pgregent.launcher.log;

import ch.qos.logback.core.AsyncAppenderBase;
import ch.qos.logback.core.ContextBase;
import ch.qos.logback.core.UnsynchronizedAppenderBase;
import java.io.IOException;
import java.io.OutputStream;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Consumer;
import java.util.function.IntConsumer;
import org.pgregent.rest.LogBacklog;

/**
 * Writes log lines on the thread of Logback's asynchronous appender, so that a full disk or a stalled reader of
 * standard error cannot block the lease renewal. Lines that do not fit into the queue are dropped and counted.
 */
final class LineQueue extends UnsynchronizedAppenderBase<byte[]> {

    private final AsyncAppenderBase<byte[]> async = new AsyncAppenderBase<>();
    /** The number of queued lines. Logback's own count would miss the batch that its thread is writing. */
    private final AtomicInteger waiting = new AtomicInteger();

    private final AtomicInteger lost = new AtomicInteger();
    private final OutputStream out;
    private final IntConsumer onLoss;
    private final Consumer<IOException> onFailure;
    private boolean failing;

    /**
     * @param onLoss called with the number of dropped lines once the queue has room again
     * @param onFailure called on the first write error, and again only after a write has succeeded
     */
    LineQueue(OutputStream out, int capacity, IntConsumer onLoss, Consumer<IOException> onFailure) {
        this.out = out;
        this.onLoss = onLoss;
        this.onFailure = onFailure;
        start();
        async.setContext(new ContextBase());
        async.setName("log");
        async.setQueueSize(capacity);
        async.setNeverBlock(true);
        async.addAppender(this);
        async.start();
    }

    /** Queues the line, or drops it if the queue is full. Never blocks. Callers must not call it concurrently. */
    void add(byte[] line) {
        if (waiting.get() < async.getQueueSize()) {
            waiting.incrementAndGet();
            async.doAppend(line);
        } else {
            lost.incrementAndGet();
        }
    }

    LogBacklog backlog() {
        return new LogBacklog(waiting.get(), lost.get());
    }

    @Override
    protected void append(byte[] line) {
        waiting.decrementAndGet();
        try {
            out.write(line);
            out.flush();
            failing = false;
        } catch (IOException e) {
            if (!failing) {
                onFailure.accept(e);
            }
            failing = true;
        }
        if (waiting.get() < async.getQueueSize() && lost.get() > 0) {
            onLoss.accept(lost.getAndSet(0));
        }
    }

    /** Writes the queued lines and closes the output. On timeout, returns false and leaves the output open. */
    boolean close(long time, TimeUnit unit) throws IOException {
        async.setMaxFlushTime((int) unit.toMillis(time));
        async.stop();
        // Logback stops this LineQueue once all lines are written. If it is still running, the wait timed out.
        if (isStarted()) {
            return false;
        }
        out.close();
        return true;
    }
}
