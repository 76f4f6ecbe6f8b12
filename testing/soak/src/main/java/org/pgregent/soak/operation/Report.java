package org.pgregent.soak.operation;

import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;
import org.pgregent.soak.machine.Machine;

/** Writes a bug report, of which the events on every machine must tell afterwards. */
final class Report extends Operation {
    private final String user = "user" + choices.between(1, 999_999);

    Report(Cluster cluster, Choices choices) {
        super(cluster, choices);
    }

    @Override
    public void run() throws Exception {
        terminal.run("cd /tmp; SUDO_USER=" + user + " regentctl report");
    }

    @Override
    public void resume() throws Exception {
        repeat();
    }

    @Override
    public void verify(boolean succeeded) throws Exception {
        for (Machine machine : cluster.running()) {
            require(
                    machine.run("regentctl events --only access").contains(user),
                    "The events on " + machine + " lack the report");
        }
    }
}
