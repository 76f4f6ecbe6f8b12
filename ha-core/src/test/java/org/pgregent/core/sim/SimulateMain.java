package org.pgregent.core.sim;

import java.time.Duration;
import java.util.ArrayList;
import java.util.EnumSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import java.util.stream.Stream;
import org.pgregent.core.decide.DecisionSites;

/** The main class of {@code bin/simulate}. */
final class SimulateMain {

    private SimulateMain() {}

    private static final class Options {
        private long seeds = 100;
        private long first = 1;
        private boolean trace;
        private boolean hashes;
        private boolean keepGoing;
        private boolean machineFreeze;
        private boolean generations;
        private boolean recoveries;
        private int nodes;
        private String mode = Mode.ANY;
        private int jobs = Runtime.getRuntime().availableProcessors();
        private int minutes = 10;
        private Mutant mutant = Mutant.NONE;
        private String mutantName = "";
        private final Set<Fault> faults = EnumSet.noneOf(Fault.class);
    }

    public static void main(String[] args) throws Exception {
        if (!List.of(args).contains("--unreached")) {
            System.exit(simulate(args));
        }
        int exitCode = (Integer) DecisionSites.run(SimulateMain.class, "simulate", (Object) args);
        System.out.println("Places in the rules that no seed reached: " + String.join(" ", DecisionSites.unreached()));
        System.out.println("Interruptions of a planned stop that no seed reached:");
        DecisionSites.unreachedCells().forEach(cell -> System.out.println("  " + cell));
        System.exit(exitCode);
    }

    private static int simulate(String[] args) {
        Options options;
        try {
            options = parse(args);
        } catch (IllegalArgumentException wrong) {
            System.err.println("simulate: " + wrong.getMessage() + "; see --help");
            return 2;
        }
        return run(options);
    }

    private static Options parse(String[] args) {
        Options options = new Options();
        for (int i = 0; i < args.length; i++) {
            switch (args[i]) {
                case "--seeds" -> options.seeds = number(args, ++i);
                case "--seed" -> options.first = number(args, ++i);
                case "--nodes" -> options.nodes = (int) number(args, ++i);
                case "--mode" -> options.mode = ++i < args.length ? args[i] : "?";
                case "--jobs" -> options.jobs = (int) number(args, ++i);
                case "--minutes" -> options.minutes = (int) number(args, ++i);
                case "--faults" ->
                    Stream.of((++i < args.length ? args[i] : "?").split(","))
                            .map(Fault::valueOf)
                            .forEach(options.faults::add);
                case "--trace" -> options.trace = true;
                case "--unreached" -> {}
                case "--hashes" -> options.hashes = true;
                case "--keep-going" -> options.keepGoing = true;
                case "--generations" -> options.generations = true;
                case "--recoveries" -> options.recoveries = true;
                case "--machine-freeze" -> options.machineFreeze = true;
                case "--mutant" -> mutant(options, ++i < args.length ? args[i] : "");
                default -> throw new IllegalArgumentException("unknown option " + args[i]);
            }
        }
        if (options.nodes != 0 && options.nodes != 3 && options.nodes != 5) {
            throw new IllegalArgumentException("--nodes must be 3 or 5");
        }
        // Reject an invalid --mode before any simulation starts.
        Mode.draw(options.first, options.mode);
        return options;
    }

    private static void mutant(Options options, String name) {
        options.mutantName = name;
        options.mutant = Mutants.named(name)
                .orElseThrow(() ->
                        new IllegalArgumentException("--mutant must be one of " + String.join(", ", Mutants.names())));
    }

    private static long number(String[] args, int index) {
        try {
            return Long.parseLong(args[index]);
        } catch (ArrayIndexOutOfBoundsException | NumberFormatException wrong) {
            throw new IllegalArgumentException(args[index - 1] + " requires a number");
        }
    }

    /**
     * Counts the invariant violations in runs with frozen machines. They do not fail the command, because no software
     * on a frozen machine can prevent them.
     */
    private static int count(Options options) {
        java.util.TreeMap<String, Integer> violations = new java.util.TreeMap<>();
        Runs runs = new Runs(options.jobs, seed -> simulation(options, seed).run());
        long next = options.first;
        long end = options.first + options.seeds;
        while (next < end) {
            Optional<Simulation.Result> failed = runs.untilFirstFailure(next, end - next, result -> {});
            failed.flatMap(Simulation.Result::violation)
                    .ifPresent(v -> violations.merge(v.invariant(), 1, Integer::sum));
            next = failed.map(f -> f.seed() + 1).orElse(end);
        }
        System.out.println(options.seeds + " seeds with machine freezes; violations by invariant: " + violations);
        return 0;
    }

    private static int run(Options options) {
        if (options.machineFreeze) {
            return count(options);
        }
        long began = System.nanoTime();
        Runs runs = new Runs(options.jobs, seed -> simulation(options, seed).run());
        long[] printed = {began};
        long[] sums = new long[8];
        List<Long> failedSeeds = new ArrayList<>();
        Predicate<Simulation.Result> wanted = result -> !options.keepGoing && options.mutant.isFoundIn(result);
        Optional<Simulation.Result> failed = runs.untilFirst(options.first, options.seeds, wanted, result -> {
            if (options.keepGoing && options.mutant.isFoundIn(result)) {
                failedSeeds.add(result.seed());
                System.out.println(result.report(0));
            }
            if (options.hashes) {
                System.out.printf("%d %x %x%n", result.seed(), result.traceHash(), result.decisionsHash());
            }
            if (options.trace && result.passed()) {
                result.trace().forEach(System.out::println);
            }
            sums[0]++;
            sums[1] += result.events();
            sums[2] += result.leaders();
            sums[3] += result.duplicateTimelineNodes();
            sums[4] += result.handOvers();
            sums[5] += result.handedOver();
            sums[6] += result.restarted();
            sums[7] += result.reinits();
            long now = System.nanoTime();
            if (now - printed[0] > TimeUnit.SECONDS.toNanos(2) && !options.trace && !options.hashes) {
                printed[0] = now;
                System.err.printf("%d seeds, %.1f per second%n", sums[0], sums[0] * 1e9 / (now - began));
            }
        });
        double seconds = (System.nanoTime() - began) / 1e9;
        if (failed.isPresent()) {
            String replay = options.mutantName.isEmpty() ? "" : " --mutant " + options.mutantName;
            System.out.println(failed.get().report(options.trace ? Integer.MAX_VALUE : 60)
                    + replay
                    + (options.generations ? " --generations" : "")
                    + (options.recoveries ? " --recoveries" : ""));
            return 1;
        }
        if (!failedSeeds.isEmpty()) {
            System.out.printf("%d of %d seeds failed: %s%n", failedSeeds.size(), sums[0], failedSeeds);
            return 1;
        }
        System.err.printf(
                "%d seeds of %d simulated minutes passed in %.1f s (%.1f per second); %d events, %d leader changes,"
                        + " %d of %d requested switchovers and failovers completed,"
                        + " %d requested restarts, %d requested reinits,"
                        + " %d nodes left on a duplicate timeline number%n",
                sums[0],
                options.minutes,
                seconds,
                sums[0] / seconds,
                sums[1],
                sums[2],
                sums[5],
                sums[4],
                sums[6],
                sums[7],
                sums[3]);
        return 0;
    }

    private static Simulation simulation(Options options, long seed) {
        Simulation simulation = Simulation.of(seed)
                .nodes(options.nodes)
                .mode(options.mode)
                .during(
                        options.machineFreeze ? java.util.EnumSet.allOf(Fault.class) : Fault.covered(),
                        Duration.ofMinutes(options.minutes))
                .converges(Duration.ofMinutes(3))
                .with(options.mutant)
                .losingTheMajority(options.recoveries || MajorityLoss.MUTANTS.contains(options.mutant))
                .replacingData(options.generations || GenerationMutants.ALL.contains(options.mutant))
                .keepingTheTrace(options.trace);
        return options.faults.isEmpty() ? simulation : simulation.focusedOn(options.faults, Duration.ofSeconds(10));
    }
}
