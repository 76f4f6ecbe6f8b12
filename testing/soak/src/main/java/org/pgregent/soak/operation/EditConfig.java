package org.pgregent.soak.operation;

import org.pgregent.soak.cluster.Choices;
import org.pgregent.soak.cluster.Cluster;
import org.pgregent.soak.cluster.Waiting;
import org.pgregent.soak.machine.Machine;

/** Changes a parameter, and chooses whether the following steps run in strict synchronous mode. */
final class EditConfig extends Operation {
    private final String workMem = choices.between(2, 999) + "MB";

    EditConfig(Cluster cluster, Choices choices) {
        super(cluster, choices);
    }

    @Override
    public void run() throws Exception {
        terminal.run("regentctl edit-config --force -p work_mem=" + workMem + " -s synchronous_mode_strict="
                + choices.oneIn(2));
    }

    @Override
    public void verify(boolean succeeded) throws Exception {
        if (!succeeded) {
            return;
        }
        for (Machine machine : cluster.serving()) {
            Waiting.until(
                    "the new work_mem on " + machine, () -> machine.run("sudo -u postgres psql -XAtc 'SHOW work_mem'")
                            .equals(workMem));
        }
    }
}
