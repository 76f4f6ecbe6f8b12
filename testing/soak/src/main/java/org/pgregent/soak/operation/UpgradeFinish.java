package org.pgregent.soak.operation;

import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;

final class UpgradeFinish extends Operation {

    UpgradeFinish(Cluster cluster, Choices choices) {
        super(cluster, choices);
    }

    @Override
    public boolean isPossible() {
        return cluster.holdsAStandby();
    }

    @Override
    public void run() throws Exception {
        terminal.start("regentctl upgrade --finish", "y\ny\n").succeeds();
    }

    @Override
    public void verify(boolean succeeded) {
        if (succeeded) {
            require(!cluster.holdsAStandby(), "The upgrade is finished, but a standby is still held");
        }
    }
}
