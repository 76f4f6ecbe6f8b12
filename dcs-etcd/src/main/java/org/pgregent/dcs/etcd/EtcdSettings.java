package org.pgregent.dcs.etcd;

import java.net.URI;
import java.net.URISyntaxException;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.SettingsReader;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The {@code etcd3} or {@code etcd} section of the configuration.
 *
 * @param hostsKey the name of the setting that specifies the servers, for error messages
 * @param hosts empty if the servers come from DNS SRV records
 * @param discoversMembers false with proxies, which must not be bypassed
 */
record EtcdSettings(
        String section,
        String hostsKey,
        List<Endpoint> hosts,
        Optional<Srv> srv,
        boolean discoversMembers,
        Optional<Login> login,
        Tls tls) {

    private static final Logger LOG = LoggerFactory.getLogger(EtcdSettings.class);

    static final Map<String, Object> DEFAULTS =
            Map.of("port", Endpoint.DEFAULT_PORT, "protocol", "http", "use_proxies", false);

    /** The configuration keys that can specify the servers, in order of precedence. */
    private static final List<String> SERVER_KEYS =
            List.of("proxy", "url", "srv", "discovery_srv", "srv_domain", "hosts", "host");

    /** The domain whose SRV records list the servers, and the {@code srv_suffix} setting. */
    record Srv(String domain, Optional<String> suffix) {}

    /** The etcd credentials. {@code toString} omits the password to keep it out of logs. */
    record Login(String user, String password) {
        @Override
        public String toString() {
            return user;
        }
    }

    /** The configured servers, and the credentials if they were part of the URL. */
    private record ServerList(List<Endpoint> hosts, Optional<Login> login) {}

    EtcdSettings {
        hosts = List.copyOf(hosts);
    }

    static EtcdSettings parse(String section, Map<String, Object> settings) throws DcsRefusedException {
        SettingsReader in = new SettingsReader(section, settings, DEFAULTS);
        return in.check(new Parser(section, in).parse());
    }

    private record Parser(String section, SettingsReader in) {

        EtcdSettings parse() throws DcsRefusedException {
            List<String> given = SERVER_KEYS.stream()
                    .filter(key -> in.value(key).isPresent())
                    .toList();
            if (given.isEmpty()) {
                throw in.refused(
                        "hosts",
                        "is missing",
                        "list the etcd servers in " + section
                                + ".hosts (host:port, ...), or set host, url, proxy or srv");
            }
            String key = given.get(0);
            if (given.size() > 1) {
                LOG.warn(
                        "Using the etcd servers from {}.{}; ignoring the settings {} in section {}",
                        section,
                        key,
                        given.subList(1, given.size()),
                        section);
            }
            boolean https = https();
            boolean proxies = in.flag("use_proxies") || key.equals("proxy");
            if (key.contains("srv")) {
                if (proxies) {
                    throw in.refused(
                            "use_proxies",
                            "is true, but " + section + "." + key + " discovers etcd servers, not proxies",
                            "list the proxies in " + section + ".hosts, or set use_proxies to false");
                }
                Srv srv = new Srv(in.text(key).orElseThrow(() -> empty(key)), in.text("srv_suffix"));
                // Keep the TLS files even with protocol http: the SRV record found later may require TLS.
                return new EtcdSettings(section, key, List.of(), Optional.of(srv), true, login(), tls(true));
            }
            ServerList servers = serverList(key, https);
            boolean tls = servers.hosts.get(0).tls();
            Optional<Login> login = servers.login.isPresent() ? servers.login : login();
            return new EtcdSettings(section, key, servers.hosts, Optional.empty(), !proxies, login, tls(tls));
        }

        private ServerList serverList(String key, boolean https) throws DcsRefusedException {
            return switch (key) {
                case "proxy", "url" -> url(key);
                case "host" -> {
                    List<Endpoint> hosts = hosts(key, https);
                    if (hosts.size() != 1) {
                        throw in.refused(
                                key,
                                "lists " + hosts.size() + " servers",
                                "use " + section + ".hosts for more than one server");
                    }
                    yield new ServerList(hosts, Optional.empty());
                }
                default -> new ServerList(hosts(key, https), Optional.empty());
            };
        }

        private List<Endpoint> hosts(String key, boolean https) throws DcsRefusedException {
            List<Endpoint> hosts = new ArrayList<>();
            // Accept any number here. Endpoint.parse checks the range if a host without a port needs it.
            int port = (int) in.number("port", Integer.MIN_VALUE, Integer.MAX_VALUE, "use a number from 1 to 65535")
                    .orElse(1);
            for (String bare : in.unquotedList(key)) {
                try {
                    hosts.add(Endpoint.parse(bare, port, https));
                } catch (IllegalArgumentException e) {
                    throw in.refused(
                            key,
                            "has the entry '" + withoutPassword(bare) + "': " + e.getMessage(),
                            "use host:port, or put a single URL in " + section + ".url");
                }
            }
            if (hosts.isEmpty()) {
                throw empty(key);
            }
            return hosts;
        }

        private ServerList url(String key) throws DcsRefusedException {
            String text = in.text(key).orElseThrow(() -> empty(key));
            String remedy = "use http://host:port or https://host:port";
            try {
                URI uri = new URI(text);
                Endpoint endpoint = Endpoint.of(uri);
                String path = uri.getRawPath();
                if ((path != null && !path.isEmpty() && !path.equals("/")) || uri.getRawQuery() != null) {
                    throw in.refused(
                            key,
                            "is '" + withoutPassword(text)
                                    + "', but etcd's v3 API does not support a URL path or query",
                            remedy);
                }
                String user = uri.getRawUserInfo();
                if (user == null) {
                    return new ServerList(List.of(endpoint), Optional.empty());
                }
                int colon = user.indexOf(':');
                if (colon <= 0 || colon == user.length() - 1) {
                    throw in.refused(key, "has a user without a password", "put user:password@ before the host");
                }
                return new ServerList(
                        List.of(endpoint),
                        Optional.of(new Login(decoded(user.substring(0, colon)), decoded(user.substring(colon + 1)))));
            } catch (URISyntaxException e) {
                // Omit the exception: its message quotes the URL, which may contain a password.
                throw in.refused(key, "is '" + withoutPassword(text) + "', which is not a valid URL", remedy);
            } catch (IllegalArgumentException e) {
                throw in.refused(key, "is '" + withoutPassword(text) + "': " + e.getMessage(), remedy);
            }
        }

        private static String decoded(String text) {
            // URLDecoder would turn '+' into a space, which is correct only for HTML form data.
            return URLDecoder.decode(text.replace("+", "%2B"), StandardCharsets.UTF_8);
        }

        private static String withoutPassword(String text) {
            return text.replaceAll("(//|^)[^/@]*@", "$1");
        }

        private boolean https() throws DcsRefusedException {
            String protocol = in.text("protocol").orElseThrow().toLowerCase(Locale.ROOT);
            if (!protocol.equals("http") && !protocol.equals("https")) {
                throw in.refused("protocol", "is '" + protocol + "'", "use http or https");
            }
            return protocol.equals("https");
        }

        private Optional<Login> login() throws DcsRefusedException {
            Optional<String> user = in.text("username");
            Optional<String> password = in.text("password");
            if (user.isPresent() != password.isPresent()) {
                throw user.isPresent()
                        ? in.refused("password", "is missing", "set it, or remove " + section + ".username")
                        : in.refused("username", "is missing", "set it, or remove " + section + ".password");
            }
            return user.map(name -> new Login(name, password.orElseThrow()));
        }

        private Tls tls(boolean used) throws DcsRefusedException {
            Optional<Path> cacert = file("cacert", used);
            Optional<Path> cert = file("cert", used);
            Optional<Path> key = file("key", used);
            if (!used) {
                if (cacert.isPresent() || cert.isPresent()) {
                    LOG.warn(
                            "Connections to etcd are not encrypted although section {} has TLS files;"
                                    + " set protocol to https",
                            section);
                }
                return new Tls(section, Optional.empty(), Optional.empty(), Optional.empty());
            }
            if (key.isPresent() && cert.isEmpty()) {
                throw in.refused("cert", "is missing, but " + section + ".key is set", "set both or neither");
            }
            return new Tls(section, cacert, cert, key);
        }

        private Optional<Path> file(String key, boolean used) throws DcsRefusedException {
            Optional<Path> path = in.path(key);
            if (used && path.isPresent() && !Files.isReadable(path.get())) {
                throw in.refused(
                        key,
                        "is '" + path.get() + "', which cannot be read",
                        "specify a PEM file that the agent's user can read");
            }
            return path;
        }

        private DcsRefusedException empty(String key) {
            return in.refused(key, "is empty", "specify at least one server");
        }
    }
}
