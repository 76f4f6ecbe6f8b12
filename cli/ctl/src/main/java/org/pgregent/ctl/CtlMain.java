package org.pgregent.ctl;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.OutcomeUnknownException;
import org.pgregent.config.ClientConfig;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.source.ConfigSource;
import org.pgregent.core.agent.Agent;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.ctl.client.ClusterConnector;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.HttpMemberApi;
import org.pgregent.ctl.console.Terminal;
import org.pgregent.host.net.RestRequests;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Help.Ansi;
import picocli.CommandLine.Model.UsageMessageSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ScopeType;

/** The main class of {@code regentctl}. It loads as few classes as possible, to start quickly. */
@Command(
        name = "regentctl",
        mixinStandardHelpOptions = true,
        versionProvider = CtlMain.OwnVersion.class,
        sortOptions = false,
        usageHelpWidth = 120,
        synopsisSubcommandLabel = "COMMAND",
        description = {"Inspects and manages PostgreSQL clusters that run pgregent or Patroni.", ""},
        footer = {
            "",
            "Connecting to a cluster:",
            "  regentctl -c node1.yml list             use an agent's"
                    + " configuration file, or a file with only a DCS section",
            "  regentctl -d etcd3://10.0.0.7 list main use the URL of the DCS (distributed configuration store)",
            "  regentctl --api-url http://10.0.0.1:8008 list",
            "                                          use any member's REST API; needs no access to the DCS",
            "By default, regentctl reads $PATRONICTL_CONFIG_FILE or"
                    + " ~/.config/patroni/patronictl.yaml, and PATRONI_* variables.",
            "Without any of them, it reads the local agent's configuration in /etc/pgregent.",
            "",
            "Most commands that change the cluster ask for confirmation. In scripts, use --force to skip it.",
            "To get help on a command:                 regentctl switchover --help",
            "To enable shell completion:               source <(regentctl completion bash)",
            "",
            "Exit codes: 0 success, 1 error or not confirmed, 2 invalid command line. If a member refuses one of",
            "patronictl's commands, regentctl also prints 'Failed:"
                    + " ...' and exits with 0, so scripts must check the output."
        })
public final class CtlMain {

    private record Group(String heading, List<String> commands) {}

    /** The subcommands, in the order in which {@code --help} lists them. */
    private static final List<Group> GROUPS = List.of(
            new Group(
                    "See what is happening",
                    List.of(
                            "list",
                            "topology",
                            "watch",
                            "health",
                            "events",
                            "operations",
                            "page",
                            "logs",
                            "explain",
                            "history",
                            "report",
                            "version")),
            new Group("Connect", List.of("url", "dsn", "query", "pooler")),
            new Group(
                    "Change the primary, or restart",
                    List.of(
                            "switchover",
                            "failover",
                            "maintenance",
                            "pause",
                            "resume",
                            "restart",
                            "reinit",
                            "rollout",
                            "flush")),
            new Group("Configure", List.of("show-config", "edit-config", "reload", "check")),
            new Group("Back up, restore and upgrade", List.of("backup", "restore", "upgrade")),
            new Group(
                    "Remove nodes, or move between sites",
                    List.of("remove-node", "remove", "demote-cluster", "promote-cluster")),
            new Group("Set up the shell", List.of("completion")));

    private static final List<String> COMMANDS =
            GROUPS.stream().flatMap(group -> group.commands().stream()).toList();

    private static final String DEFAULT_FILE = ".config/patroni/patronictl.yaml";

    /** The directory from which the systemd unit reads the agent's configuration. */
    private static final Path AGENT_DIRECTORY = Path.of("/etc/pgregent");

    @Option(
            names = {"-c", "--config-file"},
            paramLabel = "FILE",
            description =
                    "The YAML file, or directory of YAML files, with the DCS address and the REST API credentials.")
    private Optional<Path> configFile = Optional.empty();

    @Option(
            names = {"-d", "--dcs-url", "--dcs"},
            paramLabel = "URL",
            description =
                    "The URL of the DCS, such as etcd3://10.0.0.7:2379/namespace. Overrides the configuration file.")
    private Optional<String> dcsUrl = Optional.empty();

    @Option(
            names = "--api-url",
            paramLabel = "URL",
            scope = ScopeType.INHERIT,
            description = "The URL of any member's REST API, to use instead of the DCS.")
    private Optional<String> apiUrl = Optional.empty();

    @Option(
            names = {"-k", "--insecure"},
            description = "Do not verify the members' certificates.")
    private boolean insecure;

    private final Terminal terminal;
    private final Map<String, String> environment;
    private Optional<ClusterConnector> connector;

    private CtlMain(Terminal terminal, Map<String, String> environment, Optional<ClusterConnector> connector) {
        this.terminal = terminal;
        this.environment = environment;
        this.connector = connector;
    }

    public static void main(String[] arguments) {
        RestRequests.configureJvm();
        int code = run(arguments);
        System.out.flush();
        ClientConfig.deleteTemporaryFiles();
        // Return normally if possible: halt() takes 0.3 s if a DCS client's thread is blocked in a system call.
        if (code != 0 || hasOtherNonDaemonThreads()) {
            // Halt to skip the DCS clients' slow shutdown. That is safe because regentctl holds no lease or key.
            Runtime.getRuntime().halt(code);
        }
    }

    private static boolean hasOtherNonDaemonThreads() {
        Thread[] threads = new Thread[Thread.activeCount() * 2];
        int count = Thread.enumerate(threads);
        return Arrays.stream(threads, 0, count)
                .anyMatch(thread -> !thread.isDaemon() && thread != Thread.currentThread());
    }

    /** Runs a command and returns its exit code. Connections stay open until the process exits. */
    public static int run(String... arguments) {
        CtlLogging.configure(System.getenv());
        return new CtlMain(Terminal.ofProcess(), System.getenv(), Optional.empty()).execute(arguments);
    }

    /** Runs a command. If {@code connector} is present, it replaces the configured connection to the cluster. */
    static int run(
            Terminal terminal,
            Map<String, String> environment,
            Optional<ClusterConnector> connector,
            String... arguments) {
        CtlMain ctl = new CtlMain(terminal, environment, connector);
        try {
            return ctl.execute(arguments);
        } finally {
            ctl.connector.ifPresent(ClusterConnector::close);
        }
    }

    private int execute(String... arguments) {
        return model(List.of(arguments)).execute(arguments);
    }

    /** Returns the picocli model with all subcommands, to generate the reference and the manual pages. */
    public static CommandLine commandLine() {
        return new CtlMain(Terminal.ofProcess(), Map.of(), Optional.empty()).model(List.of());
    }

    /** Builds the picocli model with only the subcommands named in the arguments, because adding all is slow. */
    private CommandLine model(List<String> arguments) {
        CommandLine model = new CommandLine(this);
        List<String> named = COMMANDS.stream().filter(arguments::contains).toList();
        (named.isEmpty() ? COMMANDS : named).forEach(name -> model.addSubcommand(name, command(name)));

        if (arguments.contains(RestartCommand.ROLLING) || arguments.contains(RestartCommand.AGENTS)) {
            // patronictl's restart requires CLUSTER. A default makes it optional for our own options only.
            model.setDefaultValueProvider(argument -> argument.paramLabel().equals("CLUSTER") ? "" : null);
        }
        model.getHelpSectionMap().remove(UsageMessageSpec.SECTION_KEY_COMMAND_LIST_HEADING);
        model.getHelpSectionMap().put(UsageMessageSpec.SECTION_KEY_COMMAND_LIST, CtlMain::groupedCommands);
        model.setOut(Terminal.writer(terminal.out()));
        model.setErr(Terminal.writer(terminal.err()));
        model.setColorScheme(CommandLine.Help.defaultColorScheme(terminal.isInteractive() ? Ansi.AUTO : Ansi.OFF));
        model.setParameterExceptionHandler(new UsageErrorHandler(terminal));
        model.setExecutionExceptionHandler((failure, command, parsed) -> reportFailure(failure));
        return model;
    }

    private static String groupedCommands(CommandLine.Help help) {
        StringBuilder text = new StringBuilder();
        for (Group group : GROUPS) {
            Map<String, CommandLine.Help> commands = new LinkedHashMap<>(help.subcommands());
            commands.keySet().retainAll(group.commands());
            if (!commands.isEmpty()) {
                text.append("\n" + group.heading() + ":\n" + help.commandList(commands));
            }
        }
        return text.toString();
    }

    private static Object command(String name) {
        return switch (name) {
            case "list" -> new ListCommand();
            case "topology" -> new TopologyCommand();
            case "url" -> new UrlCommand();
            case "dsn" -> new DsnCommand();
            case "show-config" -> new ShowConfigCommand();
            case "history" -> new HistoryCommand();
            case "version" -> new VersionCommand();
            case "watch" -> new WatchCommand();
            case "health" -> new HealthCommand();
            case "operations" -> new OperationsCommand();
            case "events" -> new EventsCommand();
            case "report" -> new ReportCommand();
            case "page" -> new PageCommand();
            case "logs" -> new LogsCommand();
            case "pooler" -> new PoolerCommand();
            case "backup" -> new BackupCommand();
            case "restore" -> new RestoreCommand();
            case "upgrade" -> new UpgradeCommand();
            case "explain" -> new ExplainCommand();
            case "query" -> new QueryCommand();
            case "switchover" -> new SwitchoverCommand();
            case "failover" -> new FailoverCommand();
            case "maintenance" -> new MaintenanceCommand();
            case "pause" -> new PauseCommand();
            case "resume" -> new ResumeCommand();
            case "restart" -> new RestartCommand();
            case "reload" -> new ReloadCommand();
            case "reinit" -> new ReinitCommand();
            case "rollout" -> new RolloutCommand();
            case "flush" -> new FlushCommand();
            case "edit-config" -> new EditConfigCommand();
            case "remove" -> new RemoveCommand();
            case "remove-node" -> new RemoveNodeCommand();
            case "demote-cluster" -> new DemoteClusterCommand();
            case "promote-cluster" -> new PromoteClusterCommand();
            case "check" -> new CheckCommand();
            case "completion" -> new CompletionCommand();
            default -> throw new IllegalArgumentException(name);
        };
    }

    /** Prints a {@link CtlException} as a short message. Any other exception is a bug and gets a stack trace. */
    private int reportFailure(Exception failure) {
        if (failure instanceof CtlException.Aborted) {
            terminal.printError(failure.getMessage());
        } else if (failure instanceof OutcomeUnknownException unknown) {
            terminal.printError("Error: the outcome is unknown: " + unknown.getMessage());
            terminal.printError("To find out, run 'regentctl operations"
                    + unknown.problem().operation().map(id -> " --follow " + id).orElse("") + "'.");
        } else if (failure instanceof CtlException || failure instanceof AdminException) {
            terminal.printError("Error: " + failure.getMessage());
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

    boolean overridesDcs() {
        return dcsUrl.isPresent() || apiUrl.isPresent();
    }

    ClusterConnector connector() throws CtlException {
        if (connector.isEmpty()) {
            try {
                ClientConfig config = ClientConfig.read(file(), environment, dcsUrl);
                connector = Optional.of(
                        new ClusterConnector(config, apiUrl, new HttpMemberApi(config, insecure), config::connect));
            } catch (ConfigException e) {
                throw new CtlException(e.getMessage());
            }
        }
        return connector.get();
    }

    /** Returns the configuration file. An explicitly specified file must exist; the default file is optional. */
    Optional<Path> file() throws CtlException {
        Optional<Path> named = configFile.or(() -> Optional.ofNullable(environment.get("PATRONICTL_CONFIG_FILE"))
                .filter(text -> !text.isBlank())
                .map(Path::of));
        if (named.isPresent() && !Files.isReadable(named.get())) {
            throw new CtlException("Provided config file " + named.get()
                    + " not existing or no read rights. Check the -c/--config-file parameter");
        }
        Optional<Path> file = named.or(() -> Optional.of(Path.of(System.getProperty("user.home", "/"), DEFAULT_FILE))
                .filter(Files::isReadable));
        // The local agent's credentials must not be sent to a cluster that the user has specified in another way.
        boolean specified =
                overridesDcs() || environment.keySet().stream().anyMatch(name -> name.startsWith("PATRONI_"));
        return file.isPresent() || specified ? file : localAgent();
    }

    private static Optional<Path> localAgent() throws CtlException {
        if (!Files.isDirectory(AGENT_DIRECTORY)) {
            return Optional.empty();
        }
        if (!Files.isReadable(AGENT_DIRECTORY)) {
            throw new CtlException("this user may not read the agent's configuration in " + AGENT_DIRECTORY
                    + ": run regentctl with sudo or as postgres, or specify -c, --dcs-url or --api-url");
        }
        try {
            return ConfigSource.files(AGENT_DIRECTORY).isEmpty() ? Optional.empty() : Optional.of(AGENT_DIRECTORY);
        } catch (ConfigException e) {
            throw new CtlException(e.getMessage());
        }
    }

    /** Provides the version line: the Patroni version that the agents report, and the version of pgregent. */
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
