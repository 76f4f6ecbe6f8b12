package org.pgregent.ctl;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.console.MemberTable;
import org.pgregent.ctl.console.RepeatOptions;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Parameters;

@Command(
        name = "topology",
        description =
                "Show the members of a cluster as a tree, with each standby below the member that it streams from.",
        footer = {"", "  regentctl topology -W          refresh every 2 seconds, for example to watch a switchover"})
final class TopologyCommand extends CtlCommand {

    @Parameters(paramLabel = "CLUSTER", arity = "0..*", description = CLUSTER)
    private List<String> clusters = new ArrayList<>();

    @Mixin
    private RepeatOptions repeat = new RepeatOptions();

    @Override
    int run() throws CtlException {
        if (clusters.isEmpty() && !connector().hasDefaultCluster()) {
            terminal().printError("Listing members: No cluster names were provided");
            return 0;
        }
        repeat.run(terminal(), () -> {
            for (Optional<String> name : ListCommand.names(clusters)) {
                terminal().println(new MemberTable(lastKnownState(name)).tree());
            }
        });
        return 0;
    }
}
