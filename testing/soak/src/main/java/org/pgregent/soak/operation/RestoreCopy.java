package org.pgregent.soak.operation;

import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;

/** Restores a separate copy of the database. The target time may precede earlier restores and major upgrades. */
final class RestoreCopy extends Operation {
    private RestoredCopy copy;

    RestoreCopy(Cluster cluster, Choices choices) {
        super(cluster, choices);
    }

    @Override
    public void prepare() throws Exception {
        copy = new RestoredCopy(cluster, choices, cluster.ledger().commits());
    }

    @Override
    public void run() throws Exception {
        copy.restore();
    }

    @Override
    public void verify(boolean succeeded) throws Exception {
        copy.discard();
    }
}
