package org.pgregent.soak.operation;

import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;

final class Drill extends Operation {

    Drill(Cluster cluster, Choices choices) {
        super(cluster, choices);
    }

    @Override
    public void run() throws Exception {
        terminal.run("regentctl backup verify");
    }
}
