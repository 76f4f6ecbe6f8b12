package org.pgregent.ctl;

import com.sun.net.httpserver.HttpServer;
import java.io.File;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.SocketException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.concurrent.FutureTask;
import java.util.jar.JarFile;
import java.util.regex.Pattern;
import org.pgregent.host.StateEntry;

/**
 * Loads regentctl's classes for the JVM's class data sharing (CDS) archive. It runs commands against a fake member,
 * then loads by name the classes that the DCS clients would load only after a successful call.
 */
final class CtlWarmUp {

    private static final String MEMBER = """
            {"name": "%s", "role": "%s", "state": "running", "api_url": "http://127.0.0.1:1/patroni", "host": "127.0.0.1",
             "port": 5432, "timeline": 1, "lag": 0, "lsn": "0/1", "receive_lag": 0, "receive_lsn": "0/1", "replay_lag": 0,
             "replay_lsn": "0/1", "tags": {"clonefrom": true}}""";

    private static final Map<String, String> ANSWERS = Map.of(
            "/cluster",
            "{\"members\": [" + MEMBER.formatted("a", "leader") + "," + MEMBER.formatted("b", "replica")
                    + "], \"scope\": \"warm\"}",
            "/patroni",
            "{\"database_system_identifier\": \"1\", \"patroni\": {\"version\": \"1\"}}",
            "/regent/health",
            "{\"state\": \"OK\", \"summary\": \"\", \"forecast\": \"\", \"status\": \"ok\"}",
            "/config",
            "{\"ttl\": 30}",
            "/history",
            "[[1, 1, \"\", \"\", \"a\"]]");

    /** Matches the class files that the DCS clients need to make a call. */
    private static final Pattern CLIENTS = Pattern.compile("(org/pgregent/dcs/|io/etcd/jetcd/(?!.*[Tt]est)"
            + "|io/grpc/(internal/|netty/|[A-Z])|com/google/protobuf/[A-Z]|io/netty/(buffer|handler/codec/http2)/"
            + ").*\\.class");

    private CtlWarmUp() {}

    public static void main(String[] arguments) throws IOException {
        HttpServer server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.createContext("/", exchange -> {
            byte[] answer =
                    ANSWERS.getOrDefault(exchange.getRequestURI().getPath(), "").getBytes(StandardCharsets.UTF_8);
            exchange.sendResponseHeaders(200, answer.length);
            exchange.getResponseBody().write(answer);
            exchange.close();
        });
        server.start();
        String url = "http://127.0.0.1:" + server.getAddress().getPort();
        for (List<String> command : List.of(
                List.of("--help"),
                List.of("list", "--help"),
                List.of("--api-url", url, "list"),
                List.of("--api-url", url, "topology"),
                List.of("--api-url", url, "list", "-f", "json"),
                List.of("--api-url", url, "history"),
                List.of("--api-url", url, "show-config"),
                List.of("--api-url", url, "explain"),
                List.of("--api-url", url, "health"),
                List.of("--api-url", url, "backup", "now"),
                List.of("--nonsense"))) {
            CtlMain.run(command.toArray(String[]::new));
        }
        server.stop(0);
        listThroughSocket();
        for (String dcsUrl : List.of("etcd3://127.0.0.1:1", "consul://127.0.0.1:1", "zookeeper://127.0.0.1:1")) {
            CtlMain.run("-d", dcsUrl, "list", "warm");
        }
        loadClients(Path.of(System.getProperty("java.class.path").split(File.pathSeparator)[0]));
        System.exit(0);
    }

    private static void listThroughSocket() throws IOException {
        Path directory = Files.createTempDirectory("warm");
        Files.writeString(directory.resolve("node.yml"), """
            scope: warm  # a comment
            regent:
              state_dir: "%s"
            zookeeper: {embedded: {id: 1, servers: {1: "127.0.0.1:1:2:3"}}}
            bootstrap:
              initdb:
                - true
            """.formatted(directory));
        try (ServerSocketChannel agent = ServerSocketChannel.open(StandardProtocolFamily.UNIX)
                .bind(UnixDomainSocketAddress.of(StateEntry.MEMBERS_SOCKET.in(directory)))) {
            CtlCommand.THREADS.execute(new FutureTask<>(() -> {
                try (SocketChannel caller = agent.accept()) {
                    return caller.write(StandardCharsets.UTF_8.encode(ANSWERS.getOrDefault("/cluster", "")));
                }
            }));
            CtlMain.run("-c", directory.toString(), "list");
        } catch (SocketException pathTooLong) {
            System.err.println("Skipping the local socket: " + pathTooLong.getMessage());
        }
    }

    private static void loadClients(Path jar) throws IOException {
        if (!Files.isRegularFile(jar)) {
            return;
        }
        try (JarFile file = new JarFile(jar.toFile())) {
            file.stream()
                    .map(entry -> entry.getName())
                    .filter(name -> CLIENTS.matcher(name).matches())
                    .forEach(name -> load(name.replace(".class", "").replace('/', '.')));
        }
    }

    /** Loads the class, or skips it if it depends on a missing library. */
    private static void load(String name) {
        try {
            Class.forName(name, false, CtlWarmUp.class.getClassLoader());
        } catch (ClassNotFoundException | LinkageError missingDependency) {
            System.err.println("Skipping a class that cannot be loaded: " + name);
        }
    }
}
