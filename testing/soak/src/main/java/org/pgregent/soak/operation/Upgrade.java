package org.pgregent.soak.operation;

import java.io.IOException;
import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;
import org.pgregent.soak.cluster.Waiting;
import org.pgregent.soak.machine.Command;
import org.pgregent.soak.machine.Machine;
import org.pgregent.soak.machine.Software;

final class Upgrade extends Operation {

    Upgrade(Cluster cluster, Choices choices) {
        super(cluster, choices);
    }

    @Override
    public boolean isPossible() {
        return cluster.version() == Software.OLD_VERSION;
    }

    @Override
    public void run() throws Exception {
        terminal.start("regentctl upgrade --new-version " + Software.NEW_VERSION, "y\n")
                .succeeds();
    }

    @Override
    public void resume() throws Exception {
        awaitTheAgents(terminal);
    }

    /** Waits until no operation is running. The agents complete or abort one even if regentctl has been killed. */
    static void awaitTheAgents(Machine terminal) throws IOException, InterruptedException {
        Waiting.until("the agents to end the operation", () -> {
            Thread.sleep(3000);
            Command status = terminal.start("regentctl operations", "");
            return status.exitCode() == 0 && status.output().contains("are running: 0");
        });
    }

    @Override
    public void verify(boolean succeeded) throws Exception {
        if (succeeded) {
            int version = cluster.workload().awaitCommit().server().version();
            require(
                    version == Software.NEW_VERSION,
                    "The upgrade has succeeded, but the primary runs version " + version);
        }
    }
}
