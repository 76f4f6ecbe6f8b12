package org.pgregent.soak.operation;

import org.pgregent.soak.check.Health;
import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;
import org.pgregent.soak.cluster.Waiting;
import org.pgregent.soak.machine.Software;

/** Installs the package again on one machine, and restarts its agent as the package advises. */
final class Reinstall extends Operation {

    Reinstall(Cluster cluster, Choices choices) {
        super(cluster, choices);
    }

    /**
     * Installs the package before any fault is injected, because interrupting the installation would only test dpkg.
     */
    @Override
    public void prepare() throws Exception {
        terminal.run("dpkg -i " + Software.PACKAGE);
    }

    @Override
    public void run() throws Exception {
        terminal.run("regentctl pause --wait");
        terminal.run("systemctl restart pgregent");
        Waiting.until("the new agent", () -> cluster.health().ask(terminal).state() != Health.State.UNKNOWN);
        terminal.run("regentctl resume --wait");
    }
}
