package org.pgregent.launcher;

import java.io.IOException;
import java.lang.invoke.LambdaConversionException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Callable;
import java.util.jar.JarEntry;
import java.util.jar.JarFile;
import org.pgregent.config.LauncherConfig;
import org.pgregent.config.plugin.ProviderCatalog;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.config.schema.Document;
import org.pgregent.config.source.ConfigSource;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsProvider;
import org.pgregent.host.AsUser;
import org.pgregent.host.Jvm;
import org.pgregent.host.Scratch;
import org.pgregent.host.net.HttpClients;
import org.pgregent.launcher.run.Node;
import org.pgregent.operations.provisioning.LoopbackCertificate;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import picocli.CommandLine.Command;

/**
 * Loads an agent's classes for the JVM's class data sharing (CDS) archive by briefly running a node, with embedded
 * ZooKeeper but no PostgreSQL. Failures are harmless: a class missing from the archive only loads more slowly.
 */
@Command(name = Jvm.WARM_UP, hidden = true)
final class WarmUp implements Callable<Integer> {

    private static final Logger LOG = LoggerFactory.getLogger(WarmUp.class);
    private static final String UNUSED_ADDRESS = "127.0.0.1:1";
    private static final Duration REQUEST_TIMEOUT = Duration.ofSeconds(2);
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    /**
     * The configuration of the temporary node. It has no bootstrap section, so the node never runs initdb. A local user
     * who controlled the node's /config key could run programs under our account. To prevent that, the quorum has a
     * random secret, and uses TLS so that nobody can take its port and impersonate it.
     */
    private static final String CONFIGURATION = """
            {scope: warm, name: up,
             restapi: {listen: '127.0.0.1:%2$d', authentication: {username: a, password: '%6$s'}},
             zookeeper: {embedded: {id: 1, data_dir: '%1$s/quorum', secret: '%6$s',
                                    cacert: '%1$s/ca.crt', cert: '%1$s/node.crt', key: '%1$s/node.key',
                                    servers: {1: '127.0.0.1:%3$d:%4$d:%5$d'}}},
             postgresql: {listen: '127.0.0.1:1', data_dir: '%1$s/data', pgpass: '%1$s/pgpass',
                          authentication: {superuser: {username: a, password: b}, replication: {username: b}}}}
            """;

    /** All classes of these packages are loaded explicitly, because the short warm-up run uses only some. */
    private static final List<String> BY_NAME = List.of("org/pgregent/", "org/postgresql/");

    private static final List<String> USED_IN_FAILOVER = List.of(
            "org.pgregent.core.",
            "org.pgregent.pg.",
            "org.pgregent.host.",
            "org.pgregent.operations.pooler.",
            "org.pgregent.operations.events.",
            "org.pgregent.dcs.",
            "org.pgregent.rest.");

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (AsUser.isRunningAsRoot()) {
            System.err.println("The warm-up does not run as root: start it with bin/regent, which changes the user");
            return 1;
        }
        Path directory = Files.createTempDirectory("pgregent-warm-up-");
        try {
            ProviderCatalog catalog = ProviderCatalog.onClassPath();
            runNode(directory, catalog);
            for (String section : catalog.sections()) {
                open(catalog.forSection(section).orElseThrow(), section, directory);
            }
        } catch (ConfigException expected) {
            LOG.debug("Ignoring an expected error during class loading warm-up: {}", expected.getMessage());
        } finally {
            Scratch.delete(directory);
        }
        connectTo(UNUSED_ADDRESS);
        loadByName();
        return 0;
    }

    private static void runNode(Path directory, ProviderCatalog catalog)
            throws ConfigException, IOException, InterruptedException {
        LoopbackCertificate.write(directory);
        List<Integer> ports = Scratch.freePorts(4);
        Path file = Files.writeString(
                directory.resolve("warm.yml"),
                CONFIGURATION.formatted(
                        directory, ports.get(0), ports.get(1), ports.get(2), ports.get(3), UUID.randomUUID()));
        Document document = ConfigSource.read(Optional.of(file), Map.of());
        Node node = new Node(LauncherConfig.parse(document, catalog), catalog, () -> document, next -> {});
        Thread running = new Thread(() -> run(node), "warm-up");
        running.setDaemon(true);
        running.start();
        HttpClient client = HttpClients.builder().build();
        long deadline = System.nanoTime() + TIMEOUT.toNanos();
        for (String path : List.of("/patroni", "/cluster", "/config", "/history", "/primary", "/regent/explain")) {
            URI address = URI.create("http://127.0.0.1:" + ports.get(0) + path);
            while (!isAnswered(client, address) && running.isAlive() && System.nanoTime() - deadline < 0) {
                Thread.sleep(100);
            }
        }
        node.stop();
        running.join(TIMEOUT.toMillis());
    }

    private static void run(Node node) {
        try {
            node.run(() -> {});
        } catch (ConfigException expected) {
            LOG.debug("Ignoring an expected error during class loading warm-up: {}", expected.getMessage());
        }
    }

    private static boolean isAnswered(HttpClient client, URI address) throws InterruptedException {
        try {
            HttpRequest request =
                    HttpRequest.newBuilder(address).timeout(REQUEST_TIMEOUT).build();
            return client.send(request, BodyHandlers.ofString()).statusCode() > 0;
        } catch (IOException notYet) {
            return false;
        }
    }

    private static void open(DcsProvider provider, String section, Path directory) {
        try (Dcs dcs = provider.connect(new DcsConfig(
                section, Map.of("hosts", List.of(UNUSED_ADDRESS)), "warm", directory, Duration.ofSeconds(30)))) {
            dcs.readAll("/", Duration.ofMillis(300));
        } catch (DcsException expected) {
            LOG.debug("Ignoring an expected error during class loading warm-up: {}", expected.getMessage());
        }
    }

    private static void connectTo(String address) {
        try {
            DriverManager.getConnection("jdbc:postgresql://" + address + "/x?user=x")
                    .close();
        } catch (SQLException expected) {
            LOG.debug("Ignoring an expected error during class loading warm-up: {}", expected.getMessage());
        }
    }

    private static void loadByName() throws IOException {
        Path classPath = Path.of(Jvm.ownClassPath());
        if (!Files.isRegularFile(classPath)) {
            return;
        }
        try (JarFile jar = new JarFile(classPath.toFile())) {
            List<String> names = jar.stream()
                    .map(JarEntry::getName)
                    .filter(name -> name.endsWith(".class") && BY_NAME.stream().anyMatch(name::startsWith))
                    .map(name ->
                            name.substring(0, name.length() - ".class".length()).replace('/', '.'))
                    .toList();
            for (String name : names) {
                try {
                    Class<?> loaded = Class.forName(name, false, WarmUp.class.getClassLoader());
                    if (USED_IN_FAILOVER.stream().anyMatch(name::startsWith)) {
                        LambdaLinker.link(loaded);
                    }
                } catch (ReflectiveOperationException | LambdaConversionException | LinkageError incomplete) {
                    LOG.debug("Could not load class {} during warm-up: {}", name, incomplete.toString());
                }
            }
        }
    }
}
