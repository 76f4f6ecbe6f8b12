package org.pgregent.pg.config;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.stream.Collectors;
import org.pgregent.core.model.Upstream;
import org.pgregent.pg.config.PgConfig.Credentials;
import org.pgregent.pg.process.PgVersions;

/** libpq's connection strings of keywords and values. None made here holds a password. */
public final class ConnInfo {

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

    /** If the other machine vanishes, its connection breaks after a minute. Linux by itself would need two hours. */
    private static final Map<String, String> KEEPALIVES =
            new TreeMap<>(Map.of("keepalives_idle", "30", "keepalives_interval", "10", "keepalives_count", "3"));

    /**
     * Both ends give up a replication connection after 10 s without a TCP acknowledgement. Otherwise it would go on only at TCP's next
     * retransmission, long after the network is back, and the old WAL sender would keep the slot until then.
     */
    private static final Map<String, String> REPLICATION_TIMEOUTS = new TreeMap<>(
            Map.of("tcp_keepalives_idle", "5", "tcp_keepalives_interval", "2", "tcp_user_timeout", "10000"));

    private ConnInfo() {}

    /**
     * Adds the timeouts of a replication connection. The WAL sender gets them as options, so that clients are not affected.
     *
     * @param configured the names of the user's server parameters; a timeout that is among them is left alone on both ends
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
     * How a program of that major version reaches the upstream.
     *
     * @param passfile has the password. Without it, this is for a program's arguments, which everybody on the machine can read:
     *     {@link PgPass#environment} has what is missing.
     */
    public static String of(
            Upstream upstream, Credentials user, String applicationName, Optional<String> passfile, int major) {
        Map<String, String> keys = new LinkedHashMap<>();
        keys.put("dbname", upstream.database());
        keys.put("user", user.username());
        passfile.ifPresent(file -> keys.put("passfile", file));
        keys.put("host", upstream.host());
        keys.put("port", Integer.toString(upstream.port()));
        keys.putAll(KEEPALIVES);
        keys.put("sslmode", "prefer");
        putOptions(keys, user, TLS, major);
        keys.put("application_name", applicationName);
        putOptions(keys, user, LAST, major);
        if (passfile.isEmpty()) {
            keys.remove(KEY_PASSWORD);
        }
        return render(keys);
    }

    /** For commands of the users: where to connect and as whom, in Patroni's order; the password comes from PGPASSFILE. */
    public static String forScripts(String database, Credentials user, String host, int port) {
        Map<String, String> keys = new LinkedHashMap<>();
        keys.put("dbname", database);
        keys.put("user", user.username());
        keys.put("host", host);
        keys.put("port", Integer.toString(port));
        user.options().forEach((key, value) -> {
            // The command may bring an older libpq, which refuses keys that it does not know.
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

    /** The keys and values of such a string. What cannot be read ends the reading: a hand-written one may be anything. */
    static Map<String, String> parse(String text) {
        Map<String, String> keys = new LinkedHashMap<>();
        int at = 0;
        while (at < text.length()) {
            int equals = text.indexOf('=', at);
            if (equals < 0) {
                break;
            }
            String key = text.substring(at, equals).trim();
            int start = equals + 1;
            while (start < text.length() && Character.isWhitespace(text.charAt(start))) {
                start++;
            }
            StringBuilder value = new StringBuilder();
            at = readValue(text, start, value);
            keys.put(key, value.toString());
        }
        return keys;
    }

    private static int readValue(String text, int start, StringBuilder value) {
        boolean quoted = start < text.length() && text.charAt(start) == '\'';
        int at = quoted ? start + 1 : start;
        for (; at < text.length(); at++) {
            char c = text.charAt(at);
            if (quoted && c == '\'' || !quoted && Character.isWhitespace(c)) {
                return at + 1;
            }
            if (c == '\\' && at + 1 < text.length()) {
                at++;
            }
            value.append(text.charAt(at));
        }
        return at;
    }
}
