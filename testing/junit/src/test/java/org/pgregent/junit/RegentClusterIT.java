package org.pgregent.junit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.BufferedReader;
import java.lang.reflect.Proxy;
import java.net.SocketTimeoutException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.pgregent.dcs.testkit.TestedPostgres;
import org.pgregent.host.LocalProcesses;

@Tag("embedding")
@Tag("clients")
@Timeout(600)
class RegentClusterIT {

    @RegisterExtension
    static RegentCluster pg = RegentCluster.nodes(3)
            .postgres(TestedPostgres.binDir())
            .parameter("max_connections", "42")
            .parameter("shared_buffers", "20MB");

    private static String query(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement();
                ResultSet row = statement.executeQuery(sql)) {
            row.next();
            return row.getString(1);
        }
    }

    private static void execute(String sql) throws SQLException {
        try (Connection connection = pg.dataSource().getConnection();
                Statement statement = connection.createStatement()) {
            statement.execute(sql);
        }
    }

    @Test
    void theDataSourceFollowsSwitchoversAndEveryNodeHasTheParameters() throws Exception {
        for (int round = 0; round < 2; round++) {
            RegentCluster.Node old = pg.primary();
            RegentCluster.Node next = pg.switchover();
            assertThat(next).isNotEqualTo(old);
            try (Connection connection = pg.dataSource().getConnection()) {
                assertThat(query(connection, "SHOW data_directory")).endsWith(next.name());
                assertThat(query(connection, "SHOW max_connections")).isEqualTo("42");
                assertThat(query(connection, "SHOW shared_buffers")).isEqualTo("20MB");
            }
        }
    }

    @Test
    void aFrozenNodeAndALostMachineLeaveAPlainClientWaiting() throws Exception {
        RegentCluster.Node node = pg.primary();
        String url = node.jdbcUrl() + "&socketTimeout=3";
        try (Connection first = DriverManager.getConnection(url);
                Connection second = DriverManager.getConnection(url)) {
            node.freeze();
            assertThatThrownBy(() -> query(first, "SELECT 1")).hasCauseInstanceOf(SocketTimeoutException.class);
            node.thaw();
            assertThat(query(second, "SELECT 1")).isEqualTo("1");
            node.loseMachine();
            assertThatThrownBy(() -> query(second, "SELECT 1")).hasCauseInstanceOf(SocketTimeoutException.class);
            assertThat(pg.awaitPrimary()).isNotEqualTo(node);
        }
    }

    @Test
    void noCommitIsLostWhenPrimariesAreKilledAndTheyRejoin() throws Exception {
        execute("CREATE TABLE notes AS SELECT 1");
        RegentCluster.Node first = pg.primary();
        first.kill();
        assertThatThrownBy(() -> DriverManager.getConnection(first.jdbcUrl()).close())
                .isInstanceOf(SQLException.class);
        assertThat(pg.awaitPrimary()).isNotEqualTo(first);
        execute("INSERT INTO notes VALUES (2)");
        first.start();
        pg.primary().kill();
        try (Connection connection =
                DriverManager.getConnection(pg.awaitPrimary().jdbcUrl())) {
            assertThat(query(connection, "SELECT count(*) FROM notes")).isEqualTo("2");
        }
    }

    @Test
    void nothingIsLeftWhenTheJvmOfTheTestIsKilled() throws Exception {
        Process test = new ProcessBuilder(
                        Path.of(System.getProperty("java.home"), "bin", "java").toString(),
                        "-Djava.io.tmpdir=" + System.getProperty("java.io.tmpdir"),
                        "-cp",
                        System.getProperty("java.class.path"),
                        RegentClusterIT.class.getName())
                .redirectError(ProcessBuilder.Redirect.INHERIT)
                .start();
        Path directory;
        try (BufferedReader output = test.inputReader(StandardCharsets.UTF_8)) {
            System.out.println(output.readLine());
            directory = Path.of(output.readLine()).getParent();
            assertThat(LocalProcesses.of(directory)).hasSizeGreaterThan(3);
        } finally {
            test.destroyForcibly();
        }
        while (Files.exists(directory) || !LocalProcesses.of(directory).isEmpty()) {
            Thread.sleep(50);
        }
    }

    /** Starts a cluster as JUnit would, prints the time that this took and a data directory, and waits to be killed. */
    public static void main(String[] arguments) throws Exception {
        long start = System.nanoTime();
        pg.beforeAll((ExtensionContext) Proxy.newProxyInstance(
                RegentClusterIT.class.getClassLoader(),
                new Class<?>[] {ExtensionContext.class},
                (proxy, method, values) -> "test"));
        System.out.println("MEASURED start of three nodes: " + (System.nanoTime() - start) / 1_000_000 + " ms");
        try (Connection connection = pg.dataSource().getConnection()) {
            System.out.println(query(connection, "SHOW data_directory"));
        }
        Thread.sleep(Long.MAX_VALUE);
    }
}
