package org.pgregent.soak.operation;

import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;

/** Restores a copy of any history and any major version. */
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
