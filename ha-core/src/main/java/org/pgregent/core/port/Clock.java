package org.pgregent.core.port;

import java.time.Instant;

public interface Clock {

    /**
     * Returns the time of a clock that never jumps or stops, even during system suspend. The guard reads the same
     * clock. It is never ahead of the true time, so a lease deadline computed from it errs on the early side.
     */
    long monotonicNanos();

    Instant wall();
}
