package org.pgregent.soak.operation;

import org.pgregent.soak.client.Workload;
import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;
import org.pgregent.soak.cluster.Waiting;
import org.pgregent.soak.machine.Machine;

/** Enables or disables the pooler. While it is enabled, one more client writes through it. */
final class SwitchPooler extends Operation {
    private final boolean on;

    SwitchPooler(Cluster cluster, Choices choices, boolean on) {
        super(cluster, choices);
        this.on = on;
    }

    @Override
    public boolean isPossible() {
        return on != cluster.workload().writer(Cluster.POOLER_CLIENT).isPresent();
    }

    @Override
    public void run() throws Exception {
        terminal.start(on ? "regentctl pooler enable --accept-pgbouncer-advisories" : "regentctl pooler disable", "y\n")
                .succeeds();
    }

    @Override
    public void verify(boolean succeeded) throws Exception {
        if (!succeeded) {
            run();
        }
        if (on) {
            String url = terminal.start("regentctl pooler status", "").printed("(postgresql://\\S+)");
            cluster.psql(Cluster.withOwnDatabase(url), "SELECT pg_current_xact_id()");
            cluster.workload().startWriter(Cluster.POOLER_CLIENT, Workload.url(terminal.address(), 6432));
            return;
        }
        cluster.workload().stopWriter(Cluster.POOLER_CLIENT);
        for (Machine machine : cluster.running()) {
            Waiting.until(
                    "the pooler of " + machine + " to stop",
                    () -> machine.inspect("pgrep -x pgbouncer").exitCode() == 1);
        }
    }
}
