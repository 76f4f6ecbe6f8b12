package org.pgregent.core.sim;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.port.Guard;

/**
 * An agent's connection to the simulated guard process on its machine. The agent sends the lease deadline over it, and
 * the guard kills PostgreSQL before the last deadline that it acknowledged.
 */
final class SimGuardClient extends SimPort implements Guard {

    private static final long MILLI = 1_000_000L;
    private final SimGuard guard;
    private Optional<Long> acknowledged = Optional.empty();
    private int connectedGuard = -1;

    private Duration margin = Duration.ZERO;

    SimGuardClient(SimNode node, SimProcess process) {
        super(node, process);
        this.guard = node.guard();
    }

    @Override
    public GuardView observe() {
        requireAlive();
        return isConnected() ? new GuardView(true, acknowledged, margin, false) : GuardView.ABSENT;
    }

    @Override
    public boolean ensure(Duration timeout) {
        SimThread thread = enter("guard: ensure", 30 * MILLI);
        if (!guard.isAlive()) {
            guard.start();
            cluster.trace().add(node.name(), "guard: started");
            // Send the last lease deadline to the restarted guard immediately, because this agent may hang before it
            // sends the next deadline.
            acknowledged.ifPresent(last -> guard.arm(last, margin));
        }
        connectedGuard = guard.number();
        margin = guard.margin();
        acknowledged = guard.deadlineNanos();
        leave(thread, "guard: ensured");
        return true;
    }

    @Override
    public boolean arm(long deadlineNanos, Duration killMargin, Duration timeout) {
        SimThread thread = enter("guard: arm", 3 * MILLI);
        boolean armed = isConnected() && guard.arm(deadlineNanos, killMargin);
        if (armed) {
            acknowledged = Optional.of(deadlineNanos);
            margin = killMargin;
        } else {
            acknowledged = guard.deadlineNanos();
        }
        leave(thread, "guard: armed");
        return armed && isConnected();
    }

    /** Returns whether the guard that this agent last connected to is still running. */
    private boolean isConnected() {
        return guard.isAlive() && guard.number() == connectedGuard;
    }

    @Override
    public boolean disarm(Duration timeout) {
        SimThread thread = enter("guard: disarm", 3 * MILLI);
        boolean done = isConnected() && guard.disarm();
        acknowledged = guard.deadlineNanos();
        leave(thread, "guard: disarmed");
        return done;
    }

    @Override
    public void quit(Duration timeout) {
        SimThread thread = enter("guard: quit", 3 * MILLI);
        if (isConnected()) {
            guard.terminate();
        }
        leave(thread, "guard: exited");
    }
}
