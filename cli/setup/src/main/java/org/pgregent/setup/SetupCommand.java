package org.pgregent.setup;

import ch.qos.logback.classic.Level;
import ch.qos.logback.classic.Logger;
import java.io.ByteArrayOutputStream;
import java.io.Console;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import org.pgregent.config.ClientConfig;
import org.pgregent.config.ServerList;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.core.port.PostgresException;
import org.pgregent.ctl.client.ClusterConnector;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.client.HttpMemberApi;
import org.pgregent.ctl.console.Terminal;
import org.pgregent.host.AsUser;
import org.pgregent.operations.provisioning.SetupException;
import org.slf4j.LoggerFactory;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** The base class of the commands in this package. */
@Command(sortOptions = false, usageHelpWidth = 120)
abstract class SetupCommand implements Callable<Integer> {

    static final Path CONFIG_DIR = Path.of("/etc/pgregent");

    @SuppressWarnings("UnusedVariable") // read by picocli through reflection
    @Option(
            names = {"-h", "--help"},
            usageHelp = true,
            description = "Show this help.")
    private boolean help;

    /** Hidden, because the systemd unit reads only the default directory. Tests run several nodes on one machine. */
    @Option(names = "--config-dir", hidden = true)
    Path configDir = CONFIG_DIR;

    @Override
    public final Integer call() throws InterruptedException {
        // ZooKeeper's client may log a stack trace when it is closed. Real failures arrive as exceptions.
        if (LoggerFactory.getLogger("org.apache.zookeeper") instanceof Logger zooKeeper) {
            zooKeeper.setLevel(Level.OFF);
        }
        try {
            run();
            return 0;
        } catch (IOException
                | GeneralSecurityException
                | ConfigException
                | CtlException
                | PostgresException
                | IllegalArgumentException e) {
            System.err.println("Error: " + Terminal.harmless(SetupException.describe(e)));
            return 1;
        }
    }

    abstract void run()
            throws PostgresException, IOException, GeneralSecurityException, ConfigException, CtlException,
                    InterruptedException;

    static void requireRoot() throws SetupException {
        if (!AsUser.isRunningAsRoot()) {
            throw new SetupException("this command must run as root: repeat it with sudo");
        }
    }

    /** Reads the configuration of a node that {@code regent init} or {@code regent join} has set up. */
    ClientConfig config() throws SetupException, ConfigException {
        requireRoot();
        if (!Files.exists(configDir.resolve(ServerList.FILE))) {
            throw new SetupException(configDir.resolve(ServerList.FILE) + " does not exist: run this command on a node"
                    + " that 'regent init' or 'regent join' has set up. For other clusters, see docs/quorum.md");
        }
        return read(configDir);
    }

    static ClientConfig read(Path configDir) throws ConfigException {
        return ClientConfig.read(Optional.of(configDir), Map.of(), Optional.empty());
    }

    /** Reads a token from the terminal without echo, or from standard input. */
    static String readToken() throws IOException {
        Optional<Console> console = Optional.ofNullable(System.console());
        if (console.isEmpty()) {
            return readLine();
        }
        char[] token = console.get().readPassword("Token: ");
        return token == null ? "" : new String(token);
    }

    static String readLine() throws IOException {
        // Read byte by byte, because a buffered reader could consume the answer to the next prompt.
        ByteArrayOutputStream line = new ByteArrayOutputStream();
        for (int next = System.in.read(); next >= 0 && next != '\n'; next = System.in.read()) {
            line.write(next);
        }
        return line.toString(StandardCharsets.UTF_8);
    }

    static ClusterConnector connector(ClientConfig config) {
        return new ClusterConnector(config, Optional.empty(), new HttpMemberApi(config, false), config::connect);
    }

    /** Prints a line that another machine has sent. */
    static void show(String line) {
        System.out.println(Terminal.harmless(line));
    }
}
