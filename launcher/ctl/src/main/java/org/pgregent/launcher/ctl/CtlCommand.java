package org.pgregent.launcher.ctl;

import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParentCommand;

/** What all commands have. */
@Command(sortOptions = false, usageHelpWidth = 120)
abstract class CtlCommand implements Callable<Integer> {

    static final String CLUSTER =
            "The cluster's name. Without it, the scope of the configuration or of the member at --api-url.";

    @ParentCommand
    private CtlMain ctl;

    @SuppressWarnings("UnusedVariable") // picocli looks at it
    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            description = "Show this help.")
    private boolean help;

    @Option(names = "--group", paramLabel = "N", description = "The group, where the cluster is one of Citus.")
    private Optional<Integer> group = Optional.empty();

    /** Returns the exit code. */
    @Override
    public final Integer call() throws CtlException {
        if (group.isPresent() && links().apiUrl().isPresent()) {
            throw new CtlException("--group and --api-url are mutually exclusive options: a member answers for its own"
                    + " group only. Leave --group out, or name the store with -c or --dcs-url");
        }
        return run();
    }

    abstract int run() throws CtlException;

    Terminal terminal() {
        return ctl.terminal();
    }

    Map<String, String> environment() {
        return ctl.environment();
    }

    boolean bypassesTheStore() {
        return ctl.bypassesTheStore();
    }

    Links links() throws CtlException {
        return ctl.links();
    }

    Cluster cluster(Optional<String> name) throws CtlException {
        return links().cluster(name, group);
    }
}
