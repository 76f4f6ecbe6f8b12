package org.pgregent.ctl;

import java.net.URI;
import java.nio.file.Path;
import java.time.temporal.ChronoUnit;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.Executor;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.pgregent.admin.Admin;
import org.pgregent.admin.Operation;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.Result;
import org.pgregent.config.ClientConfig;
import org.pgregent.ctl.client.Cluster;
import org.pgregent.ctl.client.ClusterConnector;
import org.pgregent.ctl.client.ClusterState;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.console.Terminal;
import org.pgregent.host.net.RestRequests;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParentCommand;

/** The base class of all subcommands, with their common options. */
@Command(sortOptions = false, usageHelpWidth = 120)
abstract class CtlCommand implements Callable<Integer> {

    static final String CLUSTER = "The cluster's name. Defaults to the scope in the configuration file,"
            + " or to the cluster of the member at --api-url.";

    /** For requests to several members at once. The command does not wait for these threads when it exits. */
    static final Executor THREADS = work -> {
        Thread thread = new Thread(work, "request");
        thread.setDaemon(true);
        thread.start();
    };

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
    public final Integer call() throws CtlException, AdminException, InterruptedException {
        if (group.isPresent() && connector().apiUrl().isPresent()) {
            throw new CtlException("--group and --api-url are mutually exclusive options: a member reports only its own"
                    + " Citus group. Omit --group, or specify the DCS with -c or --dcs-url");
        }
        return run();
    }

    abstract int run() throws CtlException, AdminException, InterruptedException;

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

    /**
     * Returns the agent that can be found without the DCS: the one at --api-url, or the one that the file configures.
     */
    Optional<String> nearestAgent(Optional<String> cluster) throws CtlException {
        ClientConfig config = connector().config();
        Optional<String> apiUrl = connector().apiUrl();
        if (apiUrl.isPresent()) {
            return apiUrl;
        }
        boolean otherCluster = cluster.isPresent() && !cluster.equals(config.scope());
        if (overridesDcs() || group.isPresent() || otherCluster) {
            return Optional.empty();
        }
        String scheme = config.text("restapi.certfile").isPresent() ? "https://" : "http://";
        return config.text("restapi.connect_address")
                .or(() -> config.text("restapi.listen"))
                .map(address -> scheme + address);
    }

    /**
     * Returns a client for the administration API. Among the members, it tries this node's agent first. It tries the
     * leader last, because the leader is the most likely to be busy or down.
     */
    Admin admin(ClusterState state) throws CtlException {
        Optional<String> own = connector().config().text("name");
        Comparator<Member> order = Comparator.comparing((Member member) -> !own.equals(Optional.of(member.name())))
                .thenComparing(Member::leads);
        List<URI> agents = Stream.concat(
                        connector().apiUrl().flatMap(RestRequests::baseOf).stream(),
                        state.members().stream().sorted(order).flatMap(member -> member.api().stream()))
                .distinct()
                .map(URI::create)
                .toList();
        if (agents.isEmpty()) {
            throw new CtlException("the cluster has no members: see 'regentctl health'");
        }
        return Admin.builder(agents).build(connector().api().transport());
    }

    /** Like {@link #admin}, but uses the nearest agent alone if the members are unknown. */
    Admin adminDespiteOutage(Optional<String> name) throws CtlException {
        try {
            return admin(lastKnownState(name));
        } catch (CtlException withoutMembers) {
            String nearest = nearestAgent(name).flatMap(RestRequests::baseOf).orElseThrow(() -> withoutMembers);
            return Admin.builder(List.of(URI.create(nearest)))
                    .build(connector().api().transport());
        }
    }

    /** Shows the progress of an operation, and returns its result. */
    <R extends Result> R follow(Operation<R> operation) throws AdminException, InterruptedException {
        OperationStatus status = operation.lastStatus();
        if (status.kind() != OperationKind.PLAN && status.isRunning()) {
            terminal()
                    .println("%s running the %s as operation %s. Ctrl-C stops only this display."
                            .formatted(
                                    status.member().map(name -> name + " is").orElse("The agents are"),
                                    status.kind().description(),
                                    status.id()));
        }
        Consumer<String> display = status.kind() == OperationKind.PLAN ? terminal()::printError : terminal()::println;
        return operation.onProgress(step -> display.accept("  " + step)).await(ChronoUnit.FOREVER.getDuration());
    }

    /** Follows an operation, and prints its result. */
    <R extends Result> R show(Operation<R> operation) throws AdminException, InterruptedException {
        R result = follow(operation);
        terminal().println(result.summary());
        return result;
    }

    Cluster cluster(Optional<String> name) throws CtlException {
        if (overridesDcs() || group.isPresent()) {
            return connector().cluster(name, group);
        }
        return connector().clusterOfLocalAgent(name);
    }

    ClusterState lastKnownState(Optional<String> name) throws CtlException {
        return cluster(name).lastKnownState(terminal()::printError);
    }

    /**
     * Interprets the arguments [CLUSTER] [MEMBER...]. If the first argument names a member and not a cluster, it is
     * added to the members.
     */
    Optional<String> clusterName(Optional<String> first, List<String> members) throws CtlException {
        if (first.isEmpty()
                || !connector().hasDefaultCluster()
                || first.equals(connector().config().scope())) {
            return first;
        }
        ClusterState own = cluster(Optional.empty()).state();
        if (own.member(first.get()).isEmpty() || own.scope().equals(first.get()) || existsInDcs(first)) {
            return first;
        }
        members.add(0, first.get());
        return Optional.empty();
    }

    /**
     * Returns whether the DCS lists members for this cluster. With --api-url, the DCS is not read and this is false.
     */
    private boolean existsInDcs(Optional<String> name) throws CtlException {
        return connector().apiUrl().isEmpty()
                && !cluster(name).state().members().isEmpty();
    }
}
