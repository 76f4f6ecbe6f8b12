package org.pgregent.jdbc;

import java.io.PrintWriter;
import java.sql.Connection;
import java.sql.SQLException;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.logging.Logger;
import javax.sql.DataSource;
import org.jspecify.annotations.Nullable;

/**
 * A data source that connects to the primary, or to the standbys, of a cluster. It is the counterpart of {@link Driver}
 * for an application that has a {@link Cluster}. It is not a pool: give it to a pool, and wrap that pool in a
 * {@link SwitchoverGate}. Thread-safe.
 *
 * <pre>{@code
 * Cluster cluster = Cluster.connect("http://db1:8008", "http://db2:8008", "http://db3:8008");
 * HikariDataSource pool = new HikariDataSource();
 * pool.setDataSource(RegentDataSource.primary(cluster).database("app").credentials(user, password).build());
 * DataSource writes = new SwitchoverGate(pool);
 * }</pre>
 *
 * <p>A connection never reconnects. If its database session ends, it throws one of these SQLSTATEs and is then closed:
 *
 * <ul>
 *   <li>{@code 40001}: the server was lost, and nothing was committed. Repeat the transaction on a new connection.
 *   <li>{@code 08007}: the transaction may have been committed. Check before you repeat it.
 *   <li>{@code 08003}: the connection was closed for a switchover while it had no transaction. Nothing was executed.
 * </ul>
 */
public final class RegentDataSource implements DataSource, AutoCloseable {

    private final Routers routers;
    private final Route route;
    private final Duration maxWait;
    private volatile int loginTimeout;
    private volatile @Nullable PrintWriter logWriter;

    private RegentDataSource(Builder builder) {
        routers = new Routers(builder.cluster, false);
        route = new Route(builder.database, builder.properties, builder.target, builder.maxLagBytes, builder.hosts);
        maxWait = builder.maxWait;
    }

    /** Returns a builder for a data source that connects to the primary. */
    public static Builder primary(Cluster cluster) {
        return new Builder(cluster, Route.Target.PRIMARY);
    }

    /**
     * Returns a builder for a data source that distributes its connections over the standbys, except those with the tag
     * {@code noloadbalance}. It connects to the primary only with {@link Builder#fallBackToPrimary}.
     */
    public static Builder replicas(Cluster cluster) {
        return new Builder(cluster, Route.Target.SECONDARY);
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
        return connect(route);
    }

    /** Opens a connection like {@link #getConnection()}, with these credentials instead of the builder's. */
    @Override
    public Connection getConnection(@Nullable String user, @Nullable String password) throws SQLException {
        return connect(route.as(user, password));
    }

    private Connection connect(Route chosen) throws SQLException {
        return routers.connect(chosen, loginTimeout > 0 ? Duration.ofSeconds(loginTimeout) : maxWait)
                .orElseThrow(() -> new SQLException("the data source has been closed", "08003"));
    }

    /** Stops monitoring the servers and aborts all connections. The {@link Cluster} stays open. */
    @Override
    public void close() {
        routers.close();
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
        private final Map<String, String> properties = new HashMap<>();
        private Route.Target target;
        private String database = "";
        private List<String> hosts = List.of();
        private Duration maxWait = Duration.ofSeconds(60);
        private long maxLagBytes = Long.MAX_VALUE;

        private Builder(Cluster cluster, Route.Target target) {
            this.cluster = cluster;
            this.target = target;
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
            SslParameters.check(name, value);
            properties.put(name, value);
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

        /** Sets how long a new connection waits for a server before it fails with 08001. The default is 60 s. */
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
            requireStandbys("maxLagBytes");
            maxLagBytes = bytes;
            return this;
        }

        /**
         * Connects to the primary while no suitable standby is available. Once a standby is available, a pool replaces
         * these connections.
         *
         * @throws IllegalStateException if this is a builder for the primary
         */
        public Builder fallBackToPrimary() {
            requireStandbys("fallBackToPrimary");
            target = Route.Target.PREFER_SECONDARY;
            return this;
        }

        private void requireStandbys(String setting) {
            if (target == Route.Target.PRIMARY) {
                throw new IllegalStateException(setting + " applies only to RegentDataSource.replicas");
            }
        }

        /** Creates the data source. It does not connect to a server before its first use. */
        public RegentDataSource build() {
            return new RegentDataSource(this);
        }
    }
}
