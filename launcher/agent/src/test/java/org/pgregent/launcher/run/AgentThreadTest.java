package org.pgregent.launcher.run;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.ArrayBlockingQueue;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;

class AgentThreadTest {

    private static final Duration LONG = Duration.ofMinutes(5);

    private final Waker waker = new Waker();
    private final AtomicReference<Optional<Integer>> exitCode = new AtomicReference<>(Optional.empty());
    private final BlockingQueue<Integer> cycles = new ArrayBlockingQueue<>(100);
    private final AtomicInteger count = new AtomicInteger();
    private final List<Throwable> faults = new ArrayList<>();

    private CompletableFuture<Integer> start(Duration pause) {
        AgentThread thread = new AgentThread(
                () -> {
                    cycles.add(count.incrementAndGet());
                    return pause;
                },
                exitCode::get,
                waker,
                faults::add);
        return CompletableFuture.supplyAsync(thread::run);
    }

    @Test
    void aWakeUpInterruptsTheSleep() throws InterruptedException, ExecutionException, TimeoutException {
        CompletableFuture<Integer> running = start(LONG);
        assertThat(cycles.poll(60, TimeUnit.SECONDS)).isEqualTo(1);

        waker.run();

        assertThat(cycles.poll(60, TimeUnit.SECONDS)).isEqualTo(2);
        stop(running);
    }

    @Test
    void aWakeUpDuringACycleIsNotLost() throws InterruptedException, ExecutionException, TimeoutException {
        AgentThread thread = new AgentThread(
                () -> {
                    if (count.incrementAndGet() == 1) {
                        waker.run();
                    } else {
                        exitCode.set(Optional.of(3));
                    }
                    return LONG;
                },
                exitCode::get,
                waker,
                faults::add);

        assertThat(CompletableFuture.supplyAsync(thread::run).get(60, TimeUnit.SECONDS))
                .isEqualTo(3);
    }

    @Test
    void keepsSleepingWithoutAWakeUp() throws InterruptedException, ExecutionException, TimeoutException {
        CompletableFuture<Integer> running = start(LONG);
        assertThat(cycles.poll(60, TimeUnit.SECONDS)).isEqualTo(1);

        assertThat(cycles.poll(300, TimeUnit.MILLISECONDS)).isNull();
        stop(running);
    }

    @Test
    void anExceptionInACycleGoesToTheFaultHandlerAndStopsTheThread() {
        IllegalStateException broken = new IllegalStateException("broken");
        AgentThread thread = new AgentThread(
                () -> {
                    throw broken;
                },
                exitCode::get,
                waker,
                faults::add);

        assertThat(thread.run()).isEqualTo(1);
        assertThat(faults).containsExactly(broken);
    }

    private void stop(CompletableFuture<Integer> running)
            throws InterruptedException, ExecutionException, TimeoutException {
        exitCode.set(Optional.of(0));
        waker.run();
        assertThat(running.get(60, TimeUnit.SECONDS)).isZero();
    }
}
