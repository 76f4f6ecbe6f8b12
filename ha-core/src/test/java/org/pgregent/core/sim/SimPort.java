package org.pgregent.core.sim;

import java.util.SplittableRandom;

/**
 * The base class of the simulated ports (the agent's interfaces to the DCS, PostgreSQL, the guard and so on). The agent
 * may freeze or crash at the beginning and end of every call.
 */
abstract class SimPort {

    final SimCluster cluster;
    final SimNode node;
    final SimProcess process;
    final Scheduler scheduler;
    final SplittableRandom random;

    SimPort(SimNode node, SimProcess process) {
        this.cluster = node.cluster();
        this.node = node;
        this.process = process;
        this.scheduler = cluster.scheduler();
        this.random = cluster.random();
    }

    /** Begins a call: may inject a fault, then sleeps for up to {@code nanosMax}. Returns the calling thread. */
    SimThread enter(String call, long nanosMax) {
        requireAlive();
        SimThread thread = scheduler.current();
        cluster.faults().callFaults().at(node, process, call);
        thread.sleep(1 + (nanosMax > 1 ? random.nextLong(nanosMax) : 0));
        return thread;
    }

    /** Finishes a call. If a crash is injected here, the call has taken effect but the caller never sees the result. */
    void leave(SimThread thread, String call) {
        cluster.faults().callFaults().at(node, process, call);
        thread.sleep(1);
    }

    void requireAlive() {
        if (!process.isAlive()) {
            throw new SimCrash();
        }
    }
}
