package org.pgregent.launcher.ctl;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** Updates the pods of a StatefulSet. */
@Command(
        name = "rollout",
        description = {
            "In Kubernetes: replace the pods that are older than their StatefulSet's template. First the replicas, one at a time;"
                    + " then a switchover; then the former primary.",
            "",
            "It runs kubectl with your rights, and needs no route to the pods. The StatefulSet must have the updateStrategy"
                    + " OnDelete. After an interruption, run it again."
        },
        footer = {"", "  kubectl apply -f examples/kubernetes/ && regentctl rollout pg"})
final class RolloutCommand extends CtlCommand {

    @Parameters(paramLabel = "STATEFULSET", description = "The StatefulSet's name.")
    private String name = "";

    @Option(
            names = {"-n", "--namespace"},
            paramLabel = "NAME",
            description = "Its namespace; by default kubectl's.")
    private Optional<String> namespace = Optional.empty();

    @Option(
            names = "--context",
            paramLabel = "NAME",
            description = "The context of kubectl; by default the current one.")
    private Optional<String> context = Optional.empty();

    @Option(
            names = "--timeout",
            paramLabel = "SECONDS",
            description = "How long to wait for each step; 900 by default.")
    private int timeout = 900;

    @Option(names = "--force", description = "Ask nothing.")
    private boolean force;

    @Override
    int run() throws CtlException {
        List<String> kubectl = new ArrayList<>(List.of("kubectl"));
        namespace.ifPresent(value -> kubectl.add("--namespace=" + value));
        context.ifPresent(value -> kubectl.add("--context=" + value));
        StatefulSet set = new KubectlStatefulSet(kubectl, name);
        List<String> outdated = set.pods().stream()
                .filter(StatefulSet.Pod::outdated)
                .map(StatefulSet.Pod::name)
                .toList();
        if (!force
                && !outdated.isEmpty()
                && !terminal()
                        .confirm("Are you sure you want to replace the pods " + String.join(", ", outdated) + "?")) {
            throw new CtlException("Aborting rollout");
        }
        new Rollout(set, terminal()).run(Duration.ofSeconds(timeout), Duration.ofSeconds(2));
        return 0;
    }
}
