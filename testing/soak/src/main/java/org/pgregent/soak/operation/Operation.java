package org.pgregent.soak.operation;

import java.time.Duration;
import java.util.function.BooleanSupplier;
import org.pgregent.soak.check.Violation;
import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;
import org.pgregent.soak.machine.CommandFailed;
import org.pgregent.soak.machine.Machine;

/**
 * One job of a DBA. An instance serves one step, and its methods are called in the order of their declaration. A fault
 * strikes only during {@link #run}.
 */
public abstract class Operation {
    private static final Duration REPETITION_DELAY = Duration.ofSeconds(15);
    private static final int ATTEMPTS_MAX = 5;

    final Cluster cluster;
    final Choices choices;

    /** The machine on which the operator is logged in. */
    final Machine terminal;

    Operation(Cluster cluster, Choices choices) {
        this.cluster = cluster;
        this.choices = choices;
        this.terminal = choices.of(cluster.running());
    }

    /** If this is true, the operation must succeed unless a fault strikes. */
    public boolean isPossible() {
        return true;
    }

    /** Creates the situation in which the operation is needed. */
    public void prepare() throws Exception {}

    /** Runs the commands, and throws {@link CommandFailed} if one fails. */
    public abstract void run() throws Exception;

    /**
     * Called if a command has failed, when the fault is repaired. Does what the manual requires after an interruption.
     */
    public void resume() throws Exception {}

    /** Does whatever else the cluster needs to become healthy. */
    public void finish() throws Exception {}

    /** Checks the effect, and cleans up. The cluster is healthy by then. */
    public void verify(boolean succeeded) throws Exception {}

    /**
     * Repeats the commands until they succeed. They may refuse while the cluster is still recovering from the fault.
     */
    void repeat() throws Exception {
        repeatUntil(() -> false);
    }

    /** Like {@link #repeat}, but also ends when the interrupted commands turn out to have had their effect. */
    void repeatUntil(BooleanSupplier done) throws Exception {
        for (int attempt = 1; ; attempt++) {
            Thread.sleep(REPETITION_DELAY.toMillis());
            try {
                if (!done.getAsBoolean()) {
                    run();
                }
                return;
            } catch (CommandFailed e) {
                if (attempt == ATTEMPTS_MAX) {
                    throw e;
                }
                cluster.cancelCommands();
                followAdvice(e);
            }
        }
    }

    /** Does what the error of a repeated command asks for. */
    void followAdvice(CommandFailed error) throws Exception {}

    static void require(boolean condition, String otherwise) {
        if (!condition) {
            throw new Violation(otherwise);
        }
    }
}
