package org.pgregent.operations.pooler;

import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.HashMap;
import java.util.Map;
import org.pgregent.pg.config.PgBouncerVersion;
import org.pgregent.pg.config.PoolerSettings;
import org.pgregent.pg.sql.LocalSql;

/**
 * The state that the running PgBouncer reports on its console.
 *
 * @param version that of the process, which an upgrade of the package does not change
 * @param clients the connections that count towards max_client_conn, without the agent's own
 * @param loggingIn how many of them have not authenticated
 */
public record PoolerState(PgBouncerVersion version, int clients, int loggingIn, int maxClients) {

    static PoolerState read(Statement console, PoolerSettings settings) throws SQLException {
        String banner = String.valueOf(LocalSql.text(console, "SHOW VERSION"));
        PgBouncerVersion version =
                PgBouncerVersion.in(banner).orElseThrow(() -> new SQLException("'" + banner + "' names no version"));
        Map<String, Integer> lists = new HashMap<>();
        try (ResultSet row = console.executeQuery("SHOW LISTS")) {
            while (row.next()) {
                lists.put(row.getString("list"), row.getInt("items"));
            }
        }
        return new PoolerState(
                version,
                lists.getOrDefault("used_clients", 1) - 1,
                lists.getOrDefault("login_clients", 0),
                settings.maxClients());
    }

    /** Returns whether the next client would be refused. */
    public boolean isFull() {
        return clients >= maxClients;
    }
}
