package org.pgregent.core.agent;

import java.time.Duration;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.core.model.WriteRight;
import org.pgregent.core.port.Deadman;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Talks to the guard, and keeps what it has acknowledged. Used by the agent's thread. */
final class GuardKeeper {

    private static final Logger LOG = LoggerFactory.getLogger(GuardKeeper.class);

    private final Deadman deadman;
    private final LeaseKeeper lease;
    private final FailsafeKeeper failsafe;
    private volatile GuardView acknowledged = GuardView.ABSENT;

    GuardKeeper(Deadman deadman, LeaseKeeper lease, FailsafeKeeper failsafe) {
        this.deadman = deadman;
        this.lease = lease;
        this.failsafe = failsafe;
    }

    /** What the guard last acknowledged; for the last-moment check, on any thread. */
    GuardView acknowledged() {
        return acknowledged;
    }

    boolean isArmed() {
        return deadman.observe().isArmed();
    }

    boolean isAboutToEnd(long nanos, SafeTimes times) {
        return acknowledged.isNear(times.stopMargin(), nanos) && !acknowledged.isNear(Duration.ZERO, nanos);
    }

    boolean restart(boolean leads) {
        boolean there = deadman.ensure(inTime(Duration.ofSeconds(2)));
        acknowledged = deadman.observe();
        // The next HA cycle may wait for the DCS beyond the deadline that the new guard has inherited.
        extend(acknowledged);
        return there && (!leads || !acknowledged.endsBefore(lease.view().writeRight()) || arm());
    }

    boolean disarm() {
        boolean disarmed = deadman.disarm(inTime(Duration.ofSeconds(1)));
        acknowledged = deadman.observe();
        return disarmed;
    }

    /** Tells the guard the deadline of the lease as last renewed. True once it has acknowledged. */
    boolean arm() {
        return arm(lease.view().writeRight().or(failsafe.right()));
    }

    /** Tells the guard the deadline of the last failsafe round, if that is later than the one it has. */
    void extend(GuardView seen) {
        if (seen.alive() && seen.endsBefore(failsafe.right())) {
            arm(failsafe.right());
        }
    }

    private boolean arm(WriteRight right) {
        if (!right.exists()) {
            return false;
        }
        boolean armed = deadman.arm(right.untilNanos(), right.times().killMargin(), inTime(Duration.ofSeconds(1)));
        acknowledged = deadman.observe();
        if (!armed) {
            LOG.warn("the guard did not acknowledge the deadline");
        }
        return armed;
    }

    /** Talking to the guard may take this long, but never so long that a lease in hand runs out over it. */
    private Duration inTime(Duration most) {
        Duration left = lease.left();
        return left.isZero() || left.compareTo(most.multipliedBy(2)) > 0 ? most : left.dividedBy(2);
    }
}
