package org.pgregent.core.port;

import java.time.Duration;
import java.util.function.BooleanSupplier;
import org.pgregent.core.model.Callback;
import org.pgregent.core.model.PostgresSettings;

public interface Scripts {

    Scripts NONE = new Scripts() {
        @Override
        public void runCallback(PostgresSettings settings, Callback callback) {
            // This implementation runs no callbacks.
        }

        @Override
        public void runPrePromote(PostgresSettings settings, Duration timeout) {
            // There is no pre_promote script, so promotion is always allowed.
        }

        @Override
        public void beforeStop(PostgresSettings settings, BooleanSupplier mustStopNow) {
            // There is no before_stop script.
        }
    };

    /**
     * Starts the event's callback, if configured, without waiting. Thread-safe. The previous callback is killed with
     * its child processes if it still runs. on_reload is tracked separately from the other callbacks.
     */
    void runCallback(PostgresSettings settings, Callback callback);

    /** Runs pre_promote, if configured, on the task thread. Throws if it fails or times out; interruptible. */
    void runPrePromote(PostgresSettings settings, Duration timeout) throws PostgresException, InterruptedException;

    /** Runs before_stop on the task thread, ignoring its exit status. Kills it once {@code mustStopNow} is true. */
    void beforeStop(PostgresSettings settings, BooleanSupplier mustStopNow) throws InterruptedException;
}
