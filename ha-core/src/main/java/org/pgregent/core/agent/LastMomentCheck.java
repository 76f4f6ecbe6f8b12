package org.pgregent.core.agent;

import java.util.Optional;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.WriteRight;

/** Checks just before PostgreSQL becomes writable that the lease and the guard's deadline are still valid. */
interface LastMomentCheck {

    /** Returns the reason why PostgreSQL must not become writable, or empty if it may. */
    Optional<String> objection(WriteRight right, GuardView guard, long monotonicNanos);

    static Optional<String> rightAndGuard(WriteRight right, GuardView guard, long monotonicNanos) {
        if (right.isOverAt(monotonicNanos)) {
            return Optional.of("the lease has expired or is about to expire");
        }
        return guard.covers(right, monotonicNanos)
                ? Optional.empty()
                : Optional.of("the guard process has not acknowledged the deadline of the current lease");
    }
}
