package org.pgregent.jdbc;

import java.sql.Connection;
import java.sql.Types;
import org.flywaydb.core.api.ResourceProvider;
import org.flywaydb.core.api.configuration.Configuration;
import org.flywaydb.core.internal.database.base.BaseDatabaseType;
import org.flywaydb.core.internal.database.base.Database;
import org.flywaydb.core.internal.jdbc.JdbcConnectionFactory;
import org.flywaydb.core.internal.jdbc.StatementInterceptor;
import org.flywaydb.core.internal.parser.Parser;
import org.flywaydb.core.internal.parser.ParsingContext;

/**
 * Tells Flyway which driver a {@code jdbc:pgregent:} URL needs. Once connected, Flyway uses its own support for
 * PostgreSQL. This class is public only for {@link java.util.ServiceLoader}, and is loaded only by Flyway.
 */
public final class FlywayPlugin extends BaseDatabaseType {

    @Override
    public String getName() {
        return "pgregent";
    }

    @Override
    public int getNullType() {
        return Types.NULL;
    }

    @Override
    public boolean handlesJDBCUrl(String url) {
        return url.startsWith(JdbcUrl.PREFIX);
    }

    @Override
    public String getDriverClass(String url, ClassLoader classLoader) {
        return Driver.class.getName();
    }

    @Override
    public boolean handlesDatabaseProductNameAndVersion(String name, String version, Connection connection) {
        return false;
    }

    @Override
    public Database<?> createDatabase(
            Configuration configuration, JdbcConnectionFactory factory, StatementInterceptor interceptor) {
        throw needsPostgresModule();
    }

    @Override
    public Parser createParser(Configuration configuration, ResourceProvider resources, ParsingContext context) {
        throw needsPostgresModule();
    }

    private static IllegalStateException needsPostgresModule() {
        return new IllegalStateException("add flyway-database-postgresql to the class path");
    }
}
