package org.pgregent.soak;

import java.io.IOException;
import java.time.Instant;
import java.time.ZoneOffset;
import java.util.HashSet;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.FutureTask;
import java.util.stream.Stream;
import org.pgregent.soak.check.Growth;
import org.pgregent.soak.check.Period;
import org.pgregent.soak.check.Violation;
import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;
import org.pgregent.soak.cluster.Inspection;
import org.pgregent.soak.machine.CommandFailed;
import org.pgregent.soak.operation.Operation;
import org.pgregent.soak.operation.OperationType;

/** Runs steps on one cluster, and checks it after each. */
final class Soak {
    private final Cluster cluster;
    private final Inspection inspection;
    private final List<StepResult> results = new CopyOnWriteArrayList<>();
    private final Set<String> shownReports = new HashSet<>();
    private volatile Optional<StepResult.Strike> strike = Optional.empty();

    Soak(Cluster cluster) {
        this.cluster = cluster;
        this.inspection = new Inspection(cluster);
    }

    Cluster cluster() {
        return cluster;
    }

    Growth growth() {
        return inspection.growth();
    }

    List<StepResult> results() {
        return List.copyOf(results);
    }

    void begin() throws Exception {
        cluster.create();
        cluster.health().awaitHealthy();
        inspection.run();
    }

    void checkHealthReports() {
        List<String> wrong = cluster.falseReports();
        if (!wrong.isEmpty()) {
            throw new Violation(String.join("\n", wrong));
        }
    }

    List<OperationType> possibleOperations() {
        return Stream.of(OperationType.values())
                .filter(type -> type.create(cluster, new Choices(0)).isPossible())
                .toList();
    }

    /** Runs one step. Throws if a check fails, or if a command fails although no fault was injected. */
    void run(Step step) throws Exception {
        Instant began = Instant.now();
        System.out.printf("%tT  %-38s", began.atZone(ZoneOffset.UTC), step);
        cluster.site().log("===== " + step);
        strike = Optional.empty();
        StepResult.Outcome outcome = StepResult.Outcome.FAILED;
        try {
            outcome = carryOut(step);
        } finally {
            Period period = new Period(began, Instant.now());
            StepResult result = new StepResult(
                    step, period, outcome, strike, cluster.health().remedies(period));
            results.add(result);
            System.out.printf(
                    "%-12s %4d s  %s%n", Step.label(outcome), period.length().toSeconds(), result.remarks());
            cluster.falseReports().stream().filter(shownReports::add).forEach(System.out::println);
        }
    }

    private StepResult.Outcome carryOut(Step step) throws Exception {
        if (step.operation().isEmpty()) {
            inject(step);
            cluster.health().awaitHealthy();
            inspection.run();
            return StepResult.Outcome.COMPLETED;
        }
        Operation operation = step.operation().get().create(cluster, new Choices(step.variant()));
        if (!operation.isPossible()) {
            return StepResult.Outcome.SKIPPED;
        }
        operation.prepare();
        boolean succeeded = runUnderFault(operation, step);
        if (!succeeded) {
            cluster.cancelCommands();
            operation.resume();
        }
        operation.finish();
        cluster.health().awaitHealthy();
        operation.verify(succeeded);
        inspection.run();
        return succeeded ? StepResult.Outcome.COMPLETED : StepResult.Outcome.INTERRUPTED;
    }

    /** Runs the operation during a fault, and waits for the repair. Returns false if the fault made a command fail. */
    private boolean runUnderFault(Operation operation, Step step) throws Exception {
        FutureTask<Void> fault = new FutureTask<>(() -> {
            inject(step);
            return null;
        });
        new Thread(fault, "fault").start();
        try {
            operation.run();
        } catch (CommandFailed e) {
            Instant failed = Instant.now();
            fault.get();
            if (strike.isEmpty() || failed.isBefore(strike.get().period().from())) {
                throw e;
            }
            return false;
        }
        fault.get();
        return true;
    }

    private void inject(Step step) throws IOException, InterruptedException {
        if (step.fault().isEmpty()) {
            return;
        }
        // The fault needs its own random generator, because it runs concurrently with the operation.
        Choices choices = new Choices(-step.variant());
        choices.pause(1, step.operation().map(type -> type.usualSeconds).orElse(1));
        Instant began = Instant.now();
        cluster.site().log("----- " + Step.label(step.fault().get()));
        strike = step.fault()
                .get()
                .strike(cluster, choices)
                .map(description -> new StepResult.Strike(new Period(began, Instant.now()), description));
        cluster.site().log("----- repaired");
    }
}
