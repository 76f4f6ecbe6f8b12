package org.pgregent.example.table;

import java.time.Duration;
import java.util.Properties;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsConfig;
import org.pgregent.dcs.spi.DcsProvider;
import org.pgregent.dcs.spi.DcsRefusedException;

/**
 * A DCS provider that keeps its data in one table of a standalone PostgreSQL server. The {@code postgres_table} section
 * requires a {@code url}; other keys, such as {@code user}, {@code password} and {@code sslmode}, are passed to the
 * JDBC driver.
 */
public final class PostgresTableProvider implements DcsProvider {

    @Override
    public String name() {
        return "postgres_table";
    }

    @Override
    public Duration shortestTtl() {
        return Duration.ofSeconds(5);
    }

    @Override
    public Dcs connect(DcsConfig config) throws DcsRefusedException {
        String key = config.section() + ".url";
        String url = String.valueOf(config.settings().get("url"));
        if (!url.startsWith("jdbc:postgresql://")) {
            throw new DcsRefusedException(
                    key + " is not a JDBC URL; use the form jdbc:postgresql://host:port/database");
        }
        if (url.contains("password=")) {
            throw new DcsRefusedException(key + " contains a password, which would appear in logs; move it to "
                    + config.section() + ".password");
        }
        Properties properties = new Properties();
        config.settings().forEach((name, value) -> properties.setProperty(name, value.toString()));
        properties.setProperty("ApplicationName", "pgregent " + config.nodeName());
        return new TableDcs(new SessionFactory(config.section(), url, properties));
    }
}
