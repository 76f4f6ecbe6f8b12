package org.pgregent.example.table;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.TimeUnit;
import java.util.function.UnaryOperator;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.ServerProcess;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.postgresql.Driver;

/**
 * A PostgreSQL server that holds the DCS table, on a free loopback port. PostgreSQL refuses to run as root, so a test
 * that runs as root passes {@code asUser}, which wraps a command so that it runs as another user.
 */
public final class TableServer implements AutoCloseable {

    private static final Duration TIMEOUT = Duration.ofSeconds(60);
    private static final String USER = "store";
    private static final String PASSWORD = "secret-of-the-store";
    private static final String INITIALIZE = "umask 077; printf %s \"$3\" >\"$2.pw\" && \"$1\" -D \"$2\" -U " + USER
            + " -A scram-sha-256 --pwfile=\"$2.pw\" -E UTF8 --no-sync && rm \"$2.pw\"";
    /**
     * A script that signals the postmaster and each child. Every child is in its own process group and may exit before
     * it is signaled.
     */
    private static final String SIGNAL =
            "for child in $(ps -o pid= --ppid \"$2\"); do kill -\"$1\" \"$child\" || ! kill -0 \"$child\";"
                    + " done; kill -\"$1\" \"$2\"";

    /**
     * A script that suspends the server with SIGSTOP, postmaster first, so that no child is forked or reaped meanwhile.
     * It waits until the processes have stopped, because a signal can take effect late on a busy machine.
     */
    private static final String FREEZE =
            "kill -STOP \"$1\" || exit 1; until ps -o stat= -p \"$1\" | grep -q '^T'; do sleep 0.01; done;"
                    + " kill -STOP $(ps -o pid= --ppid \"$1\");"
                    + " while ps -o stat= --ppid \"$1\" | grep -qv '^[TZ]'; do sleep 0.01; done";

    private final Path data;
    private final Path logs;
    private final int port;
    private final UnaryOperator<List<String>> asUser;
    private ServerProcess process;

    /**
     * Runs initdb and starts the server.
     *
     * @param data the data directory, which must not exist yet; the server's OS user must be able to create it
     * @param logs an existing directory for log files, writable by this process
     */
    public static TableServer start(Path data, Path logs, UnaryOperator<List<String>> asUser)
            throws IOException, InterruptedException {
        TableServer server = new TableServer(data, logs, asUser);
        server.shell(INITIALIZE, program("initdb"), data.toString(), PASSWORD);
        server.start();
        return server;
    }

    private TableServer(Path data, Path logs, UnaryOperator<List<String>> asUser) throws IOException {
        this.data = data;
        this.logs = logs;
        this.asUser = asUser;
        this.port = FreePorts.take();
    }

    public int port() {
        return port;
    }

    /**
     * Returns the {@code postgres_table} configuration section for the given port, which is the server's or a proxy's.
     */
    public static Map<String, Object> settings(int port) {
        return Map.of("url", "jdbc:postgresql://127.0.0.1:" + port + "/postgres", "user", USER, "password", PASSWORD);
    }

    /** Starts the server, or restarts it after {@link #kill}, and waits until it accepts queries. */
    public void start() throws IOException, InterruptedException {
        long end = System.nanoTime() + TIMEOUT.toNanos();
        while (true) {
            if (process == null || !process.alive()) {
                process = ServerProcess.start("store", logs, asUser.apply(command()));
            }
            try {
                execute("SELECT 1");
                return;
            } catch (SQLException notYet) {
                if (System.nanoTime() - end > 0) {
                    throw new IOException(
                            "PostgreSQL did not accept connections in time; its log: " + process.log(), notYet);
                }
                TimeUnit.MILLISECONDS.sleep(50);
            }
        }
    }

    private List<String> command() {
        List<String> command = new ArrayList<>(List.of(program("postgres"), "-D", data.toString()));
        for (String setting : List.of(
                "port=" + port, "listen_addresses=127.0.0.1", "unix_socket_directories=", "shared_buffers=16MB")) {
            command.addAll(List.of("-c", setting));
        }
        return command;
    }

    public void execute(String sql) throws SQLException {
        try (Connection session = connect();
                Statement statement = session.createStatement()) {
            statement.execute(sql);
        }
    }

    /** Connects as the database role that the DCS plug-in uses. */
    public Connection connect() throws SQLException {
        Properties properties = new Properties();
        properties.setProperty("user", USER);
        properties.setProperty("password", PASSWORD);
        properties.setProperty("socketTimeout", "30");
        properties.setProperty("connectTimeout", "30");
        return new Driver().connect("jdbc:postgresql://127.0.0.1:" + port + "/postgres", properties);
    }

    public void freeze() throws IOException, InterruptedException {
        shell(FREEZE, Long.toString(process.pid()));
    }

    public void thaw() throws IOException, InterruptedException {
        shell(SIGNAL, "CONT", Long.toString(process.pid()));
    }

    /** Kills all processes of the server at once. */
    public void kill() throws IOException, InterruptedException {
        if (process.alive()) {
            freeze();
            shell(SIGNAL, "KILL", Long.toString(process.pid()));
        }
        process.kill();
    }

    private void shell(String script, String... arguments) throws IOException, InterruptedException {
        List<String> command = new ArrayList<>(List.of("sh", "-c", script, "sh"));
        command.addAll(List.of(arguments));
        Path output = logs.resolve("shell.log");
        Process shell = new ProcessBuilder(asUser.apply(command))
                .redirectErrorStream(true)
                .redirectOutput(ProcessBuilder.Redirect.to(output.toFile()))
                .directory(Path.of("/").toFile())
                .start();
        if (!shell.waitFor(TIMEOUT.toSeconds(), TimeUnit.SECONDS)) {
            shell.destroyForcibly();
            throw new IOException(script + " did not exit in time");
        }
        if (shell.exitValue() != 0) {
            throw new IOException(script + " failed: " + Files.readString(output));
        }
    }

    private static String program(String name) {
        return TestedPostgres.binDir().resolve(name).toString();
    }

    @Override
    public void close() {
        try {
            kill();
        } catch (IOException e) {
            process.close();
        } catch (InterruptedException e) {
            process.close();
            Thread.currentThread().interrupt();
        }
    }
}
