package org.pgregent.core.decide;

import java.util.Optional;

/**
 * The fencing state, which keeps PostgreSQL from accepting writes once this node may no longer be primary.
 *
 * @param mustStop PostgreSQL lost its permission to write and has not been seen stopped since
 * @param outageStopped PostgreSQL was stopped because of a DCS outage, so it may run read-only during that outage
 */
public record FencingMemory(boolean mustStop, boolean outageStopped, Optional<Long> guardTried, FailsafeMemory failsafe)
        implements Memory.Part {

    static final FencingMemory NONE = new FencingMemory(false, false, Optional.empty(), FailsafeMemory.NONE);

    FencingMemory updated(Situation s) {
        // PostgreSQL may still respond as a primary for a moment after the decision to stop it.
        boolean staysPrimary = s.postgres().isPrimary() && !mustStop;
        boolean runsWithDcs = s.cluster().reachable() && !s.postgres().isStopped();
        boolean outageOver = staysPrimary || runsWithDcs;
        return new FencingMemory(
                mustStop && s.node().mayBeWritable(),
                outageStopped && !outageOver,
                guardTried.filter(at -> !s.node().guard().alive()),
                failsafe.updated(s));
    }

    public FencingMemory stopping(boolean forAnOutage) {
        return new FencingMemory(true, forAnOutage || outageStopped, guardTried, failsafe);
    }

    public FencingMemory reprieved() {
        return new FencingMemory(false, outageStopped, guardTried, failsafe);
    }

    public FencingMemory triedGuardAt(long nanos) {
        return new FencingMemory(mustStop, outageStopped, Optional.of(nanos), failsafe);
    }

    public FencingMemory with(FailsafeMemory next) {
        return new FencingMemory(mustStop, outageStopped, guardTried, next);
    }
}
