package org.pgregent.jdbc;

import java.sql.Connection;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import org.postgresql.core.BaseConnection;

/** The server-side state of a logical connection, as last read from its session. Not thread-safe. */
final class SessionState {

    private static final String LISTEN = "LISTEN";

    /** Settings come first and the role last, because the role may lack the privilege to restore the others. */
    private static final String READ = """
            select 1, name, setting from pg_catalog.pg_settings where source = 'session'
               and name not in ('transaction_isolation', 'transaction_read_only', 'transaction_deferrable')
            union all select 1, name, current_setting(name, true) from unnest('{%s}'::text[]) name
             where current_setting(name, true) is not null
            union all select 2, 'session_authorization', session_user::text
            union all select 3, 'role', current_setting('role')
            union all select 4, 'temporary objects', '' where pg_my_temp_schema() <> 0 and exists (
                select from pg_catalog.pg_depend
                 where refclassid = 'pg_catalog.pg_namespace'::regclass and refobjid = pg_my_temp_schema())
            union all select 4, 'a cursor WITH HOLD', '' from pg_catalog.pg_cursors where is_holdable
            union all select 4, 'a statement from PREPARE', '' from pg_catalog.pg_prepared_statements where from_sql
            union all select 4, 'LISTEN', '' from pg_listening_channels()
            union all select case when (classid, objid, objsubid) = (%s, 2) then 5 else 4 end, 'an advisory lock', ''
              from pg_catalog.pg_locks where locktype = 'advisory' and pid = pg_backend_pid()
            order by 1
            """;

    private final Set<String> customSettings = new TreeSet<>();
    private final Set<String> ignored = new TreeSet<>();
    private Map<String, String> settings = new LinkedHashMap<>();
    private Set<String> immovable = Set.of();
    private boolean unknownSetting;
    private boolean stale;

    /** Records that a statement is about to run. */
    void before(Sql sql) {
        stale |= sql.mayChangeSession();
        unknownSetting |= sql.setsUnknownSetting();
        customSettings.addAll(sql.customSettings());
    }

    /** Excludes a parameter that the driver sets by itself, also in a new session. */
    void ignore(String name) {
        ignored.add(name);
    }

    void markStale() {
        stale = true;
    }

    boolean isStale() {
        return stale;
    }

    boolean listens() {
        return immovable.contains(LISTEN);
    }

    /** Describes the state that a new session would lack. The text is empty if the connection can move. */
    String obstacles() {
        Set<String> all = new TreeSet<>(immovable);
        if (unknownSetting) {
            all.add("a parameter that set_config set under a computed name");
        }
        if (stale) {
            all.add("changes by its last statements");
        }
        return String.join(", ", all);
    }

    /** Reads the state between two transactions. Returns whether the session holds the drain lock. */
    boolean read(BaseConnection connection) throws SQLException {
        Map<String, String> values = new LinkedHashMap<>();
        Set<String> found = new TreeSet<>();
        boolean locked = false;
        try (ResultSet rows =
                connection.execSQLQuery(READ.formatted(String.join(",", customSettings), Session.DRAIN_LOCK))) {
            while (rows.next()) {
                switch (rows.getInt(1)) {
                    case 4 -> found.add(rows.getString(2));
                    case 5 -> locked = true;
                    default -> values.put(rows.getString(2), rows.getString(3));
                }
            }
        }
        settings = values;
        immovable = found;
        stale = false;
        return locked;
    }

    /**
     * Applies the settings to a new session, which must be in autocommit mode. A value that equals the default is set
     * too if the user may do so, because the next {@link #read} would otherwise miss it.
     */
    void restore(Connection connection) throws SQLException {
        settings.keySet().removeAll(ignored);
        if (settings.isEmpty()) {
            return;
        }
        try (PreparedStatement set = connection.prepareStatement("""
                select pg_catalog.set_config(name, value, false) from unnest(?::text[], ?::text[]) s (name, value)
                 where current_setting(name, true) is distinct from value
                    or name in (select p.name from pg_catalog.pg_settings p where context = 'user'
                                    or context = 'superuser' and current_setting('is_superuser')::boolean)
                """)) {
            set.setObject(1, settings.keySet().toArray(String[]::new));
            set.setObject(2, settings.values().toArray(String[]::new));
            set.execute();
        }
    }
}
