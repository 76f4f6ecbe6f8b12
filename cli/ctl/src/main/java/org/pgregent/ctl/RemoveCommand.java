package org.pgregent.ctl;

import java.util.Optional;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.console.Format;
import org.pgregent.ctl.console.MemberTable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "remove",
        description = {
            "Delete all of a cluster's keys from the DCS. The data directories are not changed.",
            "",
            "Stop the agents first. Otherwise the cluster loses its leader immediately,"
                    + " and the next agent to start may bootstrap a new"
                    + " cluster under this name.",
            "",
            "One key remains, regent_removed. It tells the agents to forget the commits that"
                    + " they have seen, so that you can start the cluster again from an earlier state."
        })
final class RemoveCommand extends CtlCommand {

    private static final String AWARE = "Yes I am aware";

    @Parameters(paramLabel = "CLUSTER", description = "The cluster's name.")
    private String name;

    @Option(
            names = {"-f", "--format"},
            paramLabel = "FORMAT",
            description = "The output format: ${COMPLETION-CANDIDATES}")
    private Format format = Format.pretty;

    /** This command has no --force option, so that a script cannot remove a cluster by accident. */
    @Override
    int run() throws CtlException {
        Cluster cluster = cluster(Optional.of(name));
        ClusterState state = cluster.state();
        terminal().println(new MemberTable(state).list(format, false));
        if (!terminal()
                .prompt("Please confirm the cluster name to remove", Optional.empty())
                .equals(name)) {
            throw new CtlException("Cluster names specified do not match");
        }
        String warning =
                "You are about to remove all information in DCS for " + name + ", please type: \"" + AWARE + "\"";
        if (!terminal().prompt(warning, Optional.empty()).equals(AWARE)) {
            throw new CtlException("You did not exactly type \"" + AWARE + "\"");
        }
        Optional<String> leader = state.leader().map(Member::name);
        if (leader.isPresent()
                && !terminal()
                        .prompt(
                                "This cluster currently is healthy. Please specify the leader name to continue",
                                Optional.empty())
                        .equals(leader.get())) {
            throw new CtlException("You did not specify the current leader of the cluster");
        }
        cluster.remove();
        return 0;
    }
}
