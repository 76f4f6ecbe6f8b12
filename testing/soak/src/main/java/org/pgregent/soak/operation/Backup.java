package org.pgregent.soak.operation;

import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;

final class Backup extends Operation {

    Backup(Cluster cluster, Choices choices) {
        super(cluster, choices);
    }

    @Override
    public void run() throws Exception {
        terminal.run(choices.oneIn(3) ? "regentctl backup now --full" : "regentctl backup now");
    }
}
