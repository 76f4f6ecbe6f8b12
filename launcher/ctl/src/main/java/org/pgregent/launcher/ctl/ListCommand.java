package org.pgregent.launcher.ctl;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.pgregent.launcher.ctl.client.CtlException;
import org.pgregent.launcher.ctl.console.Format;
import org.pgregent.launcher.ctl.console.MemberTable;
import org.pgregent.launcher.ctl.console.RepeatOptions;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "list",
        description = {
            "List the members of a cluster with their role, state and replication lag.",
            "",
            "Lag is the amount of WAL, in megabytes, that a standby has not yet received or replayed. TL is"
                    + " the timeline: it increases with each promotion. Investigate a member that stays on an older timeline."
        },
        footer = {
            "",
            "  regentctl list                 the cluster in the configuration file",
            "  regentctl list -e              always show the columns for tags and for pending and scheduled restarts",
            "  regentctl list -f json main    the cluster 'main', as JSON"
        })
final class ListCommand extends CtlCommand {

    @Parameters(paramLabel = "CLUSTER", arity = "0..*", description = CLUSTER)
    private List<String> clusters = new ArrayList<>();

    @Option(
            names = {"-e", "--extended"},
            description = "Show all columns, even those that are empty.")
    private boolean extended;

    @Option(
            names = {"-t", "--timestamp"},
            description = "Print a timestamp before the table.")
    private boolean timestamp;

    @Option(
            names = {"-f", "--format"},
            paramLabel = "FORMAT",
            description = "The output format: ${COMPLETION-CANDIDATES}")
    private Format format = Format.pretty;

    @Mixin
    private RepeatOptions repeat = new RepeatOptions();

    @Override
    int run() throws CtlException {
        if (clusters.isEmpty() && !connector().hasDefaultCluster()) {
            terminal().printError("Listing members: No cluster names were provided");
            return 0;
        }
        repeat.run(terminal(), () -> {
            if (timestamp) {
                terminal().println(terminal().now());
            }
            for (Optional<String> name : names(clusters)) {
                terminal().println(new MemberTable(cluster(name).state()).list(format, extended));
            }
        });
        return 0;
    }

    /** Returns the clusters to list. Without arguments this is one empty name, which selects the default cluster. */
    static List<Optional<String>> names(List<String> clusters) {
        return clusters.isEmpty()
                ? List.of(Optional.empty())
                : clusters.stream().map(Optional::of).toList();
    }
}
