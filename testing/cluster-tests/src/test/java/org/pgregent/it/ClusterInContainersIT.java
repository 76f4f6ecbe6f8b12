package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.pgregent.dcs.testkit.Docker;
import org.pgregent.dcs.testkit.WaitTimedOut;
import org.testcontainers.containers.GenericContainer;
import org.testcontainers.containers.Network;
import org.testcontainers.containers.wait.strategy.Wait;
import org.testcontainers.images.builder.Transferable;
import org.testcontainers.lifecycle.Startables;
import org.testcontainers.utility.MountableFile;

/**
 * Runs a cluster in three containers. In each, the agent is PID 1 and runs PostgreSQL and an embedded ZooKeeper server.
 * The containers reach each other by host name.
 */
@Tag("release")
@Tag("packaging")
@Timeout(900)
class ClusterInContainersIT {

    private static final int REST = 8008;
    private static final int POSTGRES = 5432;
    private static final Duration TIMEOUT = Duration.ofMinutes(5);
    private static final String PROGRAM = "/usr/share/pgregent/";
    private static final String CONFIG = """
            scope: containers
            name: NAME
            restapi: {listen: "0.0.0.0:8008", connect_address: "NAME:8008", allow_unauthenticated: true}
            zookeeper:
              embedded:
                id: NUMBER
                data_dir: /var/lib/postgresql/quorum
                secret: the-same-on-all-three
                servers: {1: "n1:2888:3888:2181", 2: "n2:2888:3888:2181", 3: "n3:2888:3888:2181"}
            bootstrap:
              dcs: {ttl: 20, loop_wait: 2, retry_timeout: 5, postgresql: {use_pg_rewind: true}}
              initdb: [data-checksums, {encoding: UTF8}]
            postgresql:
              listen: 0.0.0.0:5432
              connect_address: NAME:5432
              data_dir: /var/lib/postgresql/main
              authentication:
                superuser: {username: postgres, password: secret}
                replication: {username: replicator, password: secret}
              pg_hba: ["host all all all scram-sha-256", "host replication replicator all scram-sha-256"]
            """;

    private final HttpClient http = HttpClient.newHttpClient();
    private final Map<String, GenericContainer<?>> nodes = new TreeMap<>();
    private Network network;

    @BeforeEach
    void start() throws IOException {
        Docker.awaitReady();
        network = Network.newNetwork();
        Path jar = Path.of(System.getProperty("pgregent.jar", "../../launcher/target/pgregent.jar"));
        Path launcher = Docker.script().getParent().resolveSibling("regent");
        for (int number = 1; number <= 3; number++) {
            String name = "n" + number;
            String config = CONFIG.replace("NAME", name).replace("NUMBER", String.valueOf(number));
            nodes.put(
                    name,
                    new GenericContainer<>(Docker.SERVERS)
                            .withNetwork(network)
                            .withNetworkAliases(name)
                            .withExposedPorts(REST, POSTGRES)
                            .withCopyFileToContainer(MountableFile.forHostPath(jar, 0644), PROGRAM + "pgregent.jar")
                            .withCopyFileToContainer(MountableFile.forHostPath(launcher, 0755), PROGRAM + "bin/regent")
                            .withCopyToContainer(Transferable.of(config), "/etc/pgregent.yml")
                            .withCommand(PROGRAM + "bin/regent", "/etc/pgregent.yml")
                            .waitingFor(Wait.forHttp("/patroni")
                                    .forPort(REST)
                                    .forStatusCodeMatching(any -> true)
                                    .withStartupTimeout(TIMEOUT)));
        }
        Startables.deepStart(nodes.values()).join();
    }

    @AfterEach
    void stop() {
        nodes.values().forEach(GenericContainer::stop);
        network.close();
    }

    @Test
    void thePrimarysContainerIsKilledAndNoAcknowledgedRowIsLost() throws Exception {
        await(
                "a primary and two replicas",
                () -> nodesReturning200("/primary").size() == 1
                        && nodesReturning200("/replica").size() == 2);
        String old = nodesReturning200("/primary").get(0);
        execute(old, "CREATE TABLE rows (number bigint PRIMARY KEY)");
        enableSynchronousReplication(old);

        Collection<Long> acknowledged = new CopyOnWriteArrayList<>();
        CompletableFuture<Void> writing = CompletableFuture.runAsync(() -> writeUntilItFails(old, acknowledged));
        await("200 rows", () -> acknowledged.size() >= 200);
        GenericContainer<?> killed = nodes.get(old);
        killed.getDockerClient().killContainerCmd(killed.getContainerId()).exec();
        writing.get(TIMEOUT.toSeconds(), TimeUnit.SECONDS);

        await("another primary", () -> nodesReturning200("/primary").size() == 1);
        String next = nodesReturning200("/primary").get(0);
        assertThat(next).isNotEqualTo(old);
        assertThat(numbers(next, "SELECT number FROM rows")).containsAll(acknowledged);
        // Retry the insert until it succeeds. Its commit is synchronous and blocks until the only remaining standby
        // follows the new primary, and on a busy machine the leader may change again meanwhile.
        await("a row on the new primary", () -> tryInsert(-1));

        killed.getDockerClient().startContainerCmd(killed.getContainerId()).exec();
        String streamingQuery =
                "SELECT 1 FROM pg_stat_replication WHERE state = 'streaming' AND application_name = '%s'"
                        .formatted(old);
        await("the old primary to follow", () -> {
            List<String> primaries = nodesReturning200("/primary");
            return primaries.size() == 1
                    && !numbers(primaries.get(0), streamingQuery).isEmpty();
        });
    }

    /**
     * Sets {@code synchronous_standby_names} in the cluster's configuration, so that the next primary has every
     * acknowledged row.
     */
    private void enableSynchronousReplication(String primary) throws Exception {
        HttpResponse<String> response = http.send(
                request(primary, "/config")
                        .method("PATCH", HttpRequest.BodyPublishers.ofString("""
                                {"postgresql": {"parameters": {"synchronous_standby_names": "ANY 1 (*)"}}}"""))
                        .build(),
                HttpResponse.BodyHandlers.ofString());
        assertThat(response.statusCode()).as(response.body()).isEqualTo(200);
        await(
                "synchronous replication",
                () -> numbers(primary, "SELECT 1 FROM pg_stat_replication WHERE sync_state = 'quorum'")
                                .size()
                        == 2);
    }

    private void writeUntilItFails(String node, Collection<Long> acknowledged) {
        try (Connection connection = connect(node);
                PreparedStatement insert = connection.prepareStatement("INSERT INTO rows VALUES (?)")) {
            for (long number = 1; ; number++) {
                insert.setLong(1, number);
                insert.executeUpdate();
                acknowledged.add(number);
            }
        } catch (SQLException killed) {
            System.out.println(acknowledged.size() + " rows were acknowledged, then: " + killed.getMessage());
        }
    }

    private List<String> nodesReturning200(String path) throws InterruptedException {
        List<String> names = new ArrayList<>();
        for (String name : nodes.keySet()) {
            try {
                if (nodes.get(name).isRunning()
                        && http.send(request(name, path).build(), HttpResponse.BodyHandlers.discarding())
                                        .statusCode()
                                == 200) {
                    names.add(name);
                }
            } catch (IOException silent) {
                // An unreachable node is left out of the result.
            }
        }
        return names;
    }

    private HttpRequest.Builder request(String name, String path) {
        return HttpRequest.newBuilder(URI.create("http://" + address(name, REST) + path))
                .timeout(Duration.ofSeconds(10));
    }

    private String address(String name, int port) {
        return nodes.get(name).getHost() + ":" + nodes.get(name).getMappedPort(port);
    }

    private Connection connect(String name) throws SQLException {
        Properties properties = new Properties();
        properties.putAll(Map.of("user", "postgres", "password", "secret", "connectTimeout", "10"));
        return DriverManager.getConnection("jdbc:postgresql://" + address(name, POSTGRES) + "/postgres", properties);
    }

    private void execute(String name, String sql) throws SQLException {
        try (Connection connection = connect(name);
                Statement statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }

    private boolean tryInsert(long number) throws InterruptedException {
        for (String primary : nodesReturning200("/primary")) {
            try {
                execute(primary, "INSERT INTO rows VALUES (" + number + ") ON CONFLICT DO NOTHING");
                return true;
            } catch (SQLException notNow) {
                System.out.println(primary + " rejected the insert: " + notNow.getMessage());
            }
        }
        return false;
    }

    private List<Long> numbers(String name, String query) throws SQLException {
        List<Long> numbers = new ArrayList<>();
        try (Connection connection = connect(name);
                Statement statement = connection.createStatement();
                ResultSet rows = statement.executeQuery(query)) {
            while (rows.next()) {
                numbers.add(rows.getLong(1));
            }
        }
        return numbers;
    }

    private interface Condition {
        boolean holds() throws Exception;
    }

    /** Waits for the condition. On timeout, prints the agents' logs and fails. */
    private void await(String what, Condition condition) throws Exception {
        long end = System.nanoTime() + TIMEOUT.toNanos();
        while (!condition.holds()) {
            if (System.nanoTime() - end > 0) {
                nodes.forEach((name, node) -> System.out.println("--- " + name + "\n" + node.getLogs()));
                throw new WaitTimedOut("waited in vain for " + what);
            }
            TimeUnit.MILLISECONDS.sleep(200);
        }
    }
}
