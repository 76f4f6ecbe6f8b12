package org.pgregent.ctl;

import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import org.pgregent.config.ClientConfig;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.ClusterConnector;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.console.Terminal;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParentCommand;

/** The base class of all subcommands, with their common options. */
@Command(sortOptions = false, usageHelpWidth = 120)
abstract class CtlCommand implements Callable<Integer> {

    static final String CLUSTER =
            "The cluster's name. Defaults to the scope in the configuration file, or to the cluster of the member at --api-url.";

    @ParentCommand
    private CtlMain ctl;

    @SuppressWarnings("UnusedVariable") // read by picocli through reflection
    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            description = "Show this help.")
    private boolean help;

    @Option(names = "--group", paramLabel = "N", description = "The Citus group, for a Citus cluster.")
    private Optional<Integer> group = Optional.empty();

    @Override
    public final Integer call() throws CtlException {
        if (group.isPresent() && connector().apiUrl().isPresent()) {
            throw new CtlException("--group and --api-url are mutually exclusive options: a member reports only its own"
                    + " Citus group. Omit --group, or specify the DCS with -c or --dcs-url");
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

    boolean overridesDcs() {
        return ctl.overridesDcs();
    }

    Optional<Path> configFile() throws CtlException {
        return ctl.file();
    }

    ClusterConnector connector() throws CtlException {
        return ctl.connector();
    }

    /** Returns the agent that can be found without the DCS: the one at --api-url, or the one that the file configures. */
    Optional<String> nearestAgent(Optional<String> cluster) throws CtlException {
        ClientConfig config = connector().config();
        boolean configured =
                !overridesDcs() && group.isEmpty() && (cluster.isEmpty() || cluster.equals(config.scope()));
        return connector().apiUrl().or(() -> config.text("restapi.connect_address")
                .or(() -> config.text("restapi.listen"))
                .filter(address -> configured)
                .map(address -> (config.text("restapi.certfile").isPresent() ? "https://" : "http://") + address));
    }

    Cluster cluster(Optional<String> name) throws CtlException {
        return connector().cluster(name, group);
    }
}
