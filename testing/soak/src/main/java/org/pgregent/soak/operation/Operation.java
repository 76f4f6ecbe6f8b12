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

    /** Whether the cluster's state allows this operation. If so, it must succeed unless a fault is injected. */
    public boolean isPossible() {
        return true;
    }

    /** Creates the situation in which the operation is needed. */
    public void prepare() throws Exception {}

    /** Runs the commands, and throws {@link CommandFailed} if one fails. */
    public abstract void run() throws Exception;

    /**
     * Does what the manual requires after an interruption. It is called after the fault has been repaired, and only if
     * a command has failed.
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

    /** Like {@link #repeat}, but also stops once {@code done} reports that an earlier attempt has taken effect. */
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

    /** Follows the advice in the error message of a failed attempt, before the next attempt. */
    void followAdvice(CommandFailed error) throws Exception {}

    static void require(boolean condition, String otherwise) {
        if (!condition) {
            throw new Violation(otherwise);
        }
    }
}
