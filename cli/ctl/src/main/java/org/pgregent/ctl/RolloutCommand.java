package org.pgregent.ctl;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.Completed;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.rollout.KubectlStatefulSet;
import org.pgregent.operations.maintenance.Nodes;
import org.pgregent.operations.maintenance.Rollout;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

@Command(
        name = "rollout",
        description = {
            "Replace the outdated pods of a Kubernetes StatefulSet: first the standbys, one at a time,"
                    + " and then, after a switchover, the former primary.",
            "",
            "The command runs kubectl with your credentials and needs no network route to the pods."
                    + " The StatefulSet must have the updateStrategy"
                    + " OnDelete. If the command is interrupted, run it again."
        },
        footer = {"", "  kubectl apply -f examples/kubernetes/ && regentctl rollout pg"})
final class RolloutCommand extends CtlCommand {

    @Parameters(paramLabel = "STATEFULSET", description = "The StatefulSet's name.")
    private String name = "";

    @Option(
            names = {"-n", "--namespace"},
            paramLabel = "NAME",
            description = "The StatefulSet's namespace; by default kubectl's current namespace.")
    private Optional<String> namespace = Optional.empty();

    @Option(
            names = "--context",
            paramLabel = "NAME",
            description = "The kubectl context; by default the current context.")
    private Optional<String> context = Optional.empty();

    @Option(
            names = "--timeout",
            paramLabel = "SECONDS",
            description = "How long to wait for each step; 900 by default.")
    private int timeout = 900;

    @Option(names = "--force", description = "Do not ask for confirmation.")
    private boolean force;

    @Override
    int run() throws CtlException, AdminException, InterruptedException {
        List<String> kubectl = new ArrayList<>(List.of("kubectl"));
        namespace.ifPresent(value -> kubectl.add("--namespace=" + value));
        context.ifPresent(value -> kubectl.add("--context=" + value));
        Nodes set = new KubectlStatefulSet(kubectl, name);
        List<String> outdated = set.nodes().stream()
                .filter(Nodes.Node::outdated)
                .map(Nodes.Node::name)
                .toList();
        if (!force
                && !outdated.isEmpty()
                && !terminal()
                        .confirm("Are you sure you want to replace the pods " + String.join(", ", outdated) + "?")) {
            throw new CtlException("Aborting rollout");
        }
        Completed result =
                new Rollout(set, terminal()::println).run(Duration.ofSeconds(timeout), Duration.ofSeconds(2));
        terminal().println(result.summary());
        return 0;
    }
}
