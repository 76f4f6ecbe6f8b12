package org.pgregent.core.sim;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.UnaryOperator;

/**
 * Runs one seed: the cluster forms, faults happen while the invariants are checked after every event, all faults end, and then
 * the cluster must be healthy again within a given time.
 *
 * <pre>{@code
 * Simulation.of(seed).nodes(3).during(Fault.covered(), Duration.ofMinutes(10)).converges(Duration.ofSeconds(180)).run();
 * }</pre>
 */
final class Simulation {

    private static final long SECOND = 1_000_000_000L;
    private static final Duration FORMING_MAX = Duration.ofMinutes(2);

    /**
     * @param violation the broken invariant, if any
     * @param decisionsHash over which node decided what and when, without the reasons
     * @param endedAt simulated time
     * @param handOvers how often a leader released its key because an operator ordered it
     * @param handedOver how often another node was primary after that
     * @param twins nodes that waited for an operator at the end, because two promotions had taken the same timeline number
     * @param restarted how many restarts were reported as successful
     * @param copies how many data folders were copied anew by order
     * @param rules the sentences of the rules that made at least one decision
     */
    record Result(
            long seed,
            Setup setup,
            Optional<Violation> violation,
            long traceHash,
            long decisionsHash,
            List<String> trace,
            Duration endedAt,
            long events,
            long acknowledged,
            int leaders,
            int handOvers,
            int handedOver,
            int twins,
            int restarted,
            int copies,
            Set<String> rules) {

        boolean passed() {
            return violation.isEmpty();
        }

        /** Describes the failure for people: what broke, the last lines before it, and how to run it again. */
        String report(int lines) {
            StringBuilder text = new StringBuilder(
                    "seed " + seed + ": " + violation.map(Throwable::getMessage).orElse("passed") + "\n");
            text.append(setup).append('\n');
            trace.subList(Math.max(0, trace.size() - lines), trace.size())
                    .forEach(line -> text.append(line).append('\n'));
            return text.append("replay: bin/simulate --seed ")
                    .append(seed)
                    .append(" --seeds 1 --nodes ")
                    .append(setup.nodes())
                    .append(" --mode ")
                    .append(setup.mode())
                    .append(" --trace")
                    .toString();
        }
    }

    private final long seed;
    private int nodes;
    private String mode = Mode.ANY;
    private Set<Fault> faults = Fault.covered();
    private Duration faultTime = Duration.ofMinutes(10);
    private Optional<Duration> converges = Optional.empty();
    private UnaryOperator<Setup> focus = UnaryOperator.identity();
    private boolean keepTrace;
    private Mutant mutant = Mutant.NONE;
    private Optional<SimAgent.Maker> maker = Optional.empty();

    private Simulation(long seed) {
        this.seed = seed;
    }

    static Simulation of(long seed) {
        return new Simulation(seed);
    }

    /** With zero, the seed draws three or five nodes. */
    Simulation nodes(int count) {
        nodes = count;
        return this;
    }

    /** @param wanted as for {@link Mode#draw} */
    Simulation mode(String wanted) {
        mode = wanted;
        return this;
    }

    Simulation during(Set<Fault> allowed, Duration time) {
        faults = allowed;
        faultTime = time;
        return this;
    }

    /** Injects exactly these faults, at this mean interval, instead of those that the seed draws. */
    Simulation focusedOn(Set<Fault> only, Duration gap) {
        focus = drawn -> drawn.with(only, gap);
        return this;
    }

    Simulation converges(Duration within) {
        converges = Optional.of(within);
        return this;
    }

    Simulation keepingTheTrace(boolean all) {
        keepTrace = all;
        return this;
    }

    Simulation with(Mutant mistake) {
        mutant = mistake;
        return this;
    }

    Simulation running(SimAgent.Maker agents) {
        maker = Optional.of(agents);
        return this;
    }

    Result run() {
        Setup setup = focus.apply(Setup.draw(seed, Mode.draw(seed, mode), nodes, faults));
        SimCluster cluster = new SimCluster(setup, maker.orElse(mutant.agents()::apply), mutant, keepTrace);
        Optional<Violation> violation = Optional.empty();
        try {
            live(cluster);
        } catch (Violation broken) {
            cluster.store().dump(line -> cluster.trace().add("store", line));
            cluster.trace().add("!!!", broken.getMessage());
            violation = Optional.of(broken);
        } catch (IllegalStateException broken) {
            cluster.trace().add("!!!", broken.getMessage());
            violation = Optional.of(unexpected(broken));
        } finally {
            cluster.scheduler().close();
        }
        return new Result(
                seed,
                setup,
                violation,
                cluster.trace().hash(),
                cluster.decisions().hash(),
                cluster.trace().lines(),
                Duration.ofNanos(cluster.scheduler().now()),
                cluster.scheduler().events(),
                cluster.ledger().acknowledgedCount(),
                cluster.ledger().leaderCount(),
                cluster.orders().handOvers(),
                cluster.orders().completed(),
                cluster.twins(),
                cluster.operations().restarted(),
                cluster.operations().copies(),
                cluster.rulesThatDecided());
    }

    private static Violation unexpected(IllegalStateException broken) {
        Violation violation = new Violation(Invariant.NOTHING_IS_THROWN, broken.getMessage());
        violation.initCause(broken);
        return violation;
    }

    private void live(SimCluster cluster) {
        Scheduler scheduler = cluster.scheduler();
        mutant.world().accept(cluster);
        cluster.begin();
        cluster.failsafe().switchTheModeNowAndThen();
        if (cluster.setup().faultsFromStart()) {
            cluster.faults().begin();
        } else {
            awaitConvergence(cluster, FORMING_MAX, "forming");
            cluster.ledger().settled();
            cluster.faults().begin();
        }
        long end = scheduler.now() + faultTime.toNanos();
        while (scheduler.now() < end) {
            scheduler.runUntil(Math.min(end, scheduler.now() + 10 * SECOND));
        }
        if (converges.isPresent()) {
            cluster.faults().end();
            heal(cluster);
            awaitConvergence(cluster, converges.get(), "healing");
        }
    }

    private void heal(SimCluster cluster) {
        cluster.faults().healWorld();
        cluster.operator().endsLaterMode();
        cluster.operator().emptiesForeignFolders();
        boolean[] resumed = {false};
        cluster.operator().resumeCarefully(() -> resumed[0] = true);
        while (!resumed[0]) {
            cluster.scheduler().runUntil(cluster.scheduler().now() + SECOND);
        }
    }

    /** The cluster must stay healthy for a few seconds. */
    private void awaitConvergence(SimCluster cluster, Duration within, String phase) {
        Scheduler scheduler = cluster.scheduler();
        long began = scheduler.now();
        int right = 0;
        boolean helped = false;
        while (right < 12) {
            scheduler.runUntil(scheduler.now() + SECOND / 4);
            right = cluster.hasConverged() ? right + 1 : 0;
            if (!helped && right == 0 && scheduler.now() - began > within.toNanos() / 2) {
                helped = true;
                cluster.reinitializeTwins();
            }
            if (scheduler.now() - began > within.toNanos() && right == 0) {
                throw new Violation(
                        Invariant.CONVERGES,
                        within.toSeconds() + " s after " + phase + ": "
                                + cluster.missing().orElse(""));
            }
        }
        cluster.trace().add("all", "converged within " + (scheduler.now() - began) / SECOND + " s");
    }
}
