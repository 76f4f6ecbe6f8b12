package org.pgregent.it;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.pgregent.dcs.testkit.FreePorts;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.launcher.demo.DemoException;
import org.pgregent.launcher.demo.DemoNode;

/**
 * A real HAProxy with the usual configuration: it uses the agents' health checks to find the primary and the replicas.
 */
public final class Haproxy implements AutoCloseable {

    private static final String CONFIGURATION = """
            global
              maxconn 100
            defaults
              mode tcp
              timeout connect 5s
              timeout client 1m
              timeout server 1m
              timeout check 5s
              default-server inter %dms fall 2 rise 1 on-marked-down shutdown-sessions
            listen writes
              bind 127.0.0.1:%d
              option httpchk OPTIONS /primary
              http-check expect status 200
            %s
            listen reads
              bind 127.0.0.1:%d
              balance roundrobin
              option httpchk OPTIONS /replica?lag=16MB
              http-check expect status 200
            %s
            """;

    private final ClusterHarness harness;
    private final Process process;
    private final int writes;
    private final int reads;

    private Haproxy(ClusterHarness harness, Process process, int writes, int reads) {
        this.harness = harness;
        this.process = process;
        this.writes = writes;
        this.reads = reads;
    }

    int writePort() {
        return writes;
    }

    public static Haproxy inFrontOf(ClusterHarness harness) throws IOException {
        return inFrontOf(harness, 500);
    }

    public static Haproxy inFrontOf(ClusterHarness harness, int checkMillis) throws IOException {
        Path program = TestedPostgres.tool("haproxy");
        assertThat(program).as("installed by bin/dev/install-test-tools").isExecutable();
        String servers = harness.nodes().stream()
                .map(node -> "  server %s 127.0.0.1:%d check port %d"
                        .formatted(node.name(), node.postgresPort(), node.restPort()))
                .collect(Collectors.joining("\n"));
        List<Integer> ports = FreePorts.take(2);
        Path directory = harness.cluster().directory();
        Path file = Files.writeString(
                directory.resolve("haproxy.cfg"),
                CONFIGURATION.formatted(checkMillis, ports.get(0), servers, ports.get(1), servers));
        Process process = new ProcessBuilder(program.toString(), "-db", "-f", file.toString())
                .redirectErrorStream(true)
                .redirectOutput(directory.resolve("haproxy.log").toFile())
                .start();
        return new Haproxy(harness, process, ports.get(0), ports.get(1));
    }

    /** Waits until writes go to this primary, and reads to exactly these replicas. */
    void awaitRoutes(DemoNode primary, List<DemoNode> replicas)
            throws DemoException, InterruptedException, IOException {
        Set<Integer> wanted =
                replicas.stream().map(DemoNode::postgresPort).collect(Collectors.toCollection(TreeSet::new));
        harness.await("HAProxy to route writes to " + primary.name(), () -> servedBy(writes)
                .equals(Optional.of(primary.postgresPort())));
        harness.await("HAProxy to route reads to " + replicas, () -> {
            Set<Integer> found = new TreeSet<>();
            // HAProxy balances round-robin, so this loop reaches each replica at least twice.
            for (int i = 0; i < 2 * harness.nodes().size(); i++) {
                servedBy(reads).ifPresent(found::add);
            }
            return found.equals(wanted);
        });
    }

    /**
     * Connects to an HAProxy port and returns the port of the PostgreSQL server behind it, or empty if the connection
     * fails.
     */
    private Optional<Integer> servedBy(int port) {
        Properties properties = new Properties();
        properties.setProperty("user", "postgres");
        properties.setProperty("password", harness.cluster().password());
        properties.setProperty("loginTimeout", "10");
        properties.setProperty("socketTimeout", "10");
        try (Connection connection =
                        DriverManager.getConnection("jdbc:postgresql://127.0.0.1:" + port + "/postgres", properties);
                Statement statement = connection.createStatement();
                ResultSet rows = statement.executeQuery("SELECT inet_server_port()")) {
            return rows.next() ? Optional.of(rows.getInt(1)) : Optional.empty();
        } catch (SQLException nobodyYet) {
            return Optional.empty();
        }
    }

    @Override
    public void close() {
        process.destroyForcibly();
        try {
            process.waitFor(10, TimeUnit.SECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
    }
}
