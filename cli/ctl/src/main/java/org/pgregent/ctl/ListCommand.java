package org.pgregent.ctl;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.MemberApi;
import org.pgregent.ctl.console.Format;
import org.pgregent.ctl.console.MemberTable;
import org.pgregent.ctl.console.RepeatOptions;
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
                    + " the timeline: it increases with each promotion."
                    + " Investigate a member that stays on an older timeline."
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
                terminal().println(new MemberTable(lastKnownState(name)).list(format, extended));
            }
        });
        if (terminal().isInteractive() && format == Format.pretty && clusters.size() < 2) {
            printProblems(nearestAgent(clusters.stream().findFirst()));
        }
        return 0;
    }

    /** The table has Patroni's format, in which a lost member or DCS server is invisible. Scripts see no difference. */
    private void printProblems(Optional<String> agent) {
        try {
            if (agent.isPresent()) {
                Map<String, Object> report =
                        connector().api().regent(agent.get(), "health", "forecast", MemberApi.SHORT_TIMEOUT);
                if (!"OK".equals(report.get("state"))) {
                    terminal().printError(report.get("state") + ": " + report.get("summary") + ".");
                }
            }
        } catch (CtlException e) {
            terminal().printError("This table does not show every problem; run 'regentctl health'.");
        }
    }

    /** Returns the clusters to list. Without arguments this is one empty name, which selects the default cluster. */
    static List<Optional<String>> names(List<String> clusters) {
        return clusters.isEmpty()
                ? List.of(Optional.empty())
                : clusters.stream().map(Optional::of).toList();
    }
}
