package org.pgregent.soak.operation;

import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;

/** The agents must finish by themselves, and must end their pause, whatever the fault. */
final class RestartAgents extends Operation {
    RestartAgents(Cluster cluster, Choices choices) {
        super(cluster, choices);
    }

    @Override
    public boolean isPossible() {
        return !cluster.holdsAStandby();
    }

    @Override
    public void run() throws Exception {
        terminal.run("regentctl restart --agents --force");
    }

    @Override
    public void resume() throws Exception {
        Upgrade.awaitTheAgents(terminal);
    }
}
