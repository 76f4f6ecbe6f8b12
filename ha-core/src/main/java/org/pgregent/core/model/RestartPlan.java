package org.pgregent.core.model;

import java.time.Instant;
import java.util.Optional;

/** A restart that an operator has scheduled. It is no longer needed if the postmaster's start time changes. */
public record RestartPlan(String at, RestartRequest request, Optional<Instant> postmasterStart) {

    public Optional<Instant> dueAt() {
        return ScheduledTime.parse(at).flatMap(ScheduledTime::instant);
    }
}
