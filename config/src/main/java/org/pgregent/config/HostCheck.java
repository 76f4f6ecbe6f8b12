package org.pgregent.config;

import static org.pgregent.config.schema.Problem.Severity.ERROR;
import static org.pgregent.config.schema.Problem.Severity.IGNORABLE;

import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Proxy;
import java.net.ServerSocket;
import java.net.Socket;
import java.nio.file.Files;
import java.nio.file.InvalidPathException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.pgregent.config.schema.Document;
import org.pgregent.config.schema.Problem;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Ownership;
import org.pgregent.pg.process.Programs;
import org.pgregent.pg.process.VersionedBinDir;

/** Checks a configuration against this host's ports, paths and programs. Most findings do not block startup. */
public final class HostCheck {

    private static final int CONNECT_TIMEOUT_MILLIS = 2000;
    private static final List<String> LOCAL_ONLY_HOSTS = List.of("127.0.0.1", "0.0.0.0", "*", "::1", "localhost");
    private static final List<String> PROGRAMS =
            List.of("initdb", "postgres", "pg_ctl", "pg_controldata", "pg_basebackup", "pg_rewind", "pg_waldump");
    private static final Pattern HOST_PORT =
            Pattern.compile("(?:[a-z]+://)?(?:[^@/]*@)?(\\[[^]]+]|[^:/]*)(?::(\\d+))?(?:/.*)?");
    private static final Map<String, Integer> DCS_PORTS =
            Map.of("consul", 8500, "etcd", 2379, "etcd3", 2379, "zookeeper", 2181);

    private final Document document;
    private final List<Problem> problems = new ArrayList<>();

    private HostCheck(Document document) {
        this.document = document;
    }

    /** Runs all checks. Pass false for {@code listenPorts} if a running agent already occupies the listen ports. */
    public static List<Problem> of(Document document, boolean listenPorts) {
        HostCheck check = new HostCheck(document);
        for (String section : List.of("restapi", "postgresql")) {
            check.checkConnectAddress(section);
            if (listenPorts) {
                check.checkListenPort(section, section.equals("restapi") ? 8008 : 5432);
            }
        }
        check.checkDataDir();
        check.checkDebianAutostart();
        check.checkStateDir();
        check.checkPrograms();
        check.checkLogDir();
        check.checkDcs();
        WatchdogSection.onThisHost(document).ifPresent(check.problems::add);
        return List.copyOf(check.problems);
    }

    private Optional<String> text(String path) {
        return document.at(List.of(path.split("\\."))).map(String::valueOf).filter(text -> !text.isBlank());
    }

    private void add(Problem.Severity severity, String path, Object value, String reason, String remedy) {
        problems.add(Problem.of(severity, path, value, reason, remedy));
    }

    private void checkConnectAddress(String section) {
        String key = section + ".connect_address";
        text(key).ifPresent(address -> {
            Matcher parts = HOST_PORT.matcher(address);
            if (parts.matches() && LOCAL_ONLY_HOSTS.contains(parts.group(1).replaceAll("[\\[\\]]", ""))) {
                add(
                        IGNORABLE,
                        key,
                        address,
                        "must not contain \"127.0.0.1\", \"0.0.0.0\", \"*\", \"::1\", \"localhost\"",
                        "use an address at which other hosts can reach this node");
            }
        });
    }

    private void checkListenPort(String section, int defaultPort) {
        String key = section + ".listen";
        String listen = text(key).orElse("");
        int comma = listen.lastIndexOf(',');
        Matcher last = HOST_PORT.matcher(listen.substring(comma + 1).trim());
        if (listen.isEmpty() || !last.matches()) {
            return;
        }
        int port = port(last.group(2), defaultPort);
        List<String> hosts = new ArrayList<>(
                comma < 0 ? List.of() : Arrays.asList(listen.substring(0, comma).split(",")));
        hosts.add(last.group(1));
        for (String host : hosts) {
            String bare = host.trim().replaceAll("[\\[\\]]", "");
            try (ServerSocket socket = new ServerSocket()) {
                socket.setReuseAddress(true);
                socket.bind(
                        bare.isEmpty() || bare.equals("*")
                                ? new InetSocketAddress(port)
                                : new InetSocketAddress(InetAddress.getByName(bare), port));
            } catch (IOException | IllegalArgumentException e) {
                boolean taken = String.valueOf(e.getMessage()).contains("in use");
                add(
                        IGNORABLE,
                        key,
                        listen,
                        taken ? "Port " + port + " is already in use." : "cannot be bound (" + e.getMessage() + ")",
                        taken
                                ? "free the port, or use --ignore-listen-port if the agent is already running"
                                : "use an address of this host");
            }
        }
    }

    private void checkDataDir() {
        text("postgresql.data_dir").ifPresent(text -> path(text).ifPresent(dir -> {
            if (Files.isDirectory(dir) && !isEmpty(dir) && !Files.exists(dir.resolve("global/pg_control"))) {
                add(
                        IGNORABLE,
                        "postgresql.data_dir",
                        text,
                        "doesn't look like a valid data directory",
                        "specify another directory, or empty this one");
            }
        }));
    }

    private void checkDebianAutostart() {
        text("postgresql.data_dir")
                .flatMap(HostCheck::path)
                .flatMap(dir -> DebianCluster.autostartWarning(
                        dir, text("postgresql.config_dir").flatMap(HostCheck::path)))
                .ifPresent(why ->
                        problems.add(new Problem(IGNORABLE, "postgresql.data_dir", "postgresql.data_dir: " + why)));
    }

    /** Checks the state directory. A problem is not fatal, because the agent may run as a different user. */
    private void checkStateDir() {
        text("regent.state_dir")
                .flatMap(HostCheck::path)
                .or(() -> text("postgresql.data_dir")
                        .or(() -> text("zookeeper.embedded.data_dir"))
                        .flatMap(HostCheck::path)
                        .map(StateDirectory::defaultFor))
                .filter(Path::isAbsolute)
                .ifPresent(directory -> StateDirectory.accessProblem(directory)
                        .ifPresent(why -> problems.add(new Problem(
                                IGNORABLE, "regent.state_dir", "regent.state_dir '" + directory + "' " + why))));
    }

    private static boolean isEmpty(Path dir) {
        try (Stream<Path> entries = Files.list(dir)) {
            return entries.map(entry -> String.valueOf(entry.getFileName()))
                    .allMatch(name -> name.startsWith(".") || name.equals("lost+found"));
        } catch (IOException unreadable) {
            // Treat an unreadable directory as empty, which causes no warning: it probably belongs to another user.
            return true;
        }
    }

    private void checkPrograms() {
        String binDir = text("postgresql.bin_dir").orElse("");
        Optional<Path> configured =
                Optional.of(binDir).filter(text -> !text.isEmpty()).flatMap(HostCheck::path);
        Optional<Path> directory = text("postgresql.data_dir")
                .flatMap(HostCheck::path)
                .flatMap(data -> VersionedBinDir.forData(
                        configured, text("postgresql.bin_dir_template"), data, Optional.empty()))
                .or(() -> configured);
        if (!document.values().containsKey("postgresql")) {
            return;
        }
        if (directory.isPresent() && !Files.isDirectory(directory.get())) {
            add(
                    ERROR,
                    "postgresql.bin_dir",
                    binDir,
                    "does not exist",
                    "specify the directory of the PostgreSQL executables");
            return;
        }
        Map<String, String> names = new HashMap<>();
        PROGRAMS.forEach(program -> names.put(
                program,
                text("postgresql.bin_name." + program)
                        .filter(name -> path(name).isPresent())
                        .orElse(program)));
        Programs programs = new Programs(directory, names);
        for (String program : PROGRAMS) {
            try {
                programs.find(program);
            } catch (PostgresException missing) {
                // Without pg_waldump, a crashed primary is rewound even if it has not diverged.
                add(
                        program.equals("pg_waldump") ? Problem.Severity.HINT : ERROR,
                        "postgresql.bin_dir",
                        binDir,
                        "does not contain '" + names.get(program) + "' in '" + (binDir.isEmpty() ? "$PATH" : binDir)
                                + "'",
                        "install the program, or specify another directory");
            }
        }
        text("postgresql.data_dir")
                .ifPresent(text -> path(text).ifPresent(dir -> checkMajorVersion(programs, text, dir)));
    }

    private void checkMajorVersion(Programs programs, String text, Path dataDir) {
        if (!Files.exists(dataDir.resolve("PG_VERSION"))) {
            return;
        }
        Optional<String> why;
        try {
            Path server = programs.find("postgres");
            Optional<String> unsafe = Ownership.ofThisProcess().findProblem(server);
            if (unsafe.isPresent()) {
                // Do not execute a program that another user could have modified: this check may run as root.
                add(IGNORABLE, "postgresql.bin_dir", server, "was not executed to check its version", unsafe.get());
                return;
            }
            why = programs.versionMismatch(dataDir);
        } catch (PostgresException | IOException e) {
            why = Optional.of(String.valueOf(e.getMessage()));
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return;
        }
        why.ifPresent(reason -> add(
                ERROR,
                "postgresql.data_dir",
                text,
                "didn't pass validation: " + reason,
                "set postgresql.bin_dir to the matching PostgreSQL version, or upgrade the data directory"));
    }

    private void checkLogDir() {
        text("log.dir")
                .filter(dir -> path(dir).filter(Files::isDirectory).isEmpty())
                .ifPresent(dir -> add(IGNORABLE, "log.dir", dir, "does not exist", "create the directory"));
    }

    private void checkDcs() {
        DCS_PORTS.forEach((section, port) -> {
            for (String key : List.of("hosts", "host", "url", "proxy")) {
                document.at(List.of(section, key)).ifPresent(value -> checkReachable(section + "." + key, value, port));
            }
        });
    }

    private void checkReachable(String path, Object value, int defaultPort) {
        List<?> all = value instanceof List<?> list
                ? list
                : Arrays.asList(String.valueOf(value).split(","));
        for (Object each : all) {
            Matcher server = HOST_PORT.matcher(String.valueOf(each).trim().replaceAll("^['\"]|['\"]$", ""));
            if (!server.matches()) {
                continue;
            }
            String host = server.group(1);
            int port = port(server.group(2), defaultPort);
            try (Socket socket = new Socket(Proxy.NO_PROXY)) {
                socket.connect(
                        new InetSocketAddress(InetAddress.getByName(host.replaceAll("[\\[\\]]", "")), port),
                        CONNECT_TIMEOUT_MILLIS);
            } catch (IOException | IllegalArgumentException e) {
                problems.add(new Problem(
                        IGNORABLE,
                        path,
                        path + " '" + host + ":" + port
                                + "' is not reachable: start the server, or correct the address"));
            }
        }
    }

    private static int port(@Nullable String text, int defaultPort) {
        try {
            return text == null ? defaultPort : Integer.parseInt(text);
        } catch (NumberFormatException tooLong) {
            return -1;
        }
    }

    private static Optional<Path> path(String text) {
        try {
            return Optional.of(Path.of(text));
        } catch (InvalidPathException e) {
            return Optional.empty();
        }
    }
}
