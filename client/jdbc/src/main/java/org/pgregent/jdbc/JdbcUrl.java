package org.pgregent.jdbc;

import java.net.URI;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.sql.DriverManager;
import java.sql.SQLException;
import java.sql.SQLNonTransientConnectionException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Properties;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** A parsed URL of {@link Driver}. No error quotes the URL, which can contain a password. */
record JdbcUrl(Agents agents, Route route, Duration maxWait) {

    static final String PREFIX = "jdbc:pgregent:";

    /** The parameters that are not passed to the PostgreSQL driver. */
    static final Map<String, String> OWN_PARAMETERS = new TreeMap<>(Map.of(
            "targetServerType", "primary, secondary or preferSecondary",
            "maxLagBytes", "How far the replay of a standby may be behind the primary",
            "agentTls", "Whether the agents use HTTPS; by default if the servers' certificates are verified",
            "servers", "PostgreSQL servers to query if no agent answers, as host:port,host:port",
            "loginTimeout", "How many seconds to wait for a suitable server"));

    private static final String HOST = "(?:\\w[\\w.-]*+|\\[[\\p{XDigit}.:]++])";
    private static final Pattern FORM =
            Pattern.compile("jdbc:pgregent://([^/?]++)(?:/([^?]*+))?(?:\\?(.*))?", Pattern.DOTALL);
    private static final int DEFAULT_PORT = 8008;
    private static final int DEFAULT_WAIT_SECONDS = 60;

    /** The agents' REST APIs, and the parameters for TLS. Connections with equal values share a {@link Cluster}. */
    record Agents(List<URI> uris, Map<String, String> tls) {

        @Override
        public String toString() {
            return uris.toString();
        }
    }

    /** Parses the URL. A parameter in it overrides a property of the same name, as with the PostgreSQL driver. */
    static JdbcUrl parse(String url, Properties properties) throws SQLException {
        Matcher parts = FORM.matcher(url);
        if (!parts.matches()) {
            throw invalid("it must have the form jdbc:pgregent://host:8008,host:8008/database?name=value");
        }
        Map<String, String> given = parameters(Objects.toString(parts.group(3), ""), properties);
        Agents agents = parseAgents(parts.group(1), given);
        Route route = parseRoute(Objects.toString(parts.group(2), ""), given);
        long seconds = number(given, "loginTimeout", DriverManager.getLoginTimeout());
        long waitSeconds = seconds > 0 ? Math.min(seconds, Integer.MAX_VALUE) : DEFAULT_WAIT_SECONDS;
        return new JdbcUrl(agents, route, Duration.ofSeconds(waitSeconds));
    }

    private static Map<String, String> parameters(String query, Properties properties) throws SQLException {
        Map<String, String> given = new HashMap<>();
        properties.stringPropertyNames().forEach(name -> given.put(name, properties.getProperty(name)));
        for (String pair : query.split("&")) {
            String[] both = pair.split("=", 2);
            if (!pair.isEmpty()) {
                given.put(both[0], both.length == 2 ? decode(both[1], "the value of " + both[0]) : "");
            }
        }
        if (given.containsKey("service")) {
            throw invalid("service is not supported, because the agents choose the server;"
                    + " copy its other parameters into the URL");
        }
        try {
            given.forEach(SslParameters::check);
        } catch (IllegalArgumentException e) {
            throw invalid(String.valueOf(e.getMessage()));
        }
        return given;
    }

    private static Agents parseAgents(String hosts, Map<String, String> given) throws SQLException {
        boolean verifies = SslParameters.verify(given);
        boolean https = choice(given, "agentTls", Boolean.toString(verifies), Map.of("true", true, "false", false));
        List<URI> uris = new ArrayList<>();
        for (String address : addresses(hosts, DEFAULT_PORT)) {
            URI uri = URI.create((https ? "https://" : "http://") + address + "/");
            if (uri.getHost() == null) {
                throw invalid(
                        "Java's HTTP client does not accept the host name in " + address + "; use the IP address");
            }
            uris.add(uri);
        }
        Map<String, String> tls = new HashMap<>(https ? given : Map.of());
        tls.keySet().retainAll(Set.of("sslrootcert", "sslcert", "sslkey", "sslpassword"));
        return new Agents(uris, tls);
    }

    private static Route parseRoute(String encodedDatabase, Map<String, String> given) throws SQLException {
        Map<String, String> driver = new HashMap<>(given);
        driver.keySet().removeAll(OWN_PARAMETERS.keySet());
        return new Route(
                decode(encodedDatabase, "the database name"),
                driver,
                choice(
                        given,
                        "targetServerType",
                        "primary",
                        Map.of(
                                "primary",
                                Route.Target.PRIMARY,
                                "secondary",
                                Route.Target.SECONDARY,
                                "preferSecondary",
                                Route.Target.PREFER_SECONDARY)),
                number(given, "maxLagBytes", Long.MAX_VALUE),
                given.containsKey("servers") ? addresses(given.get("servers"), 5432) : List.of());
    }

    private static List<String> addresses(String list, int defaultPort) throws SQLException {
        List<String> addresses = new ArrayList<>();
        for (String address : list.split(",", -1)) {
            if (!address.matches(HOST + "(?::\\d{1,5})?")) {
                throw invalid(
                        "each address must be host or host:port; pass credentials as the parameters user and password");
            }
            addresses.add(address.matches(HOST) ? address + ":" + defaultPort : address);
        }
        return addresses;
    }

    private static <T> T choice(Map<String, String> given, String name, String usual, Map<String, T> values)
            throws SQLException {
        T value = values.get(given.getOrDefault(name, usual));
        if (value == null) {
            throw invalid("%s is '%s', but must be one of %s"
                    .formatted(name, given.get(name), new TreeSet<>(values.keySet())));
        }
        return value;
    }

    private static long number(Map<String, String> given, String name, long usual) throws SQLException {
        String text = given.get(name);
        if (text != null && !text.matches("\\d{1,18}")) {
            throw invalid("%s is '%s', but must be a whole number".formatted(name, text));
        }
        return text == null ? usual : Long.parseLong(text);
    }

    private static String decode(String text, String what) throws SQLException {
        try {
            return URLDecoder.decode(text, StandardCharsets.UTF_8);
        } catch (IllegalArgumentException quotesTheValue) {
            throw invalid(what + " has an invalid escape; write % as %25");
        }
    }

    private static SQLException invalid(String why) {
        return new SQLNonTransientConnectionException("invalid pgregent URL: " + why, "08001");
    }
}
