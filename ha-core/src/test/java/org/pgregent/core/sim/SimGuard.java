package org.pgregent.core.sim;

import java.time.Duration;
import java.util.Optional;

/**
 * The simulated guard process of a machine, which outlives the agent and kills PostgreSQL before the lease expires. The
 * agent sends it the lease deadline and a "kill margin". Unless a later deadline arrives, the guard sends SIGQUIT one
 * margin before the deadline, and SIGKILL half a margin before it.
 */
final class SimGuard {

    private static final long MILLI = 1_000_000L;
    private final SimCluster cluster;
    private final SimNode node;
    private final Scheduler scheduler;
    /** Enables a deliberate bug: the guard sends SIGQUIT only when the lease expires, instead of shortly before. */
    boolean waitsForTheDeadline;

    boolean assumedArmed;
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

    /** Returns a number that distinguishes this guard process from earlier ones on the same machine. */
    int number() {
        return number;
    }

    Optional<Long> deadlineNanos() {
        return alive ? deadline : Optional.empty();
    }

    Duration margin() {
        return Duration.ofNanos(marginNanos);
    }

    /**
     * Returns the time at which the agent itself must stop PostgreSQL. It lies twice as far before the lease deadline
     * as the guard's SIGQUIT.
     */
    Optional<Long> stopAtNanos() {
        return deadlineNanos().map(d -> d - 2 * marginNanos);
    }

    /**
     * Returns whether the guard process could fence this node if the agent failed now. The guard must be running and,
     * if PostgreSQL is a primary or being promoted, must know when the lease expires. The simulator crashes or freezes
     * the agent only while this is true.
     */
    boolean canFence() {
        return alive
                && (assumedArmed || deadline.isPresent() || !node.postgres().isPrimaryOrBecoming());
    }

    void start() {
        if (!alive) {
            alive = true;
            number++;
            deadline = Optional.empty();
            epoch++;
        }
    }

    void terminate() {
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
        scheduler.at(atQuit + randomNanos(20), () -> unlessNewer(now, this::sendSigquit));
        scheduler.at(atQuit + marginNanos / 2, () -> unlessNewer(now, this::sendSigkill));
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

    /** Sends SIGQUIT. PostgreSQL exits shortly afterwards, unless it hangs. */
    private void sendSigquit() {
        PgServer pg = node.postgres();
        if (pg.isAlive()) {
            cluster.trace().add(node.name(), "guard: SIGQUIT, the deadline is near");
            cluster.ledger().guardIntervened(node);
            if (pg.slowUntil <= scheduler.now()) {
                long took = 5 * MILLI + Math.floorMod(cluster.random().nextLong(), Math.max(1, marginNanos / 4));
                killAfter(took, pg.postmaster, "SIGQUIT from the guard");
            }
        }
    }

    /**
     * Terminates the postmaster after a delay, even if the deadline is extended meanwhile, because a signal cannot be
     * taken back.
     */
    private void killAfter(long nanos, long postmaster, String reason) {
        scheduler.after(
                nanos,
                () -> node.whenThawed(() -> {
                    if (node.postgres().postmaster == postmaster) {
                        node.postgres().kill(reason);
                    }
                }));
    }

    /**
     * Sends SIGKILL. PostgreSQL commits nothing from now on, but the kernel needs some time to tear down a large
     * process.
     */
    private void sendSigkill() {
        if (node.postgres().isAlive()) {
            cluster.trace().add(node.name(), "guard: SIGKILL");
            node.postgres().killedPostmaster = node.postgres().postmaster;
            killAfter(
                    randomNanos(Math.max(1, marginNanos / 2 / MILLI - 1)),
                    node.postgres().postmaster,
                    "SIGKILL from the guard");
        }
    }

    /**
     * Called when a postmaster starts. If the deadline has expired, the guard kills that postmaster shortly afterwards.
     */
    void sawPostmaster() {
        if (isExpired()) {
            long then = epoch;
            scheduler.after(
                    randomNanos(40),
                    () -> unlessNewer(
                            then, () -> node.postgres().kill("SIGKILL from the guard, the deadline has passed")));
        }
    }

    private long randomNanos(long millisMax) {
        return cluster.random().nextLong(Math.max(1, millisMax)) * MILLI + 1;
    }
}
