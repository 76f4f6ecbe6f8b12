package org.pgregent.launcher.ctl;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.launcher.config.ClientConfig;
import org.pgregent.launcher.config.ConfigException;
import org.pgregent.launcher.rest.Requests;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Help.Ansi;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

/** The command {@code regentctl}. Loads as little as possible, for people wait for it. */
@Command(
        name = "regentctl",
        mixinStandardHelpOptions = true,
        versionProvider = CtlMain.OwnVersion.class,
        sortOptions = false,
        usageHelpWidth = 120,
        synopsisSubcommandLabel = "COMMAND",
        description = {
            "Looks at clusters of PostgreSQL and tells their agents what to do: pgregent's and Patroni's alike.",
            ""
        },
        footer = {
            "",
            "Which cluster, and how it is reached",
            "  regentctl -c node1.yml list             an agent's own configuration will do; so will one with only the store",
            "  regentctl -d etcd3://10.0.0.7 list main the store as a URL",
            "  regentctl --api-url http://10.0.0.1:8008 list",
            "                                          any member's REST interface: nothing of the store is needed",
            "Without any of them, PATRONICTL_CONFIG_FILE or ~/.config/patroni/patronictl.yaml is read, and PATRONI_* variables.",
            "",
            "Commands that change something ask before they do; --force does not, for scripts.",
            "Every command explains itself:            regentctl switchover --help",
            "In the shell's completion:                source <(regentctl completion bash)",
            "",
            "Exit codes: 0 done, 1 an error or not confirmed, 2 wrong command line. What a member refuses is told as",
            "'Failed: ...' and ends with 0, as with patronictl: scripts read the text."
        })
public final class CtlMain {

    /** In the order of the help. */
    private static final List<String> COMMANDS = List.of(
            "list",
            "topology",
            "watch",
            "explain",
            "history",
            "version",
            "dsn",
            "query",
            "switchover",
            "failover",
            "pause",
            "resume",
            "restart",
            "reload",
            "reinit",
            "rollout",
            "flush",
            "show-config",
            "edit-config",
            "remove",
            "demote-cluster",
            "promote-cluster",
            "check",
            "completion");

    private static final String USUAL_FILE = ".config/patroni/patronictl.yaml";

    @Option(
            names = {"-c", "--config-file"},
            paramLabel = "FILE",
            description = "Where the store is and how members are asked: a YAML file or a folder of them.")
    private Optional<Path> configFile = Optional.empty();

    @Option(
            names = {"-d", "--dcs-url", "--dcs"},
            paramLabel = "URL",
            description = "The store, such as etcd3://10.0.0.7:2379/namespace, in place of the one configured.")
    private Optional<String> storeUrl = Optional.empty();

    @Option(
            names = "--api-url",
            paramLabel = "URL",
            scope = ScopeType.INHERIT,
            description = "The REST interface of any member, to do without the store.")
    private Optional<String> apiUrl = Optional.empty();

    @Option(
            names = {"-k", "--insecure"},
            description = "Do not verify the members' certificates.")
    private boolean insecure;

    private final Terminal terminal;
    private final Map<String, String> environment;
    private Optional<Links> links;

    private CtlMain(Terminal terminal, Map<String, String> environment, Optional<Links> links) {
        this.terminal = terminal;
        this.environment = environment;
        this.links = links;
    }

    public static void main(String[] arguments) {
        Requests.mayNameHosts();
        int code = run(arguments);
        System.out.flush();
        // To end Java by force takes 0.3 s where a thread of a client stands in a system call; to return does not.
        if (code != 0 || areOthersAtWork()) {
            // At once: nothing of ours hangs on the connection, and stores' clients take long to say good-bye.
            Runtime.getRuntime().halt(code);
        }
    }

    /** Java would not end without them. */
    private static boolean areOthersAtWork() {
        Thread[] threads = new Thread[Thread.activeCount() * 2];
        int count = Thread.enumerate(threads);
        return Arrays.stream(threads, 0, count)
                .anyMatch(thread -> !thread.isDaemon() && thread != Thread.currentThread());
    }

    /** Returns the exit code. What was opened is left to the end of the process. */
    public static int run(String... arguments) {
        Quiet.unlessAsked(System.getenv());
        return new CtlMain(Terminal.ofProcess(), System.getenv(), Optional.empty()).execute(arguments);
    }

    /** @param links in place of those that options and configuration would open */
    static int run(Terminal terminal, Map<String, String> environment, Optional<Links> links, String... arguments) {
        CtlMain ctl = new CtlMain(terminal, environment, links);
        try {
            return ctl.execute(arguments);
        } finally {
            ctl.links.ifPresent(Links::close);
        }
    }

    private int execute(String... arguments) {
        return model(List.of(arguments)).execute(arguments);
    }

    /** The whole command with all its commands, for the reference and the manual pages. */
    public static CommandLine commandLine() {
        return new CtlMain(Terminal.ofProcess(), Map.of(), Optional.empty()).model(List.of());
    }

    /** With one of the commands among the words only that one is made: to make all takes longer than to run most. */
    private CommandLine model(List<String> words) {
        CommandLine model = new CommandLine(this);
        List<String> named = COMMANDS.stream().filter(words::contains).toList();
        (named.isEmpty() ? COMMANDS : named).forEach(name -> model.addSubcommand(name, command(name)));
        model.setOut(Terminal.writer(terminal.out()));
        model.setErr(Terminal.writer(terminal.err()));
        model.setColorScheme(CommandLine.Help.defaultColorScheme(terminal.isLive() ? Ansi.AUTO : Ansi.OFF));
        model.setParameterExceptionHandler(new Complaints(terminal));
        model.setExecutionExceptionHandler((failure, command, parsed) -> explained(failure));
        return model;
    }

    private static Object command(String name) {
        return switch (name) {
            case "list" -> new ListCommand();
            case "topology" -> new TopologyCommand();
            case "dsn" -> new DsnCommand();
            case "show-config" -> new ShowConfigCommand();
            case "history" -> new HistoryCommand();
            case "version" -> new VersionCommand();
            case "watch" -> new WatchCommand();
            case "explain" -> new ExplainCommand();
            case "query" -> new QueryCommand();
            case "switchover" -> new SwitchoverCommand();
            case "failover" -> new FailoverCommand();
            case "pause" -> new PauseCommand();
            case "resume" -> new ResumeCommand();
            case "restart" -> new RestartCommand();
            case "reload" -> new ReloadCommand();
            case "reinit" -> new ReinitCommand();
            case "rollout" -> new RolloutCommand();
            case "flush" -> new FlushCommand();
            case "edit-config" -> new EditConfigCommand();
            case "remove" -> new RemoveCommand();
            case "demote-cluster" -> new DemoteClusterCommand();
            case "promote-cluster" -> new PromoteClusterCommand();
            case "check" -> new CheckCommand();
            case "completion" -> new CompletionCommand();
            default -> throw new IllegalArgumentException(name);
        };
    }

    /** What a person can do something about is told in a sentence; anything else is our mistake and shown whole. */
    private int explained(Exception failure) {
        if (failure instanceof CtlException.Aborted) {
            terminal.complain(failure.getMessage());
        } else if (failure instanceof CtlException) {
            terminal.complain("Error: " + failure.getMessage());
        } else {
            failure.printStackTrace(terminal.err());
        }
        return 1;
    }

    Terminal terminal() {
        return terminal;
    }

    Map<String, String> environment() {
        return environment;
    }

    /** Whether an option replaces the store of the configuration. */
    boolean bypassesTheStore() {
        return storeUrl.isPresent() || apiUrl.isPresent();
    }

    Links links() throws CtlException {
        if (links.isEmpty()) {
            try {
                ClientConfig config = ClientConfig.read(file(), environment, storeUrl);
                links = Optional.of(new Links(config, apiUrl, new HttpMemberApi(config, insecure), config::connect));
            } catch (ConfigException e) {
                throw new CtlException(e.getMessage());
            }
        }
        return links.get();
    }

    /** A file that was named has to be there; the usual one need not. */
    private Optional<Path> file() throws CtlException {
        Optional<Path> named = configFile.or(() -> Optional.ofNullable(environment.get("PATRONICTL_CONFIG_FILE"))
                .filter(text -> !text.isBlank())
                .map(Path::of));
        if (named.isPresent() && !Files.isReadable(named.get())) {
            throw new CtlException("Provided config file " + named.get()
                    + " not existing or no read rights. Check the -c/--config-file parameter");
        }
        return named.or(() -> Optional.of(Path.of(System.getProperty("user.home", "/"), USUAL_FILE))
                .filter(Files::isReadable));
    }

    /** What members call themselves, and our own. */
    static final class OwnVersion implements CommandLine.IVersionProvider {
        @Override
        public String[] getVersion() {
            return new String[] {line()};
        }

        static String line() {
            return "regentctl version " + ClusterLayout.CONTRACT_VERSION + " (pgregent " + Agent.OWN_VERSION + ")";
        }
    }
}
