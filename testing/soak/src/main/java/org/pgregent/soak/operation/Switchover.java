package org.pgregent.soak.operation;

import java.util.ArrayList;
import java.util.List;
import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;
import org.pgregent.soak.machine.Command;
import org.pgregent.soak.machine.Machine;

final class Switchover extends Operation {

    Switchover(Cluster cluster, Choices choices) {
        super(cluster, choices);
    }

    @Override
    public void run() throws Exception {
        List<Machine> standbys = new ArrayList<>(cluster.serving());
        standbys.remove(cluster.primary());
        // Like patronictl, the command exits with 0 even if the switchover has failed.
        Command command = terminal.start("regentctl switchover --force --candidate " + choices.of(standbys), "");
        command.succeeds();
        command.printed("(Successfully switched over)");
    }
}
