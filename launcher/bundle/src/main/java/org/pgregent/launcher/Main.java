package org.pgregent.launcher;

import java.io.IOException;
import java.nio.file.FileSystemException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import org.pgregent.config.LauncherConfig;
import org.pgregent.config.LogConfig;
import org.pgregent.config.WitnessConfig;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;
import org.pgregent.config.source.ConfigSource;
import org.pgregent.config.source.EnvironmentVariables;
import org.pgregent.core.agent.Agent;
import org.pgregent.ctl.CtlMain;
import org.pgregent.host.AsUser;
import org.pgregent.host.Jvm;
import org.pgregent.host.net.RestRequests;
import org.pgregent.launcher.demo.DemoCommand;
import org.pgregent.launcher.log.ProgramLog;
import org.pgregent.launcher.notify.ServiceManager;
import org.pgregent.launcher.run.Node;
import org.pgregent.launcher.run.NodeLifecycle;
import org.pgregent.launcher.run.Witness;
import org.pgregent.setup.InitCommand;
import org.pgregent.setup.InviteCommand;
import org.pgregent.setup.JoinCommand;
import org.pgregent.setup.RecoverCommand;
import org.pgregent.setup.RefreshCommand;
import org.pgregent.setup.RenewCommand;
import org.pgregent.setup.RotateCommand;
import org.pgregent.setup.connect.ConnectCommand;
import picocli.CommandLine;
import picocli.CommandLine.ArgGroup;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.ParameterException;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

@Command(
        name = "regent",
        mixinStandardHelpOptions = true,
        versionProvider = Main.OwnVersion.class,
        sortOptions = false,
        usageHelpWidth = 120,
        description = {
            "High availability for PostgreSQL. One agent runs with each server,"
                    + " and the agents elect a leader through a distributed configuration store (DCS).",
            ""
        },
        footer = {
            "",
            "First steps",
            "  sudo regent init --nodes 3   create a cluster; prints the command to run on the other two machines",
            "  regent demo                  run a temporary three-node cluster on this machine; Ctrl-C removes it",
            "  regent demo --kill-primary   run the demo cluster, kill its primary and show the failover",
            "  regent --generate-sample-config node1.yml      write a sample configuration to edit",
            "  regent --validate-config node1.yml             report all problems in the configuration",
            "  regent --print-effective-config node1.yml      show the values in effect and their sources",
            "  regent node1.yml             run the agent for one node",
            "",
            "Example configuration (unknown keys are ignored, so existing Patroni files work)",
            "  scope: main                          # the cluster name",
            "  name: node1                          # the node name, unique in the cluster",
            "  restapi:",
            "    listen: 10.0.0.1:8008",
            "  zookeeper:",
            "    hosts: ['10.0.0.7:2181', '10.0.0.8:2181', '10.0.0.9:2181']",
            "  bootstrap:                           # used only to create a new cluster",
            "    dcs: {ttl: 30, loop_wait: 10, retry_timeout: 10}",
            "    initdb: [data-checksums, {encoding: UTF8}]",
            "    pg_hba:",
            "    - host replication replicator 10.0.0.0/24 scram-sha-256",
            "    - host all all 10.0.0.0/24 scram-sha-256",
            "  postgresql:",
            "    listen: 10.0.0.1:5432",
            "    connect_address: 10.0.0.1:5432",
            "    data_dir: /var/lib/postgresql/15/ha",
            "    authentication:",
            "      superuser: {username: postgres, password: ...}",
            "      replication: {username: replicator, password: ...}",
            "",
            "Without an external DCS, the agents can run an embedded"
                    + " ZooKeeper (the same on every node, except for id):",
            "  zookeeper:",
            "    embedded:",
            "      id: 1",
            "      data_dir: /var/lib/postgresql/quorum",
            "      secret: at-least-16-characters",
            "      servers: {1: '10.0.0.1:2888:3888:2181', 2: '10.0.0.2:2888:3888:2181', 3: '10.0.0.3:2888:3888:2181'}",
            "",
            "With only two PostgreSQL hosts, add a witness as the third ZooKeeper server."
                    + " Omit its postgresql section and set:",
            "  regent: {witness: true}",
            "",
            "Manage a cluster: bin/regentctl, or 'regent ctl':"
                    + " list, switchover, restart, edit-config ... (regent ctl --help).",
            "Query a running agent: curl http://10.0.0.1:8008/cluster."
                    + " On the agent's host, /regent/explain shows its last",
            "decision and the reason. If started as root,"
                    + " the agent runs as the owner of the data directory, or as postgres.",
            "On SIGTERM the agent stops PostgreSQL,"
                    + " hands over leadership and exits with code 0. On SIGHUP it reloads its",
            "configuration and logs a warning for settings that require a restart.",
            "",
            "Exit codes: 0 success, 1 configuration or other error, 2 invalid command line, 5 log lines were lost."
        },
        subcommands = {
            InitCommand.class,
            JoinCommand.class,
            InviteCommand.class,
            ConnectCommand.class,
            RefreshCommand.class,
            RenewCommand.class,
            RotateCommand.class,
            RecoverCommand.class,
            DemoCommand.class,
            RulesCommand.class,
            Main.StageCommand.class,
            WarmUp.class
        })
public final class Main implements Callable<Integer> {

    /** The exit code if some log lines could not be written before the process exited. */
    private static final int LOG_LOST = 5;

    private static final int CLEANUP_SECONDS = 3;

    private static final String CTL = "ctl";

    @Spec
    private CommandSpec spec;

    @Parameters(
            index = "0",
            arity = "0..1",
            paramLabel = "FILE.yml",
            description =
                    "The node's configuration: a YAML file, or a directory of YAML files. If omitted, the PATRONI_*"
                            + " environment variables are used. With --generate-..., the file to write.")
    private Path source;

    @ArgGroup
    private ConfigActions configActions = new ConfigActions();

    /** Mutually exclusive options that process a configuration instead of running the agent. */
    static final class ConfigActions {
        @Option(
                names = "--validate-config",
                description =
                        "Report all problems in the configuration, one per line with key, value, reason and remedy;"
                                + " problems that depend on the current state of this host are"
                                + " marked (ignorable). Exits with 1 if there are problems.")
        private boolean validate;

        @Option(
                names = "--print-effective-config",
                description = "Print the values in effect and the source of each; secrets are masked.")
        private boolean printEffective;

        @Option(names = "--generate-sample-config", description = "Write a sample configuration.")
        private boolean generateSample;

        @Option(
                names = "--generate-config",
                description = "Generate a configuration from a running PostgreSQL server (see --dsn).")
        private boolean generate;
    }

    @Option(
            names = {"-i", "--ignore-listen-port"},
            description =
                    "With --validate-config: do not report ports that are in use, for example by a running agent.")
    private boolean ignoreListenPort;

    @Option(
            names = {"-p", "--print"},
            description = "With --validate-config: print the configuration as it was read, with secrets masked.")
    private boolean print;

    @Option(
            names = "--dsn",
            paramLabel = "DSN",
            defaultValue = "",
            description = "With --generate-config: the connection string for a superuser, such as"
                    + " 'host=localhost user=postgres'; without a host, the local Unix socket is used if it exists."
                    + " The password is taken from PGPASSWORD or prompted for.")
    private String dsn = "";

    @Option(
            names = "--reread",
            hidden = true,
            description = "The original configuration path, to reload after dropping root privileges.")
    private Path reread;

    @Option(
            names = "--reread-variables",
            hidden = true,
            description = "The file with the PATRONI_* variables saved before dropping root privileges.")
    private Path rereadVariables;

    @Option(
            names = "--plugins",
            hidden = true,
            description = "The directory to which the configured plug-ins were copied.")
    private Path plugins;

    private boolean filesAtStart;

    public static void main(String[] arguments) {
        if (arguments.length > 0 && arguments[0].equals(CTL)) {
            CtlMain.main(Arrays.copyOfRange(arguments, 1, arguments.length));
            return;
        }
        Jvm.setDefaults();
        RestRequests.configureJvm();
        ProgramLog log = ProgramLog.start();
        try {
            int code = execute(arguments);
            System.exit(log.flush() || code != 0 ? code : LOG_LOST);
        } catch (Error e) {
            log.flush();
            e.printStackTrace();
        } finally {
            // Halt the JVM: a library's thread could keep it alive, and then systemd would not restart the agent.
            Runtime.getRuntime().halt(1);
        }
    }

    /** Runs the command line. A lone configuration argument bypasses picocli, which would slow down startup. */
    private static int execute(String[] arguments) {
        if (arguments.length > 0 && arguments[0].equals("connect")) {
            // The proxy runs on every application's machine, so it does not spend memory on the other commands.
            return new CommandLine(new ConnectCommand())
                    .setCommandName("regent connect")
                    .execute(Arrays.copyOfRange(arguments, 1, arguments.length));
        }
        Main program = new Main();
        if (arguments.length == 1 && isConfiguration(Path.of(arguments[0]))) {
            program.source = Path.of(arguments[0]);
            return program.call();
        }
        return new CommandLine(program).execute(arguments);
    }

    /** A directory must have an absolute path, because a relative one could be the name of a command. */
    private static boolean isConfiguration(Path argument) {
        if (Files.isDirectory(argument)) {
            return argument.isAbsolute();
        }
        return argument.toString().matches("(?s).*\\.ya?ml") && Files.isRegularFile(argument);
    }

    @Override
    public Integer call() {
        if (configActions.generateSample
                || configActions.generate
                || configActions.validate
                || configActions.printEffective) {
            return reportingErrors(this::withConfiguration);
        }
        if (source == null
                && System.getenv().keySet().stream().noneMatch(name -> name.startsWith(EnvironmentVariables.PREFIX))) {
            throw new ParameterException(
                    spec.commandLine(), "no configuration file was specified and no PATRONI_* variable is set");
        }
        return reportingErrors(() -> {
            filesAtStart = source != null && Files.exists(source);
            Document document = PrivilegeDrop.readConfiguration(Optional.ofNullable(source), System.getenv());
            Role role = role(document, catalog(document), Optional.ofNullable(source));
            EnvironmentVariables.unknown(System.getenv()).forEach(hint -> System.err.println(hint.line()));
            return AsUser.isRunningAsRoot()
                    ? Jvm.runAsChild(role.privilegeDrop().prepare())
                    : role.run().call();
        });
    }

    /** The steps that differ between a database node and a witness: dropping root privileges, and running. */
    private record Role(PrivilegeDrop privilegeDrop, Callable<Integer> run) {}

    private Role role(Document document, ProviderCatalog catalog, Optional<Path> files) throws ConfigException {
        if (WitnessConfig.isWitness(document.values())) {
            WitnessConfig config = WitnessConfig.parse(document, catalog);
            return new Role(
                    new PrivilegeDrop(config.own(), config.dataDir(), config.dcs(), document, files, System.getenv()),
                    () -> run(new Witness(config), config.log()));
        }
        LauncherConfig config = LauncherConfig.parse(document, catalog);
        return new Role(
                new PrivilegeDrop(
                        config.regent(),
                        config.postgres().directories().dataDir(),
                        config.dcs(),
                        document,
                        files,
                        System.getenv()),
                () -> run(
                        new Node(config, catalog, this::rereadConfig, next -> AgentProcess.reconfigureLog(next.log()))
                                .inOwnProcess(System.getenv())
                                .afterFault(Main::haltSoon),
                        config.log()));
    }

    /**
     * Limits the cleanup after an internal error, so that the agent is restarted before the lease expires. The same
     * error may have killed a library's thread, and closing that library would then wait forever.
     */
    private static void haltSoon() {
        CompletableFuture.delayedExecutor(CLEANUP_SECONDS, TimeUnit.SECONDS, Runnable::run)
                .execute(() -> Runtime.getRuntime().halt(1));
    }

    private static int run(NodeLifecycle work, LogConfig log) throws ConfigException, InterruptedException {
        try (ServiceManager manager = ServiceManager.of(System.getenv())) {
            return AgentProcess.run(work, log, manager);
        }
    }

    private ProviderCatalog catalog(Document document) throws ConfigException {
        return plugins == null ? ProviderCatalog.of(document.values()) : ProviderCatalog.with(Optional.of(plugins));
    }

    /** Rereads the configuration files, using the environment variables from startup. */
    private Document rereadConfig() throws ConfigException {
        Map<String, String> variables =
                rereadVariables == null ? System.getenv() : PrivilegeDrop.variables(rereadVariables);
        // If the agent was started as root, "source" is a copy of the configuration and "reread" is the original.
        Path files = reread == null ? source : reread;
        return files != null && (reread != null || filesAtStart)
                ? ConfigSource.readExisting(files, variables)
                : ConfigSource.read(Optional.ofNullable(files), variables);
    }

    private int withConfiguration() throws ConfigException, IOException {
        ConfigCommands commands =
                new ConfigCommands(Optional.ofNullable(source), System.getenv(), this::catalog, System.out, System.err);
        if (configActions.generateSample) {
            return commands.sample();
        }
        if (configActions.generate) {
            return commands.generate(dsn);
        }
        return configActions.validate ? commands.validate(!ignoreListenPort, print) : commands.printEffective();
    }

    /** Runs a command and returns its exit code. Prints configuration and I/O errors without a stack trace. */
    private static int reportingErrors(Callable<Integer> work) {
        try {
            return work.call();
        } catch (ConfigException e) {
            ProgramLog.instance().flush();
            e.problems().forEach(System.err::println);
            return 1;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return 1;
        } catch (FileSystemException e) {
            String reason = e.getReason() == null ? e.getClass().getSimpleName() : e.getReason();
            System.err.println(e.getFile() + ": " + reason);
            return 1;
        } catch (IOException e) {
            System.err.println(e.getMessage());
            return 1;
        } catch (Exception e) {
            e.printStackTrace();
            return 1;
        }
    }

    /** Prints the command that runs the agent unprivileged, one argument per line, for a shell script to exec. */
    @Command(name = "internal-stage", hidden = true)
    static final class StageCommand implements Callable<Integer> {
        @Parameters(index = "0")
        private Path source;

        /** The argument as the user has typed it. */
        @Option(names = "--given")
        private String given = "";

        @Spec
        private CommandSpec spec;

        @Override
        public Integer call() {
            // Never treat the name of a subcommand as a configuration file: anybody may have put a file with that name
            // into the current directory.
            if (given.equals(CTL) || spec.parent().subcommands().containsKey(given)) {
                return 0;
            }
            return reportingErrors(() -> {
                Document document = PrivilegeDrop.readConfiguration(Optional.of(source), System.getenv());
                List<String> command = new Main()
                        .role(document, ProviderCatalog.of(document.values()), Optional.of(source))
                        .privilegeDrop()
                        .prepare();
                for (String argument : command) {
                    if (argument.indexOf('\n') >= 0) {
                        throw new ConfigException(
                                "a path contains a line break: " + argument.replace('\n', '?') + ": rename it");
                    }
                }
                EnvironmentVariables.unknown(System.getenv()).forEach(hint -> System.err.println(hint.line()));
                command.forEach(System.out::println);
                return 0;
            });
        }
    }

    static final class OwnVersion implements CommandLine.IVersionProvider {
        @Override
        public String[] getVersion() {
            return new String[] {"regent " + Agent.OWN_VERSION};
        }
    }
}
