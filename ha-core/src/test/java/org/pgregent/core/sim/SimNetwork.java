package org.pgregent.core.sim;

import java.util.SplittableRandom;

/**
 * The simulated network: tracks connectivity in each direction and the message latency. Nodes are addressed by index,
 * and the last index is the DCS.
 */
final class SimNetwork {

    private final Scheduler scheduler;
    private final SplittableRandom random;
    private final long[][] cutUntil;
    private final int dcs;
    private long slowUntil;
    private long dcsSlowUntil;
    private long dcsRoundTrip;

    SimNetwork(Scheduler scheduler, SplittableRandom random, int nodes) {
        this.scheduler = scheduler;
        this.random = random;
        this.dcs = nodes;
        this.cutUntil = new long[nodes + 1][nodes + 1];
    }

    int dcs() {
        return dcs;
    }

    void cut(int from, int to, long until) {
        cutUntil[from][to] = Math.max(cutUntil[from][to], until);
    }

    void slow(long until) {
        slowUntil = until;
    }

    void slowDcs(long roundTrip, long until) {
        dcsRoundTrip = roundTrip;
        dcsSlowUntil = until;
    }

    /** Returns the delay in nanoseconds that a slow DCS currently adds to each round trip. */
    long dcsDelay() {
        return dcsSlowUntil > scheduler.now() ? dcsRoundTrip : 0;
    }

    void heal() {
        dcsSlowUntil = 0;
        slowUntil = 0;
        for (long[] row : cutUntil) {
            java.util.Arrays.fill(row, 0);
        }
    }

    boolean open(int from, int to) {
        return from == to || cutUntil[from][to] <= scheduler.now();
    }

    boolean openBothWays(int one, int other) {
        return open(one, other) && open(other, one);
    }

    boolean anyCut() {
        for (long[] row : cutUntil) {
            for (long until : row) {
                if (until > scheduler.now()) {
                    return true;
                }
            }
        }
        return false;
    }

    /** Returns a random message latency in nanoseconds: usually about 1 ms, and up to 3 s while the network is slow. */
    long latency() {
        if (slowUntil > scheduler.now() && random.nextInt(3) == 0) {
            return random.nextLong(3_000_000_000L);
        }
        return random.nextInt(50) == 0 ? random.nextLong(80_000_000L) : 200_000L + random.nextLong(2_000_000L);
    }
}
