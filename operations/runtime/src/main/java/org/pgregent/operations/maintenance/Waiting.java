package org.pgregent.operations.maintenance;

import java.time.Duration;
import java.util.function.BooleanSupplier;
import java.util.function.Consumer;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.FailedException;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.host.Deadline;
import org.pgregent.host.Quantities;

/** Waits for a state of the cluster, and shows the operator what is missing. */
record Waiting(Consumer<String> progress, Duration limit) {
    static final Duration POLL = Duration.ofMillis(300);

    interface Condition {
        /** Throws a {@link RefusedException} that says what is missing. Any other exception ends the wait. */
        void check() throws AdminException, InterruptedException;
    }

    static void require(boolean condition, String otherwise) throws RefusedException {
        if (!condition) {
            throw new RefusedException(otherwise);
        }
    }

    void until(Condition condition) throws AdminException, InterruptedException {
        until(condition, () -> false);
    }

    /** @param hasAdvanced restarts the time limit if it returns true */
    void until(Condition condition, BooleanSupplier hasAdvanced) throws AdminException, InterruptedException {
        Deadline deadline = Deadline.in(limit);
        while (true) {
            try {
                condition.check();
                return;
            } catch (RefusedException missing) {
                progress.accept("Waiting: " + missing.getMessage());
                if (hasAdvanced.getAsBoolean()) {
                    deadline = Deadline.in(limit);
                }
                if (!deadline.awaitNextAttempt(POLL)) {
                    throw new FailedException("no progress in " + Quantities.time(limit) + ": " + missing.getMessage()
                            + ". See 'regentctl health'");
                }
            }
        }
    }
}
