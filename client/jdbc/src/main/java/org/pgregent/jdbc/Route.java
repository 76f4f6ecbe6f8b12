package org.pgregent.jdbc;

import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;

/**
 * The settings of a connection, from a URL or a builder. Connections with equal settings share a {@link Router}.
 *
 * @param driver the parameters for the PostgreSQL driver, including the user and the password
 * @param servers the addresses of PostgreSQL servers to query in addition to the members
 */
record Route(String database, Map<String, String> driver, Target target, long maxLagBytes, List<String> servers) {

    /** The values of the parameter targetServerType. */
    enum Target {
        PRIMARY,
        SECONDARY,
        PREFER_SECONDARY
    }

    Route {
        driver = Map.copyOf(driver);
        servers = List.copyOf(servers);
    }

    Route as(@Nullable String user, @Nullable String password) {
        Map<String, String> changed = new HashMap<>(driver);
        changed.compute("user", (name, before) -> user);
        changed.compute("password", (name, before) -> password);
        return new Route(database, changed, target, maxLagBytes, servers);
    }

    /** Leaves out the parameters, which include the password. */
    @Override
    public String toString() {
        return database + " on " + target;
    }
}
