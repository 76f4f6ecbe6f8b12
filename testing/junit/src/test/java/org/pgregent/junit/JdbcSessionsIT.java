package org.pgregent.junit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.zaxxer.hikari.HikariDataSource;
import java.io.IOException;
import java.io.StringReader;
import java.sql.CallableStatement;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Types;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.FutureTask;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.Stream;
import javax.sql.DataSource;
import org.apache.commons.dbcp2.BasicDataSource;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.jdbc.Cluster;
import org.pgregent.jdbc.ClusterEvent;
import org.pgregent.jdbc.ClusterException;
import org.pgregent.jdbc.RegentDataSource;
import org.pgregent.jdbc.SwitchoverGate;
import org.postgresql.PGConnection;

/** Tests how a session of the JDBC library ends, with and without a pool and a gate. */
@Tag("clients")
@Timeout(600)
@SuppressWarnings("try")
class JdbcSessionsIT {

    private static final String WHO = "SELECT current_user || ' ' || current_setting('app.tenant', true)";
    private static final String PID = "SELECT pg_backend_pid()";
    private static final Duration WAIT = Duration.ofMinutes(3);

    @RegisterExtension
    static RegentCluster pg = RegentCluster.nodes(2);

    @BeforeAll
    static void createUser() throws SQLException {
        asSuperuser("CREATE USER app PASSWORD 'secret'; CREATE ROLE tenant ROLE app");
        asSuperuser("CREATE DATABASE app OWNER app");
        try (Connection connection = connect("")) {
            query(connection, """
                CREATE FUNCTION enter(name text) RETURNS text LANGUAGE sql
                    AS $$ SELECT set_config('role', 'tenant', false) || set_config('app.tenant', name, false) $$;
                CREATE FUNCTION twice(n int, OUT result int) LANGUAGE sql AS 'SELECT 2 * n';
                CREATE TABLE notes (text text);
                GRANT ALL ON notes TO tenant""");
        }
    }

    private static String url(String parameters) {
        return pg.jdbcUrl("app") + "?loginTimeout=180&" + parameters;
    }

    private static Connection connect(String parameters) throws SQLException {
        return DriverManager.getConnection(url(parameters), "app", "secret");
    }

    private static HikariDataSource hikari(int size) {
        HikariDataSource pool = new HikariDataSource();
        pool.setJdbcUrl(url(""));
        pool.setUsername("app");
        pool.setPassword("secret");
        pool.setMaximumPoolSize(size);
        pool.setConnectionTimeout(WAIT.toMillis());
        pool.setConnectionInitSql("SELECT enter('b')");
        return pool;
    }

    private static SwitchoverGate gate(String kind) {
        if (kind.equals("HikariCP")) {
            return new SwitchoverGate(hikari(8));
        }
        BasicDataSource pool = new BasicDataSource();
        pool.setUrl(url(""));
        pool.setUsername("app");
        pool.setPassword("secret");
        pool.setConnectionInitSqls(List.of("SELECT enter('b')"));
        return new SwitchoverGate(pool);
    }

    private static String query(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            if (!statement.execute(sql)) {
                return "";
            }
            ResultSet rows = statement.getResultSet();
            return rows.next() ? rows.getString(1) : "";
        }
    }

    private static String query(DataSource source, String sql) throws SQLException {
        try (Connection connection = source.getConnection()) {
            return query(connection, sql);
        }
    }

    private static String asSuperuser(String sql) throws SQLException {
        return query(pg.dataSource(), sql);
    }

    private static void terminate(String pid) throws SQLException {
        asSuperuser("SELECT pg_terminate_backend(" + pid + ")");
        awaitTrue("SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE pid = " + pid + ")");
    }

    private static void awaitTrue(String sql) throws SQLException {
        while (!asSuperuser(sql).equals("t")) {
            asSuperuser("SELECT pg_sleep(0.05)");
        }
    }

    private static void assertFails(String state, String text, ThrowingCallable call) {
        assertThatThrownBy(call)
                .isInstanceOfSatisfying(
                        SQLException.class,
                        e -> assertThat(e.getSQLState()).as(e.toString()).isEqualTo(state))
                .hasMessageContaining(text);
    }

    private static <T> FutureTask<T> inBackground(Callable<T> work) {
        FutureTask<T> task = new FutureTask<>(work);
        new Thread(task).start();
        return task;
    }

    private static void assertEndsWith(String state, FutureTask<?> task) {
        assertThat(task)
                .failsWithin(WAIT)
                .withThrowableThat()
                .havingCause()
                .isInstanceOfSatisfying(
                        SQLException.class, e -> assertThat(e.getSQLState()).isEqualTo(state));
    }

    /**
     * Each borrower leaves state that no library could copy, and borrows a second connection within its transaction.
     */
    @ParameterizedTest
    @ValueSource(strings = {"HikariCP", "DBCP"})
    void aSwitchoverFailsNothingBehindTheGateAndThePoolInitializesEverySession(String kind) throws Exception {
        try (SwitchoverGate gate = gate(kind)) {
            AtomicBoolean stop = new AtomicBoolean();
            query(gate, "SELECT 1");
            List<FutureTask<Integer>> writers = Stream.generate(() -> inBackground(() -> {
                        int count = 0;
                        for (; !stop.get(); count++) {
                            borrowAndWrite(gate, kind);
                            Thread.sleep(10);
                        }
                        borrowAndWrite(gate, kind);
                        return count + 1;
                    }))
                    .limit(3)
                    .toList();
            try {
                for (int round = 0; round < 3; round++) {
                    pg.switchover();
                }
            } finally {
                stop.set(true);
            }
            int total = 0;
            for (FutureTask<Integer> writer : writers) {
                total += writer.get();
            }
            assertThat(query(gate, "SELECT count(*) FROM notes WHERE text = '" + kind + "'"))
                    .isEqualTo(Integer.toString(total));
        }
    }

    private static void borrowAndWrite(DataSource gate, String text) throws SQLException {
        try (Connection outer = gate.getConnection();
                PreparedStatement set = outer.prepareStatement("SELECT set_config(?, ?, ?)");
                CallableStatement call = outer.prepareCall("{call twice(?, ?)}")) {
            outer.setAutoCommit(false);
            set.setString(1, "app.user");
            set.setString(2, "ann");
            set.setBoolean(3, false);
            set.execute();
            query(outer, "CREATE TEMP TABLE IF NOT EXISTS leftover (); INSERT INTO notes VALUES ('" + text + "')");
            call.setInt(1, 21);
            call.registerOutParameter(2, Types.INTEGER);
            call.execute();
            assertThat(call.getInt(2)).isEqualTo(42);
            assertThat(query(gate, WHO)).isEqualTo("tenant b");
            assertThat(query(outer, WHO)).isEqualTo("tenant b");
            outer.commit();
        }
    }

    @Test
    void aTerminatedSessionIsNeverReplacedAndFailsOnlyItsOwnBorrower() throws Exception {
        try (HikariDataSource pool = hikari(1)) {
            for (DataSource source : List.of(pool, new SwitchoverGate(pool))) {
                assertFails("57P01", "administrator command", () -> {
                    try (Connection connection = source.getConnection()) {
                        query(connection, "BEGIN");
                        terminate(query(connection, PID));
                        query(connection, WHO);
                    }
                });
                for (int i = 0; i < 50; i++) {
                    assertThat(query(source, WHO)).isEqualTo("tenant b");
                }
            }
        }
    }

    @Test
    void theTimeoutsOfTheServerAndTheNetworkKeepTheirErrors() throws Exception {
        try (Connection idle = connect("");
                Connection slow = connect("socketTimeout=1")) {
            idle.setAutoCommit(false);
            String pid = query(idle, PID);
            query(idle, "SET idle_in_transaction_session_timeout = 100");
            awaitTrue("SELECT NOT EXISTS (SELECT FROM pg_stat_activity WHERE pid = " + pid + ")");
            assertFails("25P03", "idle-in-transaction", idle::commit);
            assertThat(idle.isClosed()).isTrue();

            slow.setAutoCommit(false);
            assertFails("08006", "I/O error", () -> query(slow, "SELECT pg_sleep(5)"));
            assertFails("08003", "session has ended", () -> query(slow, "SELECT 1"));
        }
    }

    @Test
    void aLostMachineEndsEveryCallWithTheOutcomeOfItsTransaction() throws Exception {
        Map<String, Connection> connections = new TreeMap<>();
        for (String name : List.of("statement", "commit", "readOnly", "sqlCommit", "large", "cursor", "open")) {
            Connection connection = connect("");
            connection.setReadOnly(name.equals("readOnly"));
            connection.setAutoCommit(false);
            query(connection, "SELECT 1");
            connections.put(name, connection);
        }
        Statement cursor = connections.get("cursor").createStatement();
        cursor.setFetchSize(1);
        ResultSet rows = cursor.executeQuery("SELECT generate_series(1, 9)");
        Connection automatic = connect("");
        Connection idle = connect("");
        SwitchoverGate gate = new SwitchoverGate(hikari(1));
        Connection pooled = gate.getConnection();
        pooled.setAutoCommit(false);
        query(pooled, "SELECT 1");
        RegentCluster.Node old = pg.primary();
        Connection reader = connect("targetServerType=secondary");
        old.freeze();
        Map<FutureTask<?>, String> calls = Map.of(
                inBackground(() -> query(connections.get("statement"), "INSERT INTO notes VALUES ('lost')")),
                "40001",
                inBackground(() -> commit(connections.get("commit"))),
                "08007",
                inBackground(() -> commit(pooled)),
                "08007",
                inBackground(() -> commit(connections.get("readOnly"))),
                "40001",
                inBackground(() -> query(connections.get("sqlCommit"), "SELECT 1; /* now */ COMMIT")),
                "08007",
                inBackground(() -> query(connections.get("large"), "SELECT '" + "-".repeat(2_000_000) + "'")),
                "40001",
                inBackground(() -> rows.next() ? rows.next() : null),
                "40001",
                inBackground(() -> query(automatic, "INSERT INTO notes VALUES ('lost')")),
                "08007");
        old.loseMachine();
        calls.forEach((call, state) -> assertEndsWith(state, call));
        // Spring rolls back after a failed commit, and would report only the error of that.
        pooled.rollback();
        gate.close();
        query(connect(""), "SELECT 1");
        assertFails("25006", "read-only", () -> query(reader, "INSERT INTO notes VALUES ('promoted')"));

        Connection open = connections.get("open");
        while (open.isValid(1)) {
            Thread.sleep(10);
        }
        assertThat(open.isClosed())
                .as("closed before the transaction's loss was reported")
                .isFalse();
        assertFails("40001", "nothing was committed", open::commit);
        open.rollback();
        assertFails("08003", "session has ended", open::commit);
        assertThat(open.isClosed()).isTrue();
        assertThat(idle.isValid(1)).isFalse();
        idle.setSchema("public");
        assertThat(idle.isReadOnly()).isFalse();
        assertFails("40001", "nothing was committed", () -> query(idle, "SELECT 1"));
    }

    private static boolean commit(Connection connection) throws SQLException {
        connection.commit();
        return true;
    }

    @Test
    void timeoutsCancellationAndInterruptsEndTheWaitForAFrozenPrimary() throws Exception {
        String quick = "connectTimeout=2&cancelSignalTimeout=1";
        try (Connection first = connect(quick);
                Connection second = connect(quick);
                Statement timed = first.createStatement();
                Statement canceled = second.createStatement()) {
            first.setAutoCommit(false);
            second.setAutoCommit(false);
            timed.setQueryTimeout(2);
            RegentCluster.Node primary = pg.primary();
            primary.freeze();
            FutureTask<?> one = inBackground(() -> timed.execute("INSERT INTO notes VALUES ('late')"));
            FutureTask<?> two = inBackground(() -> canceled.execute("INSERT INTO notes VALUES ('late')"));
            assertEndsWith("40001", one);
            canceled.cancel();
            assertEndsWith("40001", two);

            assertFails("08001", "no primary became available", () -> connect(quick + "&loginTimeout=1"));
            FutureTask<?> waiting = new FutureTask<>(() -> connect(quick));
            Thread thread = new Thread(waiting);
            thread.start();
            thread.interrupt();
            assertEndsWith("08001", waiting);

            primary.thaw();
            try (Connection later = connect("")) {
                assertThat(query(later, "SELECT count(*) FROM notes WHERE text = 'late'"))
                        .isEqualTo("0");
            }
        }
    }

    @Test
    void withoutAGateATransactionFinishesAndTheNextCallSaysThatNothingWasExecuted() throws Exception {
        try (Connection open = connect("");
                Connection idle = connect("")) {
            open.setAutoCommit(false);
            query(open, "INSERT INTO notes VALUES ('finished')");
            FutureTask<?> switchover = inBackground(pg::switchover);
            while (!idle.isClosed() && !switchover.isDone()) {
                Thread.sleep(5);
            }
            open.commit();
            switchover.get();
            open.setAutoCommit(true);
            assertFails("08003", "was not executed", () -> query(open, "INSERT INTO notes VALUES ('finished')"));
            assertFails("08003", "was not executed", () -> query(idle, "SELECT 1"));
        }
        try (Connection connection = connect("")) {
            assertThat(query(connection, "SELECT count(*) FROM notes WHERE text = 'finished'"))
                    .isEqualTo("1");
        }
    }

    @Test
    void aListenerIsClosedWithAClearErrorButACopyFinishes() throws Exception {
        try (SwitchoverGate gate = gate("HikariCP");
                Connection listener = gate.getConnection();
                Connection copier = connect("")) {
            query(listener, "LISTEN news");
            FutureTask<?> listening =
                    inBackground(() -> listener.unwrap(PGConnection.class).getNotifications(0));
            String pid = query(copier, PID);
            FutureTask<Long> copy = inBackground(() -> copier.unwrap(PGConnection.class)
                    .getCopyAPI()
                    .copyIn("COPY notes FROM STDIN", new StringReader("copied\n") {
                        @Override
                        public int read(char[] into, int offset, int length) throws IOException {
                            assertEndsWith("08003", listening);
                            LockSupport.parkNanos(Duration.ofSeconds(1).toNanos());
                            return super.read(into, offset, length);
                        }
                    }));
            awaitTrue("SELECT state = 'active' FROM pg_stat_activity WHERE pid = " + pid);
            pg.switchover();
            assertThat(listening)
                    .failsWithin(WAIT)
                    .withThrowableThat()
                    .withMessageContaining("closed for a switchover");
            assertThat(copy.get()).isEqualTo(1);
        }
    }

    @Test
    void aLongTransactionPreventsTheSwitchoverAndTheWaitingBorrowersContinue() throws Exception {
        CountDownLatch drains = new CountDownLatch(1);
        try (SwitchoverGate gate = gate("HikariCP");
                Connection open = gate.getConnection();
                Cluster.Subscription events = pg.cluster().subscribe(event -> {
                    if (event instanceof ClusterEvent.SwitchoverBegins) {
                        drains.countDown();
                    }
                })) {
            open.setAutoCommit(false);
            String pid = query(open, PID);
            FutureTask<String> waiting = inBackground(() -> {
                drains.await();
                Thread.sleep(1000);
                return query(gate, WHO);
            });

            assertThatThrownBy(pg::switchover)
                    .isInstanceOf(ClusterException.class)
                    .hasMessageContaining(pid);
            open.commit();
            assertThat(waiting.get()).isEqualTo("tenant b");
        }
    }

    @Test
    void aPoolWithASchemaAndWithoutAutocommitDoesNotPreventASwitchover() throws Exception {
        try (HikariDataSource pool = hikari(3)) {
            pool.setAutoCommit(false);
            pool.setConnectionInitSql(null);
            pool.setSchema("pg_catalog");
            SwitchoverGate gate = new SwitchoverGate(pool);
            query(gate, "SELECT 1");
            pg.switchover();
            assertThat(query(gate, "SELECT current_schema")).isEqualTo("pg_catalog");
            try (Connection connection = gate.getConnection()) {
                connection.setSchema("public");
                connection.rollback();
                assertThat(query(connection, "SELECT current_schema")).isEqualTo("pg_catalog");
            }
        }
    }

    @Test
    void readersFallBackToThePrimaryAndReturnToTheStandby() throws Exception {
        try (HikariDataSource pool = hikari(2)) {
            pool.setJdbcUrl(url("targetServerType=preferSecondary"));
            SwitchoverGate gate = new SwitchoverGate(pool);
            assertThat(query(gate, "SELECT pg_is_in_recovery()")).isEqualTo("t");
            RegentCluster.Node primary = pg.primary();
            RegentCluster.Node standby = pg.members().get(1 - pg.members().indexOf(primary));
            standby.kill();
            assertFails("08001", "no suitable standby", () -> connect("targetServerType=secondary&loginTimeout=3"));
            assertThat(query(gate, "SELECT pg_is_in_recovery()")).isEqualTo("f");
            standby.start();
            while (query(gate, "SELECT pg_is_in_recovery()").equals("f")) {
                Thread.sleep(50);
            }
        }
    }

    @Test
    void aUserWhoHoldsTheDrainsLockKeepsNobodyFromConnecting() throws Exception {
        asSuperuser("CREATE DATABASE locked");
        try (Connection holder = DriverManager.getConnection(pg.jdbcUrl("locked"), "app", "secret")) {
            query(holder, "SELECT pg_advisory_lock(1919248229, 1)");
            DriverManager.getConnection(pg.jdbcUrl("locked"), "app", "secret").close();
        }
    }

    @Test
    void thePoolsPasswordCanBeRotated() throws Exception {
        asSuperuser("CREATE USER rotated PASSWORD 'old'");
        try (RegentDataSource source =
                        RegentDataSource.primary(pg.cluster()).database("app").build();
                HikariDataSource pool = new HikariDataSource()) {
            pool.setDataSource(source);
            pool.setUsername("rotated");
            pool.setPassword("old");
            SwitchoverGate gate = new SwitchoverGate(pool);
            query(gate, "ALTER USER rotated PASSWORD 'new'");
            pool.getHikariConfigMXBean().setPassword("new");
            pg.switchover();
            assertThat(query(gate, "SELECT current_user")).isEqualTo("rotated");
            assertFails("28P01", "password authentication failed", () -> source.getConnection("rotated", "old"));
        }
    }

    @Test
    void aWrongUrlOrPoolIsReportedWithItsRemedy() throws Exception {
        assertFails("28P01", "password authentication failed", () -> connect("password=wrong"));
        assertFails("08001", "it does not use TLS; set agentTls=false", () -> connect("agentTls=true"));
        try (HikariDataSource plain = new HikariDataSource()) {
            plain.setJdbcUrl(pg.primary().jdbcUrl());
            assertFails("08001", "jdbc:pgregent://", new SwitchoverGate(plain)::getConnection);
        }
    }
}
