package org.pgregent.soak.cluster;

import java.util.List;
import java.util.SplittableRandom;
import org.pgregent.soak.machine.Machine;

/** The random choices of one step. The same seed gives the same choices. Not thread-safe. */
public final class Choices {
    private final SplittableRandom random;

    public Choices(long seed) {
        this.random = new SplittableRandom(seed);
    }

    public <T> T of(List<T> candidates) {
        return candidates.get(between(0, candidates.size() - 1));
    }

    /**
     * Returns a random number between the limits, inclusive. It scales a random fraction, so that a rerun with the same
     * seed and slightly different limits gets a similar number.
     */
    public int between(int least, int most) {
        return least + (int) (random.nextDouble() * (most - least + 1));
    }

    public boolean oneIn(int cases) {
        return between(1, cases) == 1;
    }

    /** Waits for a time between these numbers of seconds. */
    public void pause(int least, int most) throws InterruptedException {
        Thread.sleep(between(1000 * least, 1000 * most));
    }

    /** Chooses a running machine, most often the primary. */
    public Machine victim(Cluster cluster) {
        Machine any = of(cluster.running());
        Machine primary = cluster.primary();
        return oneIn(3) && primary.isRunning() ? primary : any;
    }
}
