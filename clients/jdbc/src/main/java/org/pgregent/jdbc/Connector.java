package org.pgregent.jdbc;

import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.sql.SQLException;
import java.util.Properties;
import org.postgresql.Driver;
import org.postgresql.PGProperty;
import org.postgresql.core.BaseConnection;

/** Opens physical connections with the PostgreSQL JDBC driver. Thread-safe. */
final class Connector {

    private static final Driver DRIVER = new Driver();

    private final String database;
    private final Properties properties = new Properties();

    Connector(String database, Properties settings) {
        this.database = URLEncoder.encode(database, StandardCharsets.UTF_8);
        PGProperty.CONNECT_TIMEOUT.set(properties, 5);
        PGProperty.TCP_KEEP_ALIVE.set(properties, true);
        properties.putAll(settings);
        // The server must notice a lost client soon, because that client's sessions would block each drain.
        PGProperty.OPTIONS.set(
                properties,
                "-c tcp_keepalives_idle=10 -c tcp_keepalives_interval=5 -c tcp_keepalives_count=3 "
                        + properties.getProperty(PGProperty.OPTIONS.getName(), ""));
    }

    /** Connects with {@code connectTimeout} as the network timeout, because a server can hang after it has accepted. */
    BaseConnection open(String address, boolean monitor) throws SQLException {
        Properties settings = new Properties();
        settings.putAll(properties);
        PGProperty.SOCKET_TIMEOUT.set(settings, timeoutSeconds());
        if (monitor) {
            PGProperty.APPLICATION_NAME.set(settings, "pgregent-jdbc monitor");
        }
        // The address is not part of the URL, where it could add parameters that override the application's.
        int colon = address.lastIndexOf(':');
        PGProperty.PG_HOST.set(settings, address.substring(0, colon));
        PGProperty.PG_PORT.set(settings, address.substring(colon + 1));
        if (DRIVER.connect("jdbc:postgresql:" + database, settings) instanceof BaseConnection connection) {
            return connection;
        }
        throw new SQLException("'" + address + "' is not a valid host:port", "08004");
    }

    int timeoutSeconds() throws SQLException {
        return PGProperty.CONNECT_TIMEOUT.getInt(properties);
    }

    /** Returns the network timeout that the application has configured. */
    int networkTimeoutMillis() throws SQLException {
        return PGProperty.SOCKET_TIMEOUT.getInt(properties) * 1000;
    }

    boolean readOnly() {
        return PGProperty.READ_ONLY.getBoolean(properties);
    }

    /** Returns whether the driver implements the read-only flag by changing default_transaction_read_only. */
    boolean setsReadOnlyParameter() {
        return "always".equals(PGProperty.READ_ONLY_MODE.getOrDefault(properties));
    }

    /** Returns whether a server has rejected a connection for a reason that no failover would change. */
    static boolean isRejection(SQLException e) {
        String state = String.valueOf(e.getSQLState());
        // In strict synchronous mode, a new primary rejects clients until a standby has caught up.
        if (state.equals("28000") && String.valueOf(e.getMessage()).contains("pg_hba.conf rejects")) {
            return false;
        }
        return state.equals("08004") || !(state.startsWith("08") || state.startsWith("57P"));
    }
}
