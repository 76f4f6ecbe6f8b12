package org.pgregent.jdbc;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.DriverPropertyInfo;
import java.sql.SQLException;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.postgresql.PGProperty;

/**
 * The JDBC driver for URLs that name the REST APIs of a cluster's agents. It registers itself with {@link
 * DriverManager}.
 *
 * <pre>{@code
 * DriverManager.getConnection("jdbc:pgregent://db1:8008,db2:8008,db3:8008/app?sslrootcert=ca.crt", user, password);
 * }</pre>
 *
 * <p>It waits for a primary when it connects, and aborts the connections to a server that is lost. A connection never
 * reconnects; {@link RegentDataSource} lists the errors that report a lost session. The parameters {@code
 * targetServerType}, {@code maxLagBytes}, {@code agentTls}, {@code servers} and {@code loginTimeout} are read by this
 * driver. All others are passed to the PostgreSQL driver.
 */
public final class Driver implements java.sql.Driver {

    private static final Map<JdbcUrl.Agents, Routers> CLUSTERS = new HashMap<>();
    private static final Lock LOCK = new ReentrantLock();

    static {
        try {
            DriverManager.registerDriver(new Driver(), Driver::closeAll);
        } catch (SQLException e) {
            throw new ExceptionInInitializerError(e);
        }
    }

    /** Creates a driver. All instances share their connections to the agents. */
    public Driver() {}

    @Override
    public boolean acceptsURL(String url) {
        return url.startsWith(JdbcUrl.PREFIX);
    }

    @Override
    public @Nullable Connection connect(String url, @Nullable Properties properties) throws SQLException {
        if (!acceptsURL(url)) {
            return null;
        }
        JdbcUrl parsed = JdbcUrl.parse(url, properties == null ? new Properties() : properties);
        while (true) {
            Routers routers = routers(parsed.agents());
            Optional<Connection> connection = routers.connect(parsed.route(), parsed.maxWait());
            if (connection.isPresent()) {
                return connection.get();
            }
            LOCK.lock();
            try {
                CLUSTERS.remove(parsed.agents(), routers);
            } finally {
                LOCK.unlock();
            }
        }
    }

    private static Routers routers(JdbcUrl.Agents agents) throws SQLException {
        LOCK.lock();
        try {
            Routers routers = CLUSTERS.get(agents);
            if (routers == null) {
                routers = new Routers(
                        Cluster.builder(agents.uris())
                                .sslContext(AgentTls.context(agents.tls()))
                                .connect(),
                        true);
                CLUSTERS.put(agents, routers);
            }
            return routers;
        } finally {
            LOCK.unlock();
        }
    }

    /**
     * Closes all routers, so that their threads exit. This runs when the driver is deregistered, which an application
     * server does when it undeploys the application.
     */
    private static void closeAll() {
        LOCK.lock();
        try {
            CLUSTERS.values().forEach(Routers::close);
            CLUSTERS.clear();
        } finally {
            LOCK.unlock();
        }
    }

    @Override
    public DriverPropertyInfo[] getPropertyInfo(String url, @Nullable Properties properties) {
        Properties given = properties == null ? new Properties() : properties;
        Stream<DriverPropertyInfo> own = JdbcUrl.OWN_PARAMETERS.entrySet().stream()
                .map(parameter -> {
                    DriverPropertyInfo info =
                            new DriverPropertyInfo(parameter.getKey(), given.getProperty(parameter.getKey()));
                    info.description = parameter.getValue();
                    return info;
                });
        return Stream.concat(
                        own,
                        Stream.of(PGProperty.values())
                                .filter(property -> !JdbcUrl.OWN_PARAMETERS.containsKey(property.getName()))
                                .map(property -> property.toDriverPropertyInfo(given)))
                .toArray(DriverPropertyInfo[]::new);
    }

    @Override
    public int getMajorVersion() {
        return 0;
    }

    @Override
    public int getMinorVersion() {
        return 1;
    }

    @Override
    public boolean jdbcCompliant() {
        return false;
    }

    @Override
    public java.util.logging.Logger getParentLogger() {
        return java.util.logging.Logger.getLogger("org.pgregent.jdbc");
    }
}
