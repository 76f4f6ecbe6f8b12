package org.pgregent.core.sim;

import java.time.Duration;
import java.util.Optional;

/**
 * The guard process of a machine. It outlives the agent. From D - G on it ends every postmaster of the data folder until it gets
 * a newer deadline: with SIGQUIT at D - G, with SIGKILL from D - G/2.
 */
final class SimGuard {

    private static final long MILLI = 1_000_000L;
    private final SimCluster cluster;
    private final SimNode node;
    private final Scheduler scheduler;
    /** Set by mutants. */
    boolean waitsForTheDeadline;

    boolean believed;
    boolean diesWithTheAgent;
    final SimWatchdog watchdog;

    private boolean alive;
    private Optional<Long> deadline = Optional.empty();
    private long marginNanos;
    private long epoch;
    private int number;

    SimGuard(SimNode node) {
        this.node = node;
        this.watchdog = new SimWatchdog(node);
        this.cluster = node.cluster();
        this.scheduler = cluster.scheduler();
    }

    boolean isAlive() {
        return alive;
    }

    /** Distinguishes this guard from earlier ones on the same machine. */
    int number() {
        return number;
    }

    Optional<Long> deadlineNanos() {
        return alive ? deadline : Optional.empty();
    }

    /** D - B for the deadline D that the guard knows. B is twice the kill margin G. */
    Optional<Long> stopAtNanos() {
        return deadlineNanos().map(d -> d - 2 * marginNanos);
    }

    /** The guard runs, and it is armed if its PostgreSQL is primary or being promoted. So the machine survives one more fault. */
    boolean isSound() {
        return alive && (believed || deadline.isPresent() || !node.postgres().isPrimaryOrBecoming());
    }

    void start() {
        if (!alive) {
            alive = true;
            number++;
            deadline = Optional.empty();
            epoch++;
        }
    }

    void end() {
        alive = false;
        deadline = Optional.empty();
        epoch++;
    }

    boolean arm(long deadlineNanos, Duration margin) {
        if (!alive) {
            return false;
        }
        deadline = Optional.of(deadlineNanos);
        marginNanos = margin.toNanos();
        long now = ++epoch;
        watchdog.resetAt(node.clock().trueTime(deadlineNanos) - marginNanos / 4);
        long atQuit = node.clock().trueTime(deadlineNanos) - (waitsForTheDeadline ? 0 : marginNanos);
        scheduler.at(atQuit + chance(20), () -> unlessNewer(now, this::ask));
        scheduler.at(atQuit + marginNanos / 2, () -> unlessNewer(now, this::insist));
        return true;
    }

    boolean disarm() {
        if (!alive) {
            return false;
        }
        deadline = Optional.empty();
        watchdog.stop();
        epoch++;
        return true;
    }

    private boolean isExpired() {
        return alive && deadline.isPresent() && node.clock().monotonicNanos() - (deadline.get() - marginNanos) >= 0;
    }

    private void unlessNewer(long then, Runnable action) {
        node.whenThawed(() -> {
            if (epoch == then && alive) {
                action.run();
            }
        });
    }

    /** SIGQUIT: PostgreSQL ends soon, unless it hangs. */
    private void ask() {
        PgServer pg = node.postgres();
        if (pg.isAlive()) {
            cluster.trace().add(node.name(), "guard: SIGQUIT, the deadline is near");
            cluster.ledger().guardHadTo(node);
            if (pg.slowUntil <= scheduler.now()) {
                long took = 5 * MILLI + Math.floorMod(cluster.chance().nextLong(), Math.max(1, marginNanos / 4));
                endAfter(took, pg.postmaster, "SIGQUIT of the guard");
            }
        }
    }

    /** A newer deadline does not take back a signal that was sent. */
    private void endAfter(long nanos, long postmaster, String why) {
        scheduler.after(
                nanos,
                () -> node.whenThawed(() -> {
                    if (node.postgres().postmaster == postmaster) {
                        node.postgres().kill(why);
                    }
                }));
    }

    /** SIGKILL: PostgreSQL commits nothing from now on, but the kernel needs a while to clear away a large process. */
    private void insist() {
        if (node.postgres().isAlive()) {
            cluster.trace().add(node.name(), "guard: SIGKILL");
            node.postgres().killedPostmaster = node.postgres().postmaster;
            endAfter(
                    chance(Math.max(1, marginNanos / 2 / MILLI - 1)),
                    node.postgres().postmaster,
                    "SIGKILL of the guard");
        }
    }

    /** A postmaster was started. If the deadline is over, the guard ends it soon. */
    void sawPostmaster() {
        if (isExpired()) {
            long then = epoch;
            scheduler.after(
                    chance(40),
                    () -> unlessNewer(then, () -> node.postgres().kill("SIGKILL of the guard, the deadline is over")));
        }
    }

    private long chance(long millisMax) {
        return cluster.chance().nextLong(Math.max(1, millisMax)) * MILLI + 1;
    }
}
