package org.pgregent.ctl;

import java.net.URLEncoder;
import java.nio.charset.StandardCharsets;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.ResultSetMetaData;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import org.pgregent.ctl.QueryCommand.Credentials;
import org.pgregent.ctl.client.Member;
import org.pgregent.ctl.client.Roles;
import org.pgregent.ctl.console.Listing;
import org.pgregent.ctl.console.Listing.Cell;
import org.pgregent.ctl.console.Listing.Column;
import org.pgregent.ctl.console.SqlValue;
import org.pgregent.ctl.console.Terminal;
import org.pgregent.pg.sql.DirectSocketFactory;

/** Runs SQL on a member. An error is returned as a result row with a timestamp and the reason, as in patronictl. */
final class QueryRunner {

    private static final String CONNECT_SECONDS = "5";

    private final Terminal terminal;
    private final Credentials credentials;
    private final String database;

    QueryRunner(Terminal terminal, Credentials credentials, String database) {
        this.terminal = terminal;
        this.credentials = credentials;
        this.database = database;
    }

    static Listing errorRow(Terminal terminal, String reason) {
        Listing listing = new Listing(List.of(Column.left("Field 1"), Column.left("Field 2")), false);
        Map<String, Object> row = new LinkedHashMap<>();
        row.put("Field 1", terminal.now());
        row.put("Field 2", reason);
        listing.add(row);
        return listing;
    }

    /** Runs the SQL. First checks that the server really has the role, because the DCS may be out of date. */
    Listing run(Member member, Optional<Roles> role, String sql) {
        try (Connection connection = connect(member);
                Statement statement = connection.createStatement()) {
            if (role.isPresent() && role.get() != Roles.any && role.get() != Roles.leader) {
                boolean replica = role.get() != Roles.primary;
                if (isInRecovery(statement) != replica) {
                    return errorRow(terminal, "No connection to role '" + role.get() + "' is available");
                }
            }
            return rows(statement, sql);
        } catch (SQLException e) {
            String state = String.valueOf(e.getSQLState());
            // For a connection failure (class 08), show the message, because the code does not give the cause.
            return errorRow(
                    terminal,
                    "ERROR, SQLSTATE: "
                            + (state.startsWith("08")
                                    ? e.getMessage().lines().findFirst().orElse(state)
                                    : state));
        }
    }

    private Connection connect(Member member) throws SQLException {
        Properties properties = new Properties();
        properties.putAll(credentials.serverChecks());
        properties.setProperty("user", credentials.user());
        credentials.password().ifPresent(password -> properties.setProperty("password", password));
        properties.setProperty("connectTimeout", CONNECT_SECONDS);
        properties.setProperty("loginTimeout", CONNECT_SECONDS);
        properties.setProperty("ApplicationName", "Patroni ctl");
        DirectSocketFactory.use(properties);
        String host = member.host()
                .orElseThrow(() -> new SQLException(member.name() + " has not published a valid address", "08001"));
        return DriverManager.getConnection(
                "jdbc:postgresql://" + (host.indexOf(':') >= 0 ? "[" + host + "]" : host) + ":" + member.port() + "/"
                        + URLEncoder.encode(database, StandardCharsets.UTF_8),
                properties);
    }

    private static boolean isInRecovery(Statement statement) throws SQLException {
        try (ResultSet result = statement.executeQuery("SELECT pg_catalog.pg_is_in_recovery()")) {
            return result.next() && result.getBoolean(1);
        }
    }

    /** Executes the SQL and returns its last result set, or an empty listing if no statement returns rows. */
    private static Listing rows(Statement statement, String sql) throws SQLException {
        Listing last = new Listing(List.of());
        boolean rows = statement.execute(sql);
        while (rows || statement.getUpdateCount() >= 0) {
            if (rows) {
                try (ResultSet result = statement.getResultSet()) {
                    last = listing(result);
                }
            }
            rows = statement.getMoreResults();
        }
        return last;
    }

    private static Listing listing(ResultSet result) throws SQLException {
        ResultSetMetaData metadata = result.getMetaData();
        List<Column> columns = new ArrayList<>();
        List<String> types = new ArrayList<>();
        for (int i = 1; i <= metadata.getColumnCount(); i++) {
            columns.add(Column.left(metadata.getColumnLabel(i)));
            types.add(metadata.getColumnTypeName(i));
        }
        Listing listing = new Listing(columns);
        while (result.next()) {
            List<Cell> row = new ArrayList<>();
            for (int i = 1; i <= columns.size(); i++) {
                String type = types.get(i - 1);
                String text = result.getString(i);
                row.add(
                        text != null && SqlValue.isList(type)
                                ? SqlValue.list(
                                        type, (Object[]) result.getArray(i).getArray())
                                : SqlValue.of(type, text));
            }
            listing.add(row);
        }
        return listing;
    }
}
