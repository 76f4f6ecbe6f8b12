package org.pgregent.it;

import java.io.IOException;
import java.util.List;
import java.util.Optional;
import org.pgregent.host.LocalProcesses;
import org.pgregent.host.StateEntry;
import org.pgregent.launcher.demo.DemoNode;
import org.pgregent.launcher.demo.LocalCluster;

/**
 * Sends signals to the PostgreSQL or guard processes of a {@link LocalCluster} node. Signal names omit the SIG prefix.
 */
public final class NodeSignals {

    private NodeSignals() {}

    /** Sends the signal to the node's postmaster and all its descendants. */
    public static void toPostgres(DemoNode node, String signal) throws IOException, InterruptedException {
        Optional<ProcessHandle> postmaster = LocalProcesses.postmaster(node.dataDir());
        if (postmaster.isPresent()) {
            List<ProcessHandle> children = postmaster.get().descendants().toList();
            LocalProcesses.signal(signal, postmaster.get().pid());
            for (ProcessHandle child : children) {
                LocalProcesses.signal(signal, child.pid());
            }
        }
    }

    /**
     * Sends the signal to the postmaster's children whose process title contains the given text, such as {@code
     * startup}.
     */
    public static void toPostgresChild(DemoNode node, String titlePart, String signal)
            throws IOException, InterruptedException {
        Optional<ProcessHandle> postmaster = LocalProcesses.postmaster(node.dataDir());
        if (postmaster.isPresent()) {
            for (ProcessHandle child : postmaster.get().children().toList()) {
                if (LocalProcesses.title(child.pid()).contains(titlePart)) {
                    LocalProcesses.signal(signal, child.pid());
                }
            }
        }
    }

    /** Sends the signal to the node's guard process. */
    public static void toGuard(DemoNode node, String signal) throws IOException, InterruptedException {
        for (ProcessHandle process : LocalProcesses.of(StateEntry.GUARD.in(node.stateDir()))) {
            LocalProcesses.signal(signal, process.pid());
        }
    }
}
