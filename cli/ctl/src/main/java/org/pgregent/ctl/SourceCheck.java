package org.pgregent.ctl;

import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import org.pgregent.config.ClientConfig;
import org.pgregent.ctl.client.Member;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.pg.sql.DirectSocketFactory;

/**
 * Checks, before a cluster is demoted, whether its primary has diverged from the server that it will replicate from.
 */
final class SourceCheck {

    private static final String USER = "postgresql.authentication.replication.";

    private final ClientConfig config;

    private boolean diverged;

    SourceCheck(ClientConfig config) {
        this.config = config;
    }

    /** Returns whether {@link #warning} has found a diverged source, which means that the demotion loses commits. */
    boolean foundDivergence() {
        return diverged;
    }

    Optional<String> warning(HostPort source, Member primary) {
        Optional<Long> timeline = primary.text("timeline").map(Long::parseLong);
        if (config.text(USER + "username").isEmpty() || timeline.isEmpty()) {
            return Optional.empty();
        }
        try (Connection connection = connect(source);
                Statement statement = connection.createStatement()) {
            // A source that is still a standby has not diverged: it receives WAL until it is promoted.
            if (value(statement, "SHOW transaction_read_only", 1).equals("on")) {
                return Optional.empty();
            }
            diverged = true;
            String fork = switchPoint(statement, timeline.get())
                    .map(position -> " since " + position)
                    .orElse("");
            return Optional.of(("the source %s already accepts writes, so it has diverged from this cluster%s."
                            + " This cluster's later commits are lost"
                            + " when its nodes are rewound. If the source was promoted in a drill,"
                            + " make it a standby of this cluster first.")
                    .formatted(source, fork));
        } catch (SQLException e) {
            return Optional.of("the source " + source + " was not checked: " + e.getMessage());
        }
    }

    /** Returns the WAL position at which the source left the timeline, if its history contains that timeline. */
    private static Optional<String> switchPoint(Statement statement, long timeline) throws SQLException {
        long sourceTimeline = Long.parseLong(value(statement, "IDENTIFY_SYSTEM", 2));
        if (sourceTimeline <= timeline) {
            return Optional.empty();
        }
        return value(statement, "TIMELINE_HISTORY " + sourceTimeline, 2)
                .lines()
                .map(line -> line.split("\\s+"))
                .filter(fields -> fields.length > 1 && fields[0].equals(Long.toString(timeline)))
                .map(fields -> fields[1])
                .findFirst();
    }

    private Connection connect(HostPort source) throws SQLException {
        Properties properties = new Properties();
        properties.putAll(Map.of(
                "PGHOST", source.host(),
                "PGPORT", Integer.toString(source.port()),
                "replication", "true",
                "assumeMinServerVersion", "10",
                "preferQueryMode", "simple",
                "connectTimeout", "5",
                "socketTimeout", "10"));
        config.text(USER + "username").ifPresent(name -> properties.put("user", name));
        for (String key : List.of("password", "sslmode", "sslrootcert")) {
            config.text(USER + key).ifPresent(value -> properties.put(key, value));
        }
        // By default, refuse clear-text password authentication, because the server may be an impostor.
        String methods = config.text(USER + "require_auth").orElse("!password");
        if (!methods.isEmpty()) {
            properties.put("requireAuth", methods);
        }
        config.text(USER + "channel_binding").ifPresent(value -> properties.put("channelBinding", value));
        DirectSocketFactory.use(properties);
        return DriverManager.getConnection("jdbc:postgresql:postgres", properties);
    }

    private static String value(Statement statement, String command, int column) throws SQLException {
        try (ResultSet row = statement.executeQuery(command)) {
            row.next();
            return row.getString(column);
        }
    }
}
