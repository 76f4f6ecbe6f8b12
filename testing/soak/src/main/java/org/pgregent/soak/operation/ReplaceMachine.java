package org.pgregent.soak.operation;

import java.util.List;
import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;
import org.pgregent.soak.cluster.Waiting;
import org.pgregent.soak.machine.Command;
import org.pgregent.soak.machine.Machine;

/** A machine is lost for good. Its replacement has the same name and address, so that the clients' URLs stay valid. */
final class ReplaceMachine extends Operation {
    private final Machine lost = choices.of(cluster.except(terminal));

    ReplaceMachine(Cluster cluster, Choices choices) {
        super(cluster, choices);
    }

    @Override
    public boolean isPossible() {
        return !cluster.holdsAStandby();
    }

    @Override
    public void prepare() throws Exception {
        lost.losePower();
        lost.install();
        cluster.workload().awaitCommit();
        Waiting.until(lost + " to leave the list", () -> {
            Command list = terminal.start("regentctl list", "");
            return list.exitCode() == 0 && !list.output().contains(lost.address());
        });
        if (choices.oneIn(2)) {
            terminal.start("regentctl remove-node " + lost, "y\n").succeeds();
        }
    }

    @Override
    public void run() throws Exception {
        cluster.runWithToken(terminal.start("regent invite", ""), List.of(lost), "regent join", "");
    }

    @Override
    public void resume() throws Exception {
        if (lost.inspect("test -e /etc/pgregent/node.yml").exitCode() != 0) {
            repeat();
        }
    }

    @Override
    public void verify(boolean succeeded) throws Exception {
        for (Machine machine : cluster.except(terminal)) {
            machine.run("regent refresh");
        }
    }
}
