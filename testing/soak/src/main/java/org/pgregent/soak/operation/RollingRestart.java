package org.pgregent.soak.operation;

import java.time.Instant;
import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;

final class RollingRestart extends Operation {
    private final Instant began = Instant.now();

    RollingRestart(Cluster cluster, Choices choices) {
        super(cluster, choices);
    }

    @Override
    public boolean isPossible() {
        return !cluster.holdsAStandby();
    }

    @Override
    public void run() throws Exception {
        terminal.run("regentctl restart --rolling --force");
    }

    @Override
    public void resume() throws Exception {
        Upgrade.awaitTheAgents(terminal);
    }

    @Override
    public void verify(boolean succeeded) throws Exception {
        if (succeeded) {
            require(
                    cluster.workload().awaitCommit().server().started().isAfter(began),
                    "The primary was not restarted");
        }
    }
}
