package org.pgregent.jdbc;

import java.io.PrintWriter;
import java.sql.Connection;
import java.sql.SQLException;
import java.sql.SQLFeatureNotSupportedException;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import java.util.logging.Logger;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;

/**
 * A data source whose connections follow the primary, or the standbys, of a cluster. It is not a pool; use it below
 * one. Thread-safe.
 *
 * <pre>{@code
 * Cluster cluster = Cluster.connect("http://db1:8008", "http://db2:8008", "http://db3:8008");
 * HikariConfig pool = new HikariConfig();
 * pool.setDataSource(RegentDataSource.primary(cluster).database("app").credentials(user, password).build());
 * DataSource writes = new HikariDataSource(pool);
 * }</pre>
 *
 * <p>In a switchover, running transactions finish and new ones wait for the new primary. If a server is lost, the
 * SQLSTATE reports what happened to the transaction:
 *
 * <ul>
 *   <li>No error: the transaction had not begun, and runs on the new server.
 *   <li>{@code 40001}: the transaction was rolled back. Call {@link Connection#rollback()} and repeat it.
 *   <li>{@code 08007}: the transaction may have been committed. Check before you repeat it.
 *   <li>{@code 08003}: the session had state that cannot be moved, such as a temporary table. Open a new connection.
 * </ul>
 */
public final class RegentDataSource implements DataSource, AutoCloseable {

    private final Router router;
    private final Duration maxWait;
    private volatile int loginTimeout;
    private volatile @Nullable PrintWriter logWriter;

    private RegentDataSource(Builder builder) {
        Connector connector = new Connector(builder.database, builder.properties);
        router = new Router(builder.cluster, connector, builder.hosts, builder.standbys, builder.maxLagBytes);
        maxWait = builder.maxWait;
    }

    /** Returns a builder for a data source that connects to the primary. */
    public static Builder primary(Cluster cluster) {
        return new Builder(cluster, false);
    }

    /**
     * Returns a builder for a data source that distributes its connections over the standbys, except those with the tag
     * {@code noloadbalance}. It never connects an application to the primary.
     */
    public static Builder replicas(Cluster cluster) {
        return new Builder(cluster, true);
    }

    /**
     * Opens a connection. Blocks until a suitable server is available, at most for the login timeout if it is set, and
     * otherwise for {@link Builder#maxWait}.
     *
     * @throws SQLException with SQLSTATE {@code 08001} if the time has passed, or the server's error if it rejects the
     *     connection
     */
    @Override
    public Connection getConnection() throws SQLException {
        return LogicalConnection.open(router, loginTimeout > 0 ? Duration.ofSeconds(loginTimeout) : maxWait, maxWait);
    }

    /** Not supported: use {@link Builder#credentials}. */
    @Override
    public Connection getConnection(String user, String password) throws SQLException {
        throw new SQLFeatureNotSupportedException(
                "set the user and the password with RegentDataSource.Builder.credentials, not in the pool");
    }

    /** Stops monitoring the servers and aborts all connections. The {@link Cluster} stays open. */
    @Override
    public void close() {
        router.close();
    }

    @Override
    public int getLoginTimeout() {
        return loginTimeout;
    }

    @Override
    public void setLoginTimeout(int seconds) {
        loginTimeout = seconds;
    }

    @Override
    public @Nullable PrintWriter getLogWriter() {
        return logWriter;
    }

    /** Has no effect on logging, which uses {@link System.Logger}. */
    @Override
    public void setLogWriter(@Nullable PrintWriter writer) {
        logWriter = writer;
    }

    @Override
    public Logger getParentLogger() {
        return Logger.getLogger("org.pgregent.jdbc");
    }

    @Override
    public boolean isWrapperFor(Class<?> type) {
        return type.isInstance(this);
    }

    @Override
    public <T> T unwrap(Class<T> type) throws SQLException {
        if (!isWrapperFor(type)) {
            throw new SQLException("RegentDataSource does not wrap " + type.getName());
        }
        return type.cast(this);
    }

    /**
     * The settings of a data source. Not thread-safe.
     *
     * <pre>{@code
     * DataSource reads = RegentDataSource.replicas(cluster)
     *         .database("app")
     *         .credentials(user, password)
     *         .property("sslmode", "verify-full")
     *         .maxLagBytes(1 << 20)
     *         .build();
     * }</pre>
     */
    public static final class Builder {
        private final Cluster cluster;
        private final boolean standbys;
        private final Properties properties = new Properties();
        private String database = "";
        private List<String> hosts = List.of();
        private Duration maxWait = Duration.ofSeconds(60);
        private long maxLagBytes = Long.MAX_VALUE;

        private Builder(Cluster cluster, boolean standbys) {
            this.cluster = cluster;
            this.standbys = standbys;
        }

        /** Sets the database. The default is the user name. */
        public Builder database(String name) {
            database = name;
            return this;
        }

        /** Sets the PostgreSQL user, which needs no special privileges, and its password. */
        public Builder credentials(String user, String password) {
            return property("user", user).property("password", password);
        }

        /** Sets a connection parameter of the PostgreSQL JDBC driver, such as {@code sslmode}. */
        public Builder property(String name, String value) {
            properties.setProperty(name, value);
            return this;
        }

        /**
         * Names PostgreSQL servers, as {@code host:port}, to query in addition to those that the agents report. With
         * these, an application can start while no agent is reachable.
         */
        public Builder hosts(String... addresses) {
            hosts = List.of(addresses);
            return this;
        }

        /** Sets how long a new transaction waits for a server before it fails with 08001. The default is 60 s. */
        public Builder maxWait(Duration limit) {
            maxWait = limit;
            return this;
        }

        /**
         * Excludes standbys whose replay position is further behind the primary than this. The default is no limit.
         *
         * @throws IllegalStateException if this is a builder for the primary
         */
        public Builder maxLagBytes(long bytes) {
            if (!standbys) {
                throw new IllegalStateException("maxLagBytes applies only to RegentDataSource.replicas");
            }
            maxLagBytes = bytes;
            return this;
        }

        /** Creates the data source. It does not connect to a server before its first use. */
        public RegentDataSource build() {
            return new RegentDataSource(this);
        }
    }
}
