package org.pgregent.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.lang.management.ManagementFactory;
import java.lang.management.ThreadInfo;
import java.sql.Connection;
import java.sql.DriverManager;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

@Timeout(120)
class RouterTest {

    /** Before Java 24, a virtual thread keeps its carrier thread while it holds a monitor or waits on one. */
    @Test
    void aThreadThatWaitsForAPrimaryUsesNoMonitor() throws Exception {
        FutureTask<Connection> connecting =
                new FutureTask<>(() -> DriverManager.getConnection("jdbc:pgregent://127.0.0.1:1/app"));
        Thread client = new Thread(connecting, "waits-for-a-primary");
        client.start();

        ThreadInfo waiting = awaitWaiting(client);
        client.interrupt();

        assertThat(waiting.getStackTrace()[0].getMethodName()).isEqualTo("park");
        assertThat(waiting.getLockedMonitors()).isEmpty();
        assertThatThrownBy(connecting::get).hasMessageContaining("interrupted while waiting for a server");
    }

    private static ThreadInfo awaitWaiting(Thread thread) throws InterruptedException {
        while (true) {
            ThreadInfo state = Stream.of(ManagementFactory.getThreadMXBean().dumpAllThreads(true, false))
                    .filter(each -> each.getThreadName().equals(thread.getName()))
                    .findFirst()
                    .orElseThrow();
            if (state.getThreadState() == Thread.State.TIMED_WAITING) {
                return state;
            }
            Thread.sleep(20);
        }
    }
}
