package org.pgregent.launcher.log;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.rest.LogBacklog;

/** Tests the asynchronous log queue, which keeps logging threads from blocking on the log file. */
@Timeout(60)
class LineQueueTest {

    private final List<Integer> lost = Collections.synchronizedList(new ArrayList<>());
    private final List<String> failures = Collections.synchronizedList(new ArrayList<>());

    /** A stream that blocks until the test releases it. */
    private static final class BlockingStream extends ByteArrayOutputStream {
        private final CountDownLatch released = new CountDownLatch(1);
        private final CountDownLatch writeStarted = new CountDownLatch(1);

        @Override
        public void write(byte[] bytes) throws IOException {
            writeStarted.countDown();
            boolean interrupted = false;
            while (true) {
                try {
                    released.await();
                    break;
                } catch (InterruptedException e) {
                    interrupted = true;
                }
            }
            super.write(bytes);
            if (interrupted) {
                Thread.currentThread().interrupt();
            }
        }
    }

    private static byte[] line(String text) {
        return text.getBytes(StandardCharsets.UTF_8);
    }

    @Test
    void dropsAndCountsLinesWhenFull() throws Exception {
        BlockingStream out = new BlockingStream();
        LineQueue queue = new LineQueue(out, 2, lost::add, failure -> failures.add(failure.getMessage()));
        queue.add(line("a"));
        assertThat(out.writeStarted.await(30, TimeUnit.SECONDS)).isTrue();
        for (String text : List.of("b", "c", "d", "e", "f")) {
            queue.add(line(text));
        }
        assertThat(queue.backlog()).isEqualTo(new LogBacklog(2, 3));
        out.released.countDown();
        assertThat(queue.close(30, TimeUnit.SECONDS)).isTrue();
        assertThat(queue.backlog()).isEqualTo(new LogBacklog(0, 0));
        assertThat(out.toString(StandardCharsets.UTF_8)).isEqualTo("abc");
        assertThat(lost).containsExactly(3);
    }

    @Test
    void closeTimesOutIfTheOutputBlocks() throws Exception {
        BlockingStream out = new BlockingStream();
        LineQueue queue = new LineQueue(out, 2, lost::add, failure -> failures.add(failure.getMessage()));
        queue.add(line("a"));
        assertThat(queue.close(100, TimeUnit.MILLISECONDS)).isFalse();
        out.released.countDown();
    }

    @Test
    void consecutiveFailuresAreReportedOnce() throws Exception {
        ByteArrayOutputStream out = new ByteArrayOutputStream() {
            @Override
            public void write(byte[] bytes) throws IOException {
                if (bytes[0] == 'x') {
                    throw new IOException("no room");
                }
                super.write(bytes);
            }
        };
        LineQueue queue = new LineQueue(out, 10, lost::add, failure -> failures.add(failure.getMessage()));
        for (String text : List.of("x", "x", "a", "x")) {
            queue.add(line(text));
        }
        assertThat(queue.close(30, TimeUnit.SECONDS)).isTrue();
        assertThat(out.toString(StandardCharsets.UTF_8)).isEqualTo("a");
        assertThat(failures).containsExactly("no room", "no room");
    }
}
