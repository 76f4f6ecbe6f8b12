package org.pgregent.junit;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import com.zaxxer.hikari.HikariConfig;
import com.zaxxer.hikari.HikariDataSource;
import java.io.ByteArrayInputStream;
import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Timestamp;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.FutureTask;
import javax.sql.DataSource;
import org.assertj.core.api.ThrowableAssert.ThrowingCallable;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.pgregent.jdbc.ClusterException;
import org.pgregent.jdbc.RegentDataSource;
import org.postgresql.PGConnection;
import org.postgresql.core.BaseConnection;
import org.postgresql.jdbc.PgStatement;
import org.postgresql.util.PGobject;

/** Tests what a connection of the JDBC library keeps and reports when it loses its session. */
@Tag("clients")
@Timeout(600)
@SuppressWarnings("try")
class JdbcSessionsIT {

    private static final String PORT = "SELECT inet_server_port()";
    private static final String DRAIN_LOCKS = "SELECT count(*) FROM pg_locks WHERE classid = 1919248229";

    @RegisterExtension
    static RegentCluster pg = RegentCluster.nodes(2);

    @BeforeAll
    static void createUser() throws SQLException {
        try (Connection superuser = pg.dataSource().getConnection()) {
            query(superuser, "CREATE USER app PASSWORD 'secret'; CREATE ROLE reader ROLE app");
            query(superuser, "CREATE DATABASE app OWNER app");
        }
    }

    private static DataSource asApp(String password) {
        return RegentDataSource.primary(pg.cluster())
                .database("app")
                .credentials("app", password)
                .maxWait(Duration.ofMinutes(3))
                .build();
    }

    private static String query(Connection connection, String sql) throws SQLException {
        try (Statement statement = connection.createStatement()) {
            return statement.execute(sql) ? first(statement.getResultSet()) : "";
        }
    }

    private static String first(ResultSet rows) throws SQLException {
        assertThat(rows.next()).isTrue();
        return rows.getString(1);
    }

    private static void assertFails(String state, String text, ThrowingCallable call) {
        assertThatThrownBy(call)
                .isInstanceOfSatisfying(
                        SQLException.class, e -> assertThat(e.getSQLState()).isEqualTo(state))
                .hasMessageContaining(text);
    }

    private static void terminate(Connection connection) throws SQLException {
        int pid = connection.unwrap(PGConnection.class).getBackendPID();
        try (Connection superuser = pg.dataSource().getConnection()) {
            assertThat(query(superuser, "SELECT pg_terminate_backend(" + pid + ", 180000)"))
                    .isEqualTo("t");
        }
    }

    /** Closes the socket, as the data source does when a server is lost. */
    private static void abortSocket(Connection connection) throws SQLException {
        connection.unwrap(BaseConnection.class).getQueryExecutor().abort();
    }

    /** Opens a connection after the event streams have been established, so that it takes part in drains. */
    private static Connection cooperating(DataSource source) throws Exception {
        Connection connection = source.getConnection();
        while (query(connection, DRAIN_LOCKS + " AND pid = pg_backend_pid()").equals("0")) {
            Thread.sleep(100);
        }
        return connection;
    }

    @Test
    void settingsAndStatementsMoveWithTheConnection() throws Exception {
        try (Connection connection = cooperating(asApp("secret"));
                PreparedStatement select = connection.prepareStatement("SELECT ?::int + 1");
                PreparedStatement batch = connection.prepareStatement("INSERT INTO public.moved (time) VALUES (?)");
                PreparedStatement stream = connection.prepareStatement("INSERT INTO public.moved (data) VALUES (?)")) {
            query(connection, "CREATE TABLE moved (time timestamp, data bytea); GRANT ALL ON moved TO reader");
            query(connection, "SET work_mem = '7MB'; SET app.tenant = 'blue'; SET ROLE reader");
            query(connection, "DO 'BEGIN SET lock_timeout = 9000; END'");
            connection.setSchema("pg_catalog");
            connection.setClientInfo("ApplicationName", "billing");
            connection.setTransactionIsolation(Connection.TRANSACTION_REPEATABLE_READ);
            connection.setNetworkTimeout(Runnable::run, 123_000);
            select.setInt(1, 41);
            assertThat(first(select.executeQuery())).isEqualTo("42");
            Timestamp reused = new Timestamp(0);
            for (int i = 0; i < 2; i++) {
                reused.setTime(i * 1000L);
                batch.setTimestamp(1, reused);
                batch.addBatch();
            }
            stream.setBinaryStream(1, new ByteArrayInputStream(new byte[1]));
            stream.addBatch();
            connection.setAutoCommit(false);

            RegentCluster.Node next = pg.switchover();

            assertFails("40001", "cannot be set again", stream::executeBatch);
            assertThat(first(select.executeQuery())).isEqualTo("42");
            assertThat(batch.executeBatch()).containsExactly(1, 1);
            assertThat(query(connection, "SELECT count(DISTINCT time) FROM public.moved"))
                    .isEqualTo("2");
            assertThat(next.jdbcUrl()).contains(":" + query(connection, PORT) + "/");
            assertThat(query(connection, """
                    SELECT string_agg(current_setting(name), ' ') FROM unnest('{work_mem, app.tenant, role,
                        lock_timeout, search_path, application_name, transaction_isolation}'::text[]) name
                    """)).isEqualTo("7MB blue reader 9s pg_catalog billing repeatable read");
            assertThat(connection.unwrap(BaseConnection.class).getNetworkTimeout())
                    .isEqualTo(123_000);
            connection.rollback();
            assertThat(query(connection, "SELECT count(*) FROM public.moved")).isEqualTo("0");
        }
    }

    @Test
    void theReadOnlyFlagMovesIfTheDriverSetsItForTheSession() throws Exception {
        try (RegentDataSource source = RegentDataSource.primary(pg.cluster())
                        .database("app")
                        .credentials("app", "secret")
                        .property("readOnlyMode", "always")
                        .build();
                Connection connection = source.getConnection()) {
            for (boolean readOnly : List.of(true, false)) {
                connection.setReadOnly(readOnly);
                query(connection, "SET work_mem = '7MB'");
                connection.setReadOnly(!readOnly);
                abortSocket(connection);
                assertThat(query(connection, "SHOW transaction_read_only")).isEqualTo(readOnly ? "off" : "on");
            }
        }
    }

    @Test
    void aBatchIsNotMovedWithValuesThatTheApplicationHasOverwritten() throws Exception {
        int[] buffer = {1};
        PGobject vector = new PGobject() {
            private static final long serialVersionUID = 1;

            @Override
            public String getValue() {
                return "{" + buffer[0] + "}";
            }
        };
        vector.setType("_int4");
        try (Connection connection = asApp("secret").getConnection();
                PreparedStatement batch = connection.prepareStatement("INSERT INTO vectors VALUES (?)")) {
            query(connection, "CREATE TABLE vectors (value int[])");
            batch.setObject(1, vector);
            batch.addBatch();
            buffer[0] = 2;
            abortSocket(connection);
            assertFails("40001", "cannot be set again", batch::executeBatch);
        }
    }

    @Test
    void stateThatCannotMoveFailsItsConnection() throws Exception {
        DataSource source = asApp("secret");
        List<List<String>> cases = List.of(
                List.of("CREATE TEMP TABLE scratch (i int)", "temporary objects"),
                List.of("SELECT hidden_lock()", "an advisory lock"),
                List.of("DECLARE rows CURSOR WITH HOLD FOR SELECT 1", "a cursor WITH HOLD"),
                List.of("PREPARE one AS SELECT 1", "PREPARE"),
                List.of("SELECT set_config('app.' || 'user', 'x', false)", "set_config"),
                List.of("LISTEN news", "LISTEN"));
        Connection clean = cooperating(source);
        query(clean, "CREATE FUNCTION hidden_lock() RETURNS void LANGUAGE sql AS 'SELECT pg_advisory_lock(1)'");
        query(clean, "CREATE TEMP TABLE dropped (i int)");
        query(clean, "DROP TABLE dropped");
        List<Connection> connections = new ArrayList<>();
        for (List<String> example : cases) {
            connections.add(cooperating(source));
            query(connections.get(connections.size() - 1), example.get(0));
        }

        pg.switchover();

        assertThat(query(clean, "SELECT 1")).isEqualTo("1");
        for (int i = 0; i < cases.size(); i++) {
            Connection connection = connections.get(i);
            assertFails("08003", cases.get(i).get(1), () -> query(connection, "SELECT 1"));
            assertThat(connection.isClosed()).isTrue();
        }
    }

    @Test
    void stateIsNotDroppedSilentlyWhileAStatementWaitsForTheNextPrimary() throws Exception {
        try (Connection connection = cooperating(asApp("secret"))) {
            query(connection, "SELECT pg_advisory_lock(7)");
            String port = query(connection, PORT);
            FutureTask<?> switchover = new FutureTask<>(pg::switchover);
            new Thread(switchover).start();
            assertFails("08003", "an advisory lock", () -> {
                while (query(connection, PORT).equals(port)) {
                    Thread.sleep(5);
                }
            });
            switchover.get();
        }
    }

    @Test
    void aPoolWithASchemaAndWithoutAutocommitDoesNotPreventASwitchover() throws Exception {
        HikariConfig config = new HikariConfig();
        DataSource source = asApp("secret");
        cooperating(source).close();
        config.setDataSource(source);
        config.setAutoCommit(false);
        config.setSchema("pg_catalog");
        try (HikariDataSource pool = new HikariDataSource(config)) {
            pg.switchover();
            try (Connection connection = pool.getConnection()) {
                assertThat(connection.getSchema()).isEqualTo("pg_catalog");
            }
        }
    }

    @Test
    void aCommitInDoubtIsNeverReportedAsRolledBack() throws Exception {
        try (Connection connection = asApp("secret").getConnection()) {
            connection.setAutoCommit(false);
            assertFails(
                    "08007",
                    "check whether",
                    () -> query(connection, "COMMIT; SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)"));
            assertFails("08007", "check whether", () -> connection.setAutoCommit(true));
        }
    }

    @Test
    void aLongTransactionPreventsTheSwitchoverAndOtherSessionsContinue() throws Exception {
        DataSource source = asApp("secret");
        try (Connection open = cooperating(source);
                Connection idle = cooperating(source);
                Connection withState = cooperating(source)) {
            query(withState, "CREATE TEMP TABLE kept AS SELECT 1");
            open.setAutoCommit(false);
            String pid = query(open, "SELECT pg_backend_pid()");

            assertThatThrownBy(pg::switchover)
                    .isInstanceOf(ClusterException.class)
                    .hasMessageContaining(pid);

            open.commit();
            assertThat(query(idle, "SELECT 1")).isEqualTo("1");
            assertThat(query(withState, "TABLE kept")).isEqualTo("1");
        }
    }

    @Test
    void aLostSessionReportsTheOutcomeOfItsTransaction() throws Exception {
        try (Connection connection = asApp("secret").getConnection()) {
            query(connection, "CREATE TABLE outcomes (i int); SET work_mem = '7MB'");
            String insert = "INSERT INTO outcomes VALUES (1)";
            String die = "SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(60)";
            assertFails("08007", "check whether", () -> query(connection, insert + "; COMMIT; " + die));
            assertFails("08007", "check whether", () -> query(connection, die));

            query(connection, "BEGIN");
            assertFails("40001", "rolled back", () -> query(connection, die));
            assertFails("40001", "rolled back", () -> query(connection, insert));
            query(connection, "ROLLBACK");

            connection.setAutoCommit(false);
            query(connection, insert);
            terminate(connection);
            assertFails("40001", "rolled back", () -> query(connection, insert));
            assertFails("40001", "rolled back", () -> query(connection, insert));
            assertFails("40001", "rolled back", connection::commit);

            query(connection, insert);
            terminate(connection);
            assertFails("08007", "check whether", connection::commit);

            query(connection, insert);
            terminate(connection);
            connection.rollback();

            assertThat(query(connection, "SELECT count(*) FROM outcomes")).isEqualTo("1");
            assertThat(query(connection, "SHOW work_mem")).isEqualTo("7MB");
        }
    }

    @Test
    void aRepeatedTransactionDoesNotInheritTheLostBatch() throws Exception {
        try (Connection connection = asApp("secret").getConnection();
                PreparedStatement insert = connection.prepareStatement("INSERT INTO batched VALUES (?)")) {
            query(connection, "CREATE TABLE batched (i int)");
            connection.setAutoCommit(false);
            query(connection, "SELECT 1");
            insert.setInt(1, 1);
            insert.addBatch();
            abortSocket(connection);
            assertFails("40001", "rolled back", () -> insert.setInt(1, 2));
            connection.rollback();

            insert.setInt(1, 1);
            insert.addBatch();
            assertThat(insert.executeBatch()).containsExactly(1);
        }
    }

    @Test
    void aRepeatedCommitFailsLikeTheFirst() throws Exception {
        try (Connection connection = asApp("secret").getConnection()) {
            connection.setAutoCommit(false);
            query(connection, "SELECT 1");
            abortSocket(connection);
            assertFails("40001", "rolled back", connection::commit);
            assertFails("40001", "rolled back", connection::commit);
            connection.rollback();
            connection.commit();

            query(connection, "SELECT 1");
            terminate(connection);
            assertFails("08007", "check whether", connection::commit);
            assertFails("08007", "check whether", connection::commit);
            connection.setAutoCommit(true);
        }
    }

    @Test
    void aCommitStaysInDoubtWhenTheNextSessionIsClosed() throws Exception {
        try (Connection connection = asApp("secret").getConnection()) {
            connection.setAutoCommit(false);
            terminate(connection);
            assertFails("08007", "check whether", () -> query(connection, "COMMIT"));
            try (Statement next = connection.createStatement()) {
                abortSocket(next.unwrap(PgStatement.class).getConnection());
            }
            assertFails("08007", "check whether", connection::commit);
            connection.rollback();
        }
    }

    @Test
    void aSettingThatEqualsTheDefaultSurvivesTwoMoves() throws Exception {
        try (Connection connection = asApp("secret").getConnection()) {
            query(connection, "SET enable_sort = on");
            abortSocket(connection);
            query(connection, "SET work_mem = '7MB'; ALTER ROLE app SET enable_sort = off");
            abortSocket(connection);
            String restored = query(connection, "SHOW enable_sort");
            query(connection, "ALTER ROLE app RESET enable_sort");
            assertThat(restored).isEqualTo("on");
        }
    }

    @Test
    void aNestedTransactionDoesNotPreventTheSwitchover() throws Exception {
        DataSource source = asApp("secret");
        try (Connection outer = cooperating(source);
                Connection inner = cooperating(source)) {
            outer.setAutoCommit(false);
            String port = query(outer, PORT);
            BaseConnection idle = inner.unwrap(BaseConnection.class);
            FutureTask<?> switchover = new FutureTask<>(pg::switchover);
            new Thread(switchover).start();
            while (!idle.isClosed() && !switchover.isDone()) {
                Thread.sleep(5);
            }

            assertThat(query(inner, DRAIN_LOCKS + " AND pid = pg_backend_pid()"))
                    .isEqualTo("1");
            outer.commit();

            switchover.get();
            assertThat(query(inner, PORT)).isNotEqualTo(port);
        }
    }

    @Test
    void aWrongPasswordIsReportedAsSuch() {
        DataSource source = asApp("wrong");
        assertFails("28P01", "password authentication failed", source::getConnection);
    }
}
