package org.pgregent.launcher;

import static org.pgregent.core.cluster.Json.ordered;

import java.net.ConnectException;
import java.nio.file.Path;
import java.sql.Connection;
import java.sql.DriverManager;
import java.sql.PreparedStatement;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Properties;
import java.util.Set;
import java.util.stream.Collectors;
import org.pgregent.config.schema.ConfigException;
import org.pgregent.core.model.NumberKey;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.pg.config.ConnInfo;
import org.pgregent.pg.process.UnixSocketFactory;
import org.pgregent.pg.sql.Connections;

/** Generates a configuration from the settings of a running PostgreSQL server. */
final class GeneratedConfig {

    /** Patroni's placeholder for a value that the operator must fill in. */
    static final String FIXME = "#FIXME";

    /** Parameters that go into the local configuration; all others go into bootstrap.dcs. */
    private static final Set<String> LOCAL =
            Set.of("archive_command", "restore_command", "archive_cleanup_command", "recovery_end_command");

    /** Parameters that are omitted because another configuration key or the agent itself sets them. */
    private static final Set<String> OMITTED = Set.of(
            "cluster_name",
            "config_file",
            "data_directory",
            "external_pid_file",
            "hba_file",
            "ident_file",
            "listen_addresses",
            "port",
            "primary_conninfo",
            "primary_slot_name",
            "promote_trigger_file",
            "synchronous_standby_names");

    /** The files add custom parameters, and those that this session overrides, such as DateStyle and TimeZone. */
    private static final String SETTINGS = """
            SELECT DISTINCT ON (1) lower(name), setting FROM (
                SELECT name, current_setting(name) AS setting, NULL::int AS seqno FROM pg_settings WHERE context <> 'internal'
                AND source IN ('configuration file', 'command line', 'environment variable')
                UNION ALL SELECT name, setting, seqno FROM pg_file_settings WHERE applied) AS found
            ORDER BY 1, seqno DESC NULLS FIRST""";

    private final Connection server;
    private final String password;
    private final String host;
    private final String address;

    private GeneratedConfig(Connection server, String password, String host, String address) {
        this.server = server;
        this.password = password;
        this.host = host;
        this.address = address;
    }

    /**
     * Generates a configuration from a running server. {@code options} are the parameters of the connection string;
     * only those for TLS and authentication are used.
     */
    static Map<String, Object> from(ConnInfo target, Map<String, String> options, String host, String address)
            throws ConfigException {
        Properties properties = Connections.securityProperties(options);
        // Fix search_path and role, so that the database's owner cannot trick this superuser session into calling a
        // malicious function.
        properties.setProperty("options", "-c search_path=pg_catalog -c role=none");
        properties.setProperty("user", target.user());
        target.password().ifPresent(password -> properties.setProperty("password", password));
        properties.setProperty("connectTimeout", "5");
        Optional<Path> socket = target.socket();
        socket.ifPresent(path -> UnixSocketFactory.use(path, properties));
        HostPort at = new HostPort(socket.isPresent() ? "localhost" : target.host(), target.port());
        String url = "jdbc:postgresql://" + at + "/" + target.database();
        try (Connection connection = DriverManager.getConnection(url, properties)) {
            return new GeneratedConfig(connection, target.password().orElse(FIXME), host, address).document();
        } catch (SQLException e) {
            // The JDBC driver's error names a TCP port even for a Unix socket, so use the underlying error's message.
            String reason = socket.isPresent() && e.getCause() instanceof ConnectException cause
                    ? cause.getMessage()
                    : e.getMessage();
            throw new ConfigException("PostgreSQL at " + target.host() + ":" + target.port() + " as " + target.user()
                    + ": " + reason + "; correct --dsn");
        }
    }

    private Map<String, Object> document() throws SQLException, ConfigException {
        if (!queryValue("SELECT rolsuper FROM pg_roles WHERE rolname = current_user")
                .equals("t")) {
            throw new ConfigException("the user " + queryValue("SELECT current_user")
                    + " is not a superuser: specify one in --dsn, because only a superuser can read all settings");
        }
        Map<String, String> settings = settings();
        String data = setting("data_directory");
        Map<String, Object> local = new LinkedHashMap<>();
        Map<String, Object> shared = new LinkedHashMap<>();
        settings.forEach((name, value) -> (LOCAL.contains(name) ? local : shared).put(name, value));

        Map<String, Object> document = new LinkedHashMap<>();
        String cluster = setting("cluster_name");
        document.put("scope", cluster.isEmpty() ? FIXME : cluster);
        document.put("name", host);
        document.put("restapi", Map.of("listen", address + ":8008", "connect_address", address + ":8008"));
        document.put("etcd3", Map.of("hosts", List.of(FIXME)));
        Map<String, Object> dcs = new LinkedHashMap<>();
        List.of(NumberKey.TTL, NumberKey.LOOP_WAIT, NumberKey.RETRY_TIMEOUT)
                .forEach(timer -> dcs.put(timer.name(), timer.fallback()));
        dcs.put("postgresql", ordered("use_pg_rewind", true, "parameters", shared));
        document.put("bootstrap", Map.of("dcs", dcs));
        document.put("postgresql", postgresql(data, local));
        document.put("tags", ordered("failover_priority", 1, "noloadbalance", false, "clonefrom", true));
        return document;
    }

    /** Converts listen_addresses to postgresql.listen, which has the port after the last address and * only alone. */
    private static String listen(String addresses, int port) {
        List<String> hosts = List.of(addresses.replace(" ", "").split(","));
        int last = hosts.size() - 1;
        return hosts.contains("*")
                ? "*:" + port
                : hosts.subList(0, last).stream().map(host -> host + ",").collect(Collectors.joining())
                        + new HostPort(hosts.get(last), port);
    }

    private Map<String, Object> postgresql(String data, Map<String, Object> parameters) throws SQLException {
        Map<String, Object> section = new LinkedHashMap<>();
        // An empty listen_addresses means Unix sockets only. Use this host's address then, so other nodes can connect.
        String listen = setting("listen_addresses");
        section.put("listen", listen(listen.isEmpty() ? address : listen, Integer.parseInt(setting("port"))));
        section.put("connect_address", address + ":" + setting("port"));
        section.put("data_dir", data);
        String conf = setting("config_file");
        String confDir = conf.substring(0, Math.max(0, conf.lastIndexOf('/')));
        if (!confDir.isEmpty() && !confDir.equals(data)) {
            section.put("config_dir", confDir);
        }
        String bin = queryValue("SELECT setting FROM pg_config WHERE name = 'BINDIR'");
        if (!bin.isEmpty()) {
            section.put("bin_dir", bin);
        }
        section.put(
                "authentication",
                ordered(
                        "superuser", ordered("username", queryValue("SELECT current_user"), "password", password),
                        "replication", ordered("username", "replicator", "password", FIXME),
                        "rewind", ordered("username", "rewind_user", "password", FIXME)));
        rules("hba_file", "pg_hba", confDir + "/pg_hba.conf", section, parameters);
        rules("ident_file", "pg_ident", confDir + "/pg_ident.conf", section, parameters);
        if (!parameters.isEmpty()) {
            section.put("parameters", parameters);
        }
        return section;
    }

    /** Copies the pg_hba or pg_ident rules, or only the file's path if the file is not in its default location. */
    private void rules(
            String setting, String key, String defaultPath, Map<String, Object> section, Map<String, Object> parameters)
            throws SQLException {
        String file = setting(setting);
        if (!file.equals(defaultPath)) {
            parameters.put(setting, file);
            return;
        }
        List<String> lines = queryValue("SELECT pg_read_file(current_setting('" + setting + "'))")
                .lines()
                .map(String::strip)
                .filter(line -> !line.isEmpty() && !line.startsWith("#"))
                .map(line -> line.replaceAll("[ \\t]+", " "))
                .toList();
        if (!lines.isEmpty()) {
            section.put(key, new ArrayList<>(lines));
        }
    }

    private Map<String, String> settings() throws SQLException {
        Map<String, String> settings = new LinkedHashMap<>();
        try (PreparedStatement query = server.prepareStatement(SETTINGS);
                ResultSet rows = query.executeQuery()) {
            while (rows.next()) {
                String name = rows.getString(1);
                if (!OMITTED.contains(name)) {
                    settings.put(name, rows.getString(2));
                }
            }
        }
        return settings;
    }

    private String setting(String name) throws SQLException {
        return queryValue("SELECT current_setting('" + name + "')");
    }

    private String queryValue(String sql) throws SQLException {
        try (PreparedStatement query = server.prepareStatement(sql);
                ResultSet rows = query.executeQuery()) {
            return rows.next() ? Optional.ofNullable(rows.getString(1)).orElse("") : "";
        }
    }
}
