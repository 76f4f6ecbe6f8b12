package org.pgregent.core.agent;

import java.time.Duration;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.core.model.WriteRight;
import org.pgregent.core.port.Guard;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Sends deadlines to the guard process and remembers the one it has acknowledged. Used by the HA loop thread. */
final class GuardKeeper {

    private static final Logger LOG = LoggerFactory.getLogger(GuardKeeper.class);

    private final Guard guard;
    private final LeaseKeeper lease;
    private final FailsafeKeeper failsafe;
    private volatile GuardView acknowledged = GuardView.ABSENT;

    GuardKeeper(Guard guard, LeaseKeeper lease, FailsafeKeeper failsafe) {
        this.guard = guard;
        this.lease = lease;
        this.failsafe = failsafe;
    }

    /** Returns the guard's last acknowledged state. Thread-safe, as {@link LastMomentCheck} runs on a task thread. */
    GuardView acknowledged() {
        return acknowledged;
    }

    boolean isArmed() {
        return guard.observe().isArmed();
    }

    /** Whether the guard's deadline is that of the last lease renewal. */
    boolean hasLeaseDeadline() {
        GuardView seen = guard.observe();
        WriteRight right = lease.view().writeRight();
        return seen.isArmed() && !seen.endsBefore(right) && !seen.outlives(right);
    }

    boolean isDeadlineNear(long nanos, SafeTimes times) {
        return acknowledged.isNear(times, nanos) && !acknowledged.isNear(Duration.ZERO, nanos);
    }

    /** Whether the guard's deadline lets PostgreSQL run until that time without an extension. */
    boolean canWaitUntil(long nanos) {
        return acknowledged.covers(lease.view().writeRight(), nanos);
    }

    boolean restart(boolean leads) {
        boolean running = guard.ensure(commandTimeout(Duration.ofSeconds(2)));
        acknowledged = guard.observe();
        // In failsafe mode, extend the guard's deadline now; it could pass while the next HA cycle waits for the DCS.
        extend(acknowledged);
        return running && (!leads || !acknowledged.endsBefore(lease.view().writeRight()) || arm());
    }

    boolean disarm() {
        boolean disarmed = guard.disarm(commandTimeout(Duration.ofSeconds(1)));
        acknowledged = guard.observe();
        return disarmed;
    }

    /** Sends the current lease deadline to the guard. Returns true if the guard acknowledged it. */
    boolean arm() {
        return arm(lease.view().writeRight().or(failsafe.right()));
    }

    /** Extends the guard's deadline if failsafe mode lets this primary accept writes beyond it. */
    void extend(GuardView seen) {
        if (seen.alive() && seen.endsBefore(failsafe.right())) {
            arm(failsafe.right());
        }
    }

    private boolean arm(WriteRight right) {
        if (!right.exists()) {
            return false;
        }
        boolean armed =
                guard.arm(right.untilNanos(), right.times().killMargin(), commandTimeout(Duration.ofSeconds(1)));
        acknowledged = guard.observe();
        if (!armed) {
            LOG.warn("The guard did not acknowledge the new lease deadline and may kill PostgreSQL at the old one");
        }
        return armed;
    }

    private Duration commandTimeout(Duration limit) {
        Duration left = lease.left();
        return left.isZero() || left.compareTo(limit.multipliedBy(2)) > 0 ? limit : left.dividedBy(2);
    }
}
