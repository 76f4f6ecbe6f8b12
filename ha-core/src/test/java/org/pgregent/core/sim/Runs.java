package org.pgregent.core.sim;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.LongFunction;
import java.util.function.Predicate;

/**
 * Runs many seeds, a few in parallel. Each simulation uses one core at most, because only one of its threads runs at a
 * time.
 */
final class Runs {

    private final int jobs;
    private final LongFunction<Simulation.Result> simulation;

    Runs(int jobs, LongFunction<Simulation.Result> simulation) {
        this.jobs = Math.max(1, jobs);
        this.simulation = simulation;
    }

    /** The state that the worker threads share during one call of {@link #untilFirst}. */
    private final class Sweep {
        private final long end;
        private final Predicate<Simulation.Result> wanted;
        private final Consumer<Simulation.Result> each;
        private final TreeMap<Long, Simulation.Result> waiting = new TreeMap<>();
        private long next;
        private long reported;
        private Optional<Simulation.Result> found = Optional.empty();
        private Optional<Throwable> broken = Optional.empty();

        Sweep(long first, long count, Predicate<Simulation.Result> wanted, Consumer<Simulation.Result> each) {
            this.next = first;
            this.reported = first;
            this.end = first + count;
            this.wanted = wanted;
            this.each = each;
        }

        synchronized Optional<Long> take() {
            return found.isPresent() || broken.isPresent() || next >= end ? Optional.empty() : Optional.of(next++);
        }

        synchronized void give(Simulation.Result result) {
            waiting.put(result.seed(), result);
            while (found.isEmpty() && waiting.containsKey(reported)) {
                Simulation.Result first = waiting.remove(reported++);
                each.accept(first);
                found = Optional.of(first).filter(wanted);
            }
        }

        synchronized void breaks(Throwable reason) {
            broken = Optional.of(reason);
        }

        void work() {
            try {
                for (Optional<Long> seed = take(); seed.isPresent(); seed = take()) {
                    give(simulation.apply(seed.get()));
                }
            } catch (Throwable reason) {
                breaks(reason);
            }
        }
    }

    Optional<Simulation.Result> untilFirstFailure(long first, long count, Consumer<Simulation.Result> each) {
        return untilFirst(first, count, result -> !result.passed(), each);
    }

    /**
     * Returns the result with the lowest seed that matches {@code wanted}, even if a higher seed finished earlier.
     * {@code each} also receives the results in seed order.
     */
    Optional<Simulation.Result> untilFirst(
            long first, long count, Predicate<Simulation.Result> wanted, Consumer<Simulation.Result> each) {
        Sweep sweep = new Sweep(first, count, wanted, each);
        List<Thread> threads = new ArrayList<>();
        for (int i = 0; i < jobs; i++) {
            Thread thread = new Thread(sweep::work, "simulation-" + i);
            thread.start();
            threads.add(thread);
        }
        for (Thread thread : threads) {
            try {
                thread.join();
            } catch (InterruptedException interrupted) {
                Thread.currentThread().interrupt();
                throw new IllegalStateException("interrupted while simulating", interrupted);
            }
        }
        sweep.broken.ifPresent(reason -> {
            throw new IllegalStateException(reason);
        });
        return sweep.found;
    }
}
