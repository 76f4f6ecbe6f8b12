package org.pgregent.soak.operation;

import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;
import org.pgregent.soak.cluster.Waiting;
import org.pgregent.soak.machine.Machine;

/** Takes a machine out of service, reboots it and returns it. */
final class Maintenance extends Operation {
    private final Machine patched = choices.of(cluster.running());

    Maintenance(Cluster cluster, Choices choices) {
        super(cluster, choices);
    }

    @Override
    public boolean isPossible() {
        return !cluster.holdsAStandby();
    }

    @Override
    public void run() throws Exception {
        terminal.run("regentctl maintenance start " + patched);
    }

    @Override
    public void resume() throws Exception {
        repeat();
    }

    @Override
    public void finish() throws Exception {
        patched.shutDown();
        patched.boot();
        Waiting.until(
                "the quorum", () -> terminal.inspect("regentctl show-config").exitCode() == 0);
        terminal.run("regentctl maintenance end " + patched);
    }
}
