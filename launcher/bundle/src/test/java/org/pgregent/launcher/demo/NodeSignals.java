package org.pgregent.launcher.demo;

import java.io.IOException;
import java.util.List;
import java.util.Optional;

/** Sends a signal, named without SIG, to the PostgreSQL or the guard of a node of a {@link LocalCluster}. */
public final class NodeSignals {

    private NodeSignals() {}

    /** To every process of its PostgreSQL. */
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

    /** To those children of its postmaster whose process title has this word, such as {@code startup}. */
    public static void toPostgresChild(DemoNode node, String word, String signal)
            throws IOException, InterruptedException {
        Optional<ProcessHandle> postmaster = LocalProcesses.postmaster(node.dataDir());
        if (postmaster.isPresent()) {
            for (ProcessHandle child : postmaster.get().children().toList()) {
                if (LocalProcesses.title(child.pid()).contains(word)) {
                    LocalProcesses.signal(signal, child.pid());
                }
            }
        }
    }

    /** To its guard. */
    public static void toGuard(DemoNode node, String signal) throws IOException, InterruptedException {
        for (ProcessHandle process : LocalProcesses.of(node.stateDir().resolve("guard"))) {
            LocalProcesses.signal(signal, process.pid());
        }
    }
}
