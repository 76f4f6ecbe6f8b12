package org.pgregent.core.sim;

import java.time.Duration;
import org.pgregent.core.port.Tasks;

/** Runs background tasks on threads of the simulated agent process, so that they freeze and terminate with it. */
final class SimTasks extends SimPort implements Tasks {

    SimTasks(SimNode node, SimProcess process) {
        super(node, process);
    }

    @Override
    public Handle run(String name, Runnable body) {
        if (node.noThreadsUntil > scheduler.now()
                && process.isAlive()
                && node.guard().canFence()) {
            Faults.restartAfter(node, 1_000_000_000L + random.nextLong(2_000_000_000L));
        }
        requireAlive();
        if (name.equals("PROMOTE")) {
            cluster.ledger().promotionDecided(node);
        }
        SimThread thread = process.start(name, () -> {
            scheduler.current().sleep(1 + random.nextLong(300_000L));
            if (name.equals("PROMOTE") || name.equals("START_PRIMARY") || name.equals("RESTART_PRIMARY")) {
                cluster.faults().callFaults().beforeWritable(node, process);
                scheduler.current().sleep(1);
            }
            body.run();
        });
        return thread::cancel;
    }

    @Override
    public void pause(Duration time) throws InterruptedException {
        SimThread thread = scheduler.current();
        thread.awaitUntil(scheduler.now() + time.toNanos());
        if (thread.takeCancelled()) {
            throw new InterruptedException();
        }
    }
}
