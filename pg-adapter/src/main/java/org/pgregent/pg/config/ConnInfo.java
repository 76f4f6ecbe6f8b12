package org.pgregent.pg.config;

import java.io.IOException;
import java.net.URI;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.pgregent.core.model.Upstream;
import org.pgregent.pg.config.PgConfig.Credentials;
import org.pgregent.pg.process.PgVersions;

/** The parameters of a libpq connection. Connection strings built here never include the user's password. */
public record ConnInfo(String host, int port, String user, Optional<String> password, String database) {

    static final String KEY_PASSWORD = "sslpassword";

    private static final List<String> TLS =
            List.of("sslmode", "sslcert", "sslkey", KEY_PASSWORD, "sslrootcert", "sslcrl", "sslcrldir", "gssencmode");
    private static final List<String> LAST =
            List.of("krbsrvname", "channel_binding", "require_auth", "target_session_attrs", "sslnegotiation");
    private static final Map<String, PgVersions> SINCE = Map.of(
            KEY_PASSWORD,
            PgVersions.SSLPASSWORD,
            "sslcrldir",
            PgVersions.SSLCRLDIR,
            "channel_binding",
            PgVersions.CHANNEL_BINDING,
            "require_auth",
            PgVersions.REQUIRE_AUTH,
            "sslnegotiation",
            PgVersions.SSLNEGOTIATION);

    /** TCP keepalives that detect a dead peer after a minute. The Linux default takes two hours. */
    private static final Map<String, String> KEEPALIVES =
            new TreeMap<>(Map.of("keepalives_idle", "30", "keepalives_interval", "10", "keepalives_count", "3"));

    /**
     * TCP settings that make both ends close a replication connection after 10 s without an acknowledgement. Without
     * them, replication would resume only at the next TCP retransmission, long after a network outage ends, and the old
     * WAL sender would hold the slot until then.
     */
    private static final Map<String, String> REPLICATION_TIMEOUTS = new TreeMap<>(
            Map.of("tcp_keepalives_idle", "5", "tcp_keepalives_interval", "2", "tcp_user_timeout", "10000"));

    /** The default socket directories of Debian and of upstream PostgreSQL. */
    private static final List<String> SOCKET_DIRECTORIES = List.of("/var/run/postgresql", "/tmp");

    /** A keyword and its quoted or plain value. In both, a backslash escapes the next character. */
    private static final Pattern PARAMETER =
            Pattern.compile("(?s)\\G([^=]*)=\\s*(?:'((?:[^'\\\\]|\\\\.?)*+)'?|((?:[^\\s\\\\]|\\\\.?)*+))");

    private static final Pattern HOST_AND_PORT = Pattern.compile("(\\[[^]]*]|[^:]*)(?::(\\d*))?");

    /**
     * Adds TCP timeouts to a primary_conninfo, except those that the user has {@code configured} as server parameters.
     * The primary's side is set through the "options" keyword, so only the WAL sender is affected, not its clients.
     */
    static String withTimeouts(String conninfo, Set<String> configured) {
        Map<String, String> keys = parse(conninfo);
        REPLICATION_TIMEOUTS.forEach((parameter, value) -> {
            if (!configured.contains(parameter)) {
                keys.put(parameter.replace("tcp_keepalives", "keepalives"), value);
                keys.merge("options", "-c " + parameter + "=" + value, (first, next) -> first + " " + next);
            }
        });
        return render(keys);
    }

    /**
     * Returns the connection string to the upstream node. Omit {@code passfile} if the string goes on a command line,
     * which all local users can read; the program then gets the secrets from {@link PgPass#environment}.
     */
    public static String of(
            Upstream upstream, Credentials user, String applicationName, Optional<String> passfile, int major) {
        Map<String, String> keys = new LinkedHashMap<>();
        keys.put("dbname", upstream.database());
        keys.put("user", user.username());
        passfile.ifPresent(file -> keys.put("passfile", file));
        keys.put("host", upstream.host());
        keys.put("port", upstream.port());
        keys.putAll(KEEPALIVES);
        keys.put("sslmode", "prefer");
        putOptions(keys, user, TLS, major);
        keys.put("application_name", applicationName);
        putOptions(keys, user, LAST, major);
        if (upstream.addresses().size() > 1) {
            keys.put("target_session_attrs", "read-write");
        }
        if (passfile.isEmpty()) {
            keys.remove(KEY_PASSWORD);
        }
        return render(keys);
    }

    /** Returns the connection string for user scripts, in Patroni's key order. PGPASSFILE supplies the password. */
    public static String forScripts(String database, Credentials user, String host, String port) {
        Map<String, String> keys = new LinkedHashMap<>();
        keys.put("dbname", database);
        keys.put("user", user.username());
        keys.put("host", host);
        keys.put("port", port);
        user.options().forEach((key, value) -> {
            // Omit sslpassword, a secret, and require_auth, which the script's libpq may be too old to accept.
            if (!key.equals(KEY_PASSWORD) && !key.equals("require_auth")) {
                keys.put(key, value);
            }
        });
        return render(keys);
    }

    private static void putOptions(Map<String, String> keys, Credentials user, List<String> wanted, int major) {
        for (String key : wanted) {
            String value = user.options().get(key);
            boolean known = !SINCE.containsKey(key) || SINCE.get(key).isIn(major);
            if (value != null && known) {
                keys.put(key, value);
            }
        }
    }

    static String render(Map<String, String> keys) {
        return keys.entrySet().stream()
                .map(e -> e.getKey() + "=" + quote(e.getValue()))
                .collect(Collectors.joining(" "));
    }

    private static String quote(String value) {
        boolean plain =
                !value.isEmpty() && value.chars().noneMatch(c -> Character.isWhitespace(c) || c == '\'' || c == '\\');
        return plain ? value : "'" + value.replace("\\", "\\\\").replace("'", "\\'") + "'";
    }

    /** Parses a connection string. A user may have written it, so malformed input ends parsing without an error. */
    static Map<String, String> parse(String text) {
        Map<String, String> keys = new LinkedHashMap<>();
        Matcher pair = PARAMETER.matcher(text);
        while (pair.find()) {
            String value = pair.group(2) == null ? pair.group(3) : pair.group(2);
            keys.put(pair.group(1).trim(), value.replaceAll("(?s)\\\\(.)", "$1"));
        }
        return keys;
    }

    /**
     * Parses a URL or a string like {@code host=a port=b}, with libpq's PG* variables as defaults.
     *
     * @throws IllegalArgumentException if the text is malformed; the caller prefixes the message with the option's name
     */
    public static ConnInfo resolve(String text, Map<String, String> environment) {
        Map<String, String> parameters = new LinkedHashMap<>();
        putPresent(parameters, "host", environment.get("PGHOST"));
        putPresent(parameters, "port", environment.get("PGPORT"));
        putPresent(parameters, "user", environment.get("PGUSER"));
        putPresent(parameters, "password", environment.get("PGPASSWORD"));
        putPresent(parameters, "dbname", environment.get("PGDATABASE"));
        parameters.putAll(parameters(text));
        return of(parameters);
    }

    public static Map<String, String> parameters(String text) {
        Map<String, String> parameters = new LinkedHashMap<>();
        if (text.startsWith("postgres://") || text.startsWith("postgresql://")) {
            fromUrl(text, parameters);
        } else {
            parameters.putAll(parse(text));
            if (!PARAMETER.matcher(text).replaceAll("").isBlank()
                    || !parameters.keySet().stream().allMatch(key -> key.matches("\\w+"))) {
                throw new IllegalArgumentException(
                        "must be a URL or a connection string like 'host=a port=5432 user=b'");
            }
        }
        return parameters;
    }

    static ConnInfo of(Map<String, String> parameters) {
        try {
            int port = Integer.parseInt(parameters.getOrDefault("port", "5432"));
            return new ConnInfo(
                    parameters.containsKey("host") ? parameters.get("host") : defaultHost(port),
                    port,
                    parameters.getOrDefault("user", System.getProperty("user.name", "postgres")),
                    Optional.ofNullable(parameters.get("password")),
                    parameters.getOrDefault("dbname", "postgres"));
        } catch (NumberFormatException e) {
            throw new IllegalArgumentException(
                    "has the invalid port '" + parameters.get("port") + "': specify a number");
        }
    }

    private static String defaultHost(int port) {
        return SOCKET_DIRECTORIES.stream()
                .filter(directory -> belongsToAServer(socket(directory, port)))
                .findFirst()
                .orElse("localhost");
    }

    /**
     * Returns whether the socket is owned by postgres or the current user. Any other user could create a socket in /tmp
     * to capture the password.
     */
    private static boolean belongsToAServer(Path socket) {
        try {
            String owner = Files.getOwner(socket, LinkOption.NOFOLLOW_LINKS).getName();
            return owner.equals("postgres") || owner.equals(System.getProperty("user.name"));
        } catch (IOException missing) {
            return false;
        }
    }

    private static Path socket(String directory, int port) {
        return Path.of(directory, ".s.PGSQL." + port);
    }

    public Optional<Path> socket() {
        return host.startsWith("/") ? Optional.of(socket(host, port)) : Optional.empty();
    }

    private static void fromUrl(String text, Map<String, String> parameters) {
        try {
            URI url = URI.create(text);
            // java.net.URI supports neither an empty host nor a socket directory (%2Frun), so parse them here.
            String authority = Optional.ofNullable(url.getRawAuthority()).orElse("");
            int at = authority.lastIndexOf('@');
            Matcher address = HOST_AND_PORT.matcher(authority.substring(at + 1));
            if (!address.matches()) {
                throw new IllegalArgumentException("host and port");
            }
            putPresent(parameters, "host", decoded(address.group(1)));
            putPresent(parameters, "port", address.group(2));
            String path = url.getPath();
            putPresent(parameters, "dbname", path == null || path.length() < 2 ? null : path.substring(1));
            if (at >= 0) {
                String[] login = authority.substring(0, at).split(":", 2);
                putPresent(parameters, "user", decoded(login[0]));
                putPresent(parameters, "password", login.length < 2 ? null : decoded(login[1]));
            }
            for (String pair : Optional.ofNullable(url.getRawQuery()).orElse("").split("&")) {
                int separator = pair.indexOf('=');
                putPresent(
                        parameters,
                        decoded(pair.substring(0, Math.max(0, separator))),
                        decoded(pair.substring(separator + 1)));
            }
        } catch (IllegalArgumentException e) {
            // Omit the cause, because its message repeats the URL, which may contain a password.
            throw new IllegalArgumentException("is not a valid URL: use the form postgres://user@host:port/database");
        }
    }

    private static String decoded(String text) {
        return URLDecoder.decode(text.replace("+", "%2B"), StandardCharsets.UTF_8);
    }

    private static void putPresent(Map<String, String> parameters, String name, @Nullable String value) {
        if (value != null && !value.isEmpty()) {
            parameters.put(name, value);
        }
    }

    public ConnInfo with(String newPassword) {
        return new ConnInfo(host, port, user, Optional.of(newPassword), database);
    }

    @Override
    public String toString() {
        return user + " at " + host + ":" + port + "/" + database;
    }
}
