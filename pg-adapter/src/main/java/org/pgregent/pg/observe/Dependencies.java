package org.pgregent.pg.observe;

import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentSkipListMap;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcessorLoad;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.sql.LocalSql;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * What the databases depend on, but replication does not copy. Each server reports its own machine.
 *
 * @param collations the version of each collation that a database, a column or an index uses
 * @param extensions for each extension that a database has, the version of its files, or {@link #MISSING}
 */
public record Dependencies(Map<String, String> collations, Map<String, String> extensions) {
    public static final Dependencies UNKNOWN = new Dependencies(Map.of(), Map.of());
    public static final String MISSING = "missing";

    private static final Logger LOG = LoggerFactory.getLogger(Dependencies.class);

    /** Any user can create collations, and must not be able to fill the heap or the health report with them. */
    private static final int ROWS_MAX = 200;

    private static final Duration TIMEOUT = Duration.ofSeconds(3);

    /** A session in a template would make CREATE DATABASE wait. */
    private static final String DATABASES = "SELECT datname, datcollate FROM pg_database WHERE"
            + " datallowconn AND NOT datistemplate AND datconnlimit <> -2";

    /**
     * PostgreSQL knows no version of C.UTF-8, although glibc 2.28 and 2.35 have changed its order. So a collation
     * without a version is asked to sort the characters that those versions disagree on.
     */
    private static final String DEFAULT_COLLATION = """
            SELECT CASE provider WHEN 'c' THEN datcollate::text ELSE 'ICU ' || locale END, coalesce(%s, CASE
                WHEN encoding = pg_char_to_encoding('UTF8') THEN (
                    SELECT 'order ' || to_hex(hashtext(string_agg(code::text, ',' ORDER BY chr(code)) COLLATE "C"))
                    FROM unnest(ARRAY[45, 65, 97, 228, 888, 57344, 65535, 65536, 70000, 128512, 917760, 1114111]) code)
                END)
            FROM pg_database d, to_jsonb(d) j, coalesce(j->>'datlocprovider', 'c') provider,
                coalesce(j->>'datlocale', j->>'daticulocale') locale
            WHERE datname = current_database() AND provider <> 'b'""";

    /** An older server knows the version only for the named collation with the same locale. */
    private static final String VERSION_BEFORE_15 = """
            (SELECT pg_collation_actual_version(oid) FROM pg_collation WHERE collprovider = 'c'
                AND lower(replace(collcollate, '-', '')) = lower(replace(datcollate, '-', '')) LIMIT 1)""";

    private static final String COLLATIONS = """
            SELECT oid, '"' || collname || '"' FROM pg_collation c WHERE collprovider IN ('c', 'i')
                AND oid IN (SELECT refobjid FROM pg_depend WHERE refclassid = 'pg_collation'::regclass AND deptype = 'n')""";

    private static final String EXTENSIONS = """
            SELECT extname, CASE WHEN a.name IS NULL OR EXISTS (
                SELECT FROM (SELECT DISTINCT probin FROM pg_depend JOIN pg_proc p ON p.oid = objid
                    WHERE classid = 'pg_proc'::regclass AND refclassid = 'pg_extension'::regclass AND refobjid = e.oid
                        AND probin ~ '^[$]libdir/[[:alnum:]_.-]+$') libraries, pg_config directory
                WHERE directory.name = 'PKGLIBDIR' AND current_setting('dynamic_library_path') = '$libdir' AND (pg_stat_file(
                    directory.setting || regexp_replace(substr(probin, 8), '([.]so)?$', '.so'), true)).size IS NULL)
                THEN 'missing' ELSE default_version END
            FROM pg_extension e LEFT JOIN pg_available_extensions a ON a.name = extname""";

    /** The errors with which a server says that the operating system lacks a locale. */
    private static final Set<String> NO_SUCH_LOCALE = Set.of("XX000", "22023", "0A000");

    /** Connects to each database in turn. */
    static Dependencies read(LocalSql sql) throws PostgresException, InterruptedException {
        Dependencies found = new Dependencies(new ConcurrentSkipListMap<>(), new ConcurrentSkipListMap<>());
        Map<String, String> locales =
                sql.runLong("listing the databases", deadline(), statement -> pairs(statement, DATABASES));
        for (Map.Entry<String, String> database : locales.entrySet()) {
            try {
                sql.runIn(database.getKey(), "checking collations and extensions", deadline(), found::addThoseOf);
            } catch (PostgresException e) {
                LOG.debug("Cannot check the collations and extensions of the database {}", database.getKey(), e);
                if (lacksLocale(e.getCause())) {
                    found.collations.put(database.getValue(), MISSING);
                }
            }
        }
        return found;
    }

    private static Deadline deadline() {
        return Deadline.in(ProcessorLoad.stretch(TIMEOUT));
    }

    private Dependencies addThoseOf(Statement statement) throws SQLException {
        int major = statement.getConnection().getMetaData().getDatabaseMajorVersion();
        String version = PgVersions.DATABASE_COLLATION_VERSION.isIn(major)
                ? "pg_database_collation_actual_version(d.oid)"
                : VERSION_BEFORE_15;
        statement.execute("SET jit = off");
        statement.setMaxRows(ROWS_MAX);
        collations.putAll(pairs(statement, DEFAULT_COLLATION.formatted(version)));
        pairs(statement, EXTENSIONS)
                .forEach((name, files) ->
                        extensions.merge(name, files, (known, other) -> known.equals(MISSING) ? known : other));
        for (Map.Entry<String, String> collation : pairs(statement, COLLATIONS).entrySet()) {
            if (collations.size() < ROWS_MAX) {
                versionOf(statement, Long.parseLong(collation.getKey()))
                        .ifPresent(actual -> collations.put(collation.getValue(), actual));
            }
        }
        return this;
    }

    private static Optional<String> versionOf(Statement statement, long collation) throws SQLException {
        try {
            return Optional.ofNullable(
                    LocalSql.text(statement, "SELECT pg_collation_actual_version(" + collation + "::oid)"));
        } catch (SQLException e) {
            if (!lacksLocale(e)) {
                throw e;
            }
            return Optional.of(MISSING);
        }
    }

    private static boolean lacksLocale(Throwable failure) {
        return failure instanceof SQLException error && NO_SUCH_LOCALE.contains(String.valueOf(error.getSQLState()));
    }

    /** Returns the second column by the first, without the rows in which it is NULL. */
    private static Map<String, String> pairs(Statement statement, String query) throws SQLException {
        Map<String, String> pairs = new TreeMap<>();
        try (ResultSet row = statement.executeQuery(query)) {
            while (row.next()) {
                if (row.getString(2) != null) {
                    pairs.put(row.getString(1), row.getString(2));
                }
            }
        }
        return pairs;
    }
}
