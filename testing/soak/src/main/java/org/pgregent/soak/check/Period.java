package org.pgregent.soak.check;

import java.time.Duration;
import java.time.Instant;

/** A span of time. All machines of a soak share one clock. */
public record Period(Instant from, Instant until) {

    public boolean contains(Instant time) {
        return !time.isBefore(from) && !time.isAfter(until);
    }

    public boolean overlaps(Period other) {
        return from.isBefore(other.until) && other.from.isBefore(until);
    }

    public Period widenedBy(Duration margin) {
        return new Period(from.minus(margin), until.plus(margin));
    }

    public Duration length() {
        return Duration.between(from, until);
    }

    @Override
    public String toString() {
        return "from " + from + " to " + until;
    }
}
