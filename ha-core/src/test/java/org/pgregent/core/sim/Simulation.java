package org.pgregent.core.sim;

import java.time.Duration;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.UnaryOperator;

/**
 * Runs one seed: the cluster forms, faults happen while the invariants are checked after every event, all faults end,
 * and then the cluster must be healthy again within a given time.
 *
 * <pre>{@code
 * Simulation.of(seed).nodes(3).during(Fault.covered(),
 * Duration.ofMinutes(10)).converges(Duration.ofSeconds(180)).run(); }</pre>
 */
final class Simulation {

    private static final long SECOND = 1_000_000_000L;
    private static final Duration FORMING_MAX = Duration.ofMinutes(2);

    /**
     * The result of one simulation run.
     *
     * @param violation the violated invariant, if any
     * @param decisionsHash a hash of the node, action and time of every decision, without the reasons
     * @param endedAt the simulated time at the end of the run
     * @param handOvers how often a leader released its key at an operator's request
     * @param handedOver how many of those handovers made another node the primary
     * @param duplicateTimelineNodes the number of nodes that needed an operator at the end, because two promotions used
     *     the same timeline number
     * @param restarted the number of restarts that were reported as successful
     * @param reinits the number of data directories that were reinitialized at an operator's request
     * @param rules the descriptions of the rules that made at least one decision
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
            int duplicateTimelineNodes,
            int restarted,
            int reinits,
            Set<String> rules) {

        boolean passed() {
            return violation.isEmpty();
        }

        /**
         * Returns a readable report: the violation, the last trace lines before it, and the command that replays the
         * run.
         */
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
    private boolean replacesData;
    private boolean losesMajority;
    private Mutant mutant = Mutant.NONE;
    private Optional<SimAgent.Factory> maker = Optional.empty();

    private Simulation(long seed) {
        this.seed = seed;
    }

    static Simulation of(long seed) {
        return new Simulation(seed);
    }

    /** Sets the number of nodes. With zero, the seed determines whether there are three or five. */
    Simulation nodes(int count) {
        nodes = count;
        return this;
    }

    /**
     * Restricts which synchronous_mode and failsafe_mode settings the seed may choose for the cluster.
     *
     * @param wanted comma-separated constraints, such as {@code quorum,strict}; see {@link Mode#draw}
     */
    Simulation mode(String wanted) {
        mode = wanted;
        return this;
    }

    Simulation during(Set<Fault> allowed, Duration time) {
        faults = allowed;
        faultTime = time;
        return this;
    }

    /** Injects exactly the given faults, at the given mean interval, instead of those that the seed selects. */
    Simulation focusedOn(Set<Fault> only, Duration gap) {
        focus = drawn -> drawn.with(only, gap);
        return this;
    }

    /** Adds restores and upgrades, and restricts the faults to those that go with them. */
    Simulation replacingData(boolean on) {
        replacesData = on;
        return this;
    }

    /** Runs {@link MajorityLoss} instead of the usual faults. */
    Simulation losingTheMajority(boolean on) {
        losesMajority = on;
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

    Simulation running(SimAgent.Factory agents) {
        maker = Optional.of(agents);
        return this;
    }

    Result run() {
        Setup setup = focus.apply(
                Setup.draw(seed, Mode.draw(seed, mode), nodes, replacesData ? GenerationChanges.FAULTS : faults));
        if (replacesData) {
            Set<Fault> all = EnumSet.of(Fault.NODE_CRASH);
            all.addAll(setup.faults());
            setup = setup.with(all, setup.meanGap().multipliedBy(2));
        }
        SimCluster cluster = new SimCluster(setup, maker.orElse(mutant.agents()::apply), mutant, keepTrace);
        Optional<Violation> violation = Optional.empty();
        try {
            runPhases(cluster);
        } catch (Violation broken) {
            cluster.dcs().dump(line -> cluster.trace().add("dcs", line));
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
                cluster.failoverRequests().handovers(),
                cluster.failoverRequests().completed(),
                cluster.duplicateTimelineNodes(),
                cluster.nodeRequests().restarted(),
                cluster.nodeRequests().reinits(),
                cluster.rulesThatDecided());
    }

    private static Violation unexpected(IllegalStateException broken) {
        Violation violation = new Violation(Invariant.NOTHING_IS_THROWN, broken.getMessage());
        violation.initCause(broken);
        return violation;
    }

    private void runPhases(SimCluster cluster) {
        Scheduler scheduler = cluster.scheduler();
        mutant.world().accept(cluster);
        cluster.majorityLoss().possible = losesMajority;
        cluster.begin();
        if (losesMajority) {
            awaitConvergence(cluster, FORMING_MAX, "startup");
            cluster.majorityLoss().run();
            return;
        }
        if (replacesData) {
            cluster.generations().begin();
        }
        cluster.failsafe().scheduleModeToggles();
        if (cluster.setup().faultsFromStart()) {
            cluster.faults().begin();
        } else {
            awaitConvergence(cluster, FORMING_MAX, "startup");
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
            awaitConvergence(cluster, converges.get(), "all faults were cleared");
        }
    }

    private void heal(SimCluster cluster) {
        cluster.faults().healAll();
        if (!replacesData) {
            cluster.operator().emptyForeignDataDirectories();
        }
        boolean[] resumed = {false};
        cluster.operator().resumeCarefully(() -> resumed[0] = true);
        while (!resumed[0]
                || cluster.otherSite().isMoving()
                || cluster.setbacks().isUnderWay()) {
            cluster.scheduler().runUntil(cluster.scheduler().now() + SECOND);
        }
    }

    /** Runs until the cluster has been healthy for 3 s in a row, and fails if that takes longer than {@code within}. */
    private void awaitConvergence(SimCluster cluster, Duration within, String phase) {
        Scheduler scheduler = cluster.scheduler();
        long began = scheduler.now();
        int healthyChecks = 0;
        boolean operatorIntervened = false;
        while (healthyChecks < 12) {
            scheduler.runUntil(scheduler.now() + SECOND / 4);
            healthyChecks = cluster.hasConverged() ? healthyChecks + 1 : 0;
            if (!operatorIntervened && healthyChecks == 0 && scheduler.now() - began > within.toNanos() / 2) {
                operatorIntervened = true;
                cluster.reinitializeDuplicateTimelines();
            }
            if (operatorIntervened && healthyChecks == 0) {
                cluster.failoverRequests().failOverIfVotersCannotOpen();
            }
            if (scheduler.now() - began > within.toNanos() && healthyChecks == 0) {
                throw new Violation(
                        Invariant.CONVERGES,
                        within.toSeconds() + " s after " + phase + ": "
                                + cluster.healthProblem().orElse(""));
            }
        }
        cluster.trace().add("all", "the cluster is healthy after " + (scheduler.now() - began) / SECOND + " s");
    }
}
