package org.pgregent.core.model;

import static java.util.Objects.requireNonNull;

import java.time.Instant;
import java.util.Optional;

/** A restart that an operator has scheduled. It is no longer needed if the postmaster's start time changes. */
public record RestartPlan(String at, RestartRequest request, Optional<Instant> postmasterStart) {

    public RestartPlan {
        requireNonNull(at, "at");
        requireNonNull(request, "request");
        requireNonNull(postmasterStart, "postmasterStart");
    }

    public Optional<Instant> dueAt() {
        return ScheduledTime.parse(at).flatMap(ScheduledTime::instant);
    }
}
