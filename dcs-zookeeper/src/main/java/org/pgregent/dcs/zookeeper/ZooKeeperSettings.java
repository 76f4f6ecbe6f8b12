package org.pgregent.dcs.zookeeper;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import org.apache.curator.framework.api.ACLProvider;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.data.ACL;
import org.apache.zookeeper.data.Id;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.spi.SettingsReader;

/**
 * The client settings in the {@code zookeeper} section. {@code tick} is the servers' {@code tickTime}, the granularity
 * of session expiry. {@code ownsTree} is true for embedded servers, whose root node also gets the agents' ACL.
 */
public record ZooKeeperSettings(
        String section,
        List<HostPort> hosts,
        String chroot,
        Map<String, byte[]> authData,
        List<ACL> acls,
        Duration tick,
        boolean ownsTree,
        Optional<TlsSettings> tls) {

    static final Map<String, Object> DEFAULTS = Map.of("use_ssl", false, "verify", true, "tick_time", 2000);

    private static final int DEFAULT_PORT = 2181;
    private static final Pattern CHROOT = Pattern.compile("(/[^/]+)+");

    public ZooKeeperSettings {
        hosts = List.copyOf(hosts);
        authData = Collections.unmodifiableMap(new LinkedHashMap<>(authData));
        acls = List.copyOf(acls);
    }

    /** Reads the settings for external servers. */
    static ZooKeeperSettings parse(String section, Map<String, Object> settings) throws DcsRefusedException {
        SettingsReader in = new SettingsReader(section, settings, DEFAULTS);

        in.rejectBlank("use_ssl");
        Optional<TlsSettings> tls = in.flag("use_ssl") ? TlsSettings.parse(in) : Optional.empty();
        List<String> texts = hostTexts(in);
        return in.check(new ZooKeeperSettings(
                section, hosts(in, texts), chroot(in, texts), authData(in), acls(in), tick(in), false, tls));
    }

    /** Returns the maximum time by which ZooKeeper may expire a session before its ttl has passed. */
    Duration slack() {
        return SessionLivenessProof.slack(tick);
    }

    /** Returns how long a server may be silent before we try the next one. ZooKeeper would wait 2/3 of the ttl. */
    Duration responseTimeout(Duration ttl) {
        Duration sixth = ttl.dividedBy(6);
        Duration twoTicks = tick.multipliedBy(2);
        return sixth.compareTo(twoTicks) > 0 ? sixth : twoTicks;
    }

    ACLProvider aclProvider() {
        List<ACL> all = acls;
        return new ACLProvider() {
            @Override
            public List<ACL> getDefaultAcl() {
                return all;
            }

            @Override
            public List<ACL> getAclForPath(String path) {
                return all;
            }
        };
    }

    private static List<String> hostTexts(SettingsReader in) throws DcsRefusedException {
        Optional<Object> value = in.value("hosts");
        if (value.filter(given -> given instanceof List || given instanceof String)
                .isEmpty()) {
            throw in.refused(
                    "hosts",
                    value.isEmpty() ? "is missing" : "is neither a list nor a string",
                    "list the servers as host:port, or use " + in.section() + ".embedded");
        }
        return in.unquotedList("hosts");
    }

    private static List<HostPort> hosts(SettingsReader in, List<String> texts) throws DcsRefusedException {
        List<HostPort> hosts = new ArrayList<>();
        for (int i = 0; i < texts.size(); i++) {
            String text = texts.get(i);
            int slash = text.indexOf('/');
            // As in a ZooKeeper connect string, a path after the last server is the chroot for all servers.
            String server = slash >= 0 && i == texts.size() - 1 ? text.substring(0, slash) : text;
            try {
                hosts.add(HostPort.parse(server, DEFAULT_PORT));
            } catch (IllegalArgumentException e) {
                throw in.refused(
                        "hosts", "has the entry '" + text + "': " + e.getMessage(), "use the format host:port");
            }
        }
        if (hosts.isEmpty()) {
            throw in.refused("hosts", "is empty", "specify at least one host:port");
        }
        return hosts;
    }

    private static String chroot(SettingsReader in, List<String> texts) throws DcsRefusedException {
        String last = texts.get(texts.size() - 1);
        String path =
                last.indexOf('/') < 0 ? "" : last.substring(last.indexOf('/')).replaceFirst("/$", "");
        if (!path.isEmpty() && !CHROOT.matcher(path).matches()) {
            throw in.refused(
                    "hosts",
                    "has the chroot '" + path + "', which is not a valid path",
                    "use the format host:port/path");
        }
        return path;
    }

    private static Map<String, byte[]> authData(SettingsReader in) throws DcsRefusedException {
        Map<String, byte[]> auth = new LinkedHashMap<>();
        in.mapping("auth_data", "use the format scheme: credential, such as digest: user:password")
                .orElse(Map.of())
                .forEach((scheme, credential) -> auth.put(
                        String.valueOf(scheme), String.valueOf(credential).getBytes(StandardCharsets.UTF_8)));
        if (auth.containsKey("sasl")) {
            throw in.refused(
                    "auth_data", "has the scheme sasl, which is not supported", "use digest or a client certificate");
        }
        return auth;
    }

    private static List<ACL> acls(SettingsReader in) throws DcsRefusedException {
        Optional<Map<?, ?>> map =
                in.mapping("set_acls", "use the format principal: [CREATE, READ, WRITE, DELETE, ADMIN or ALL]");
        if (map.isEmpty()) {
            return ZooDefs.Ids.OPEN_ACL_UNSAFE;
        }
        List<ACL> acls = new ArrayList<>();
        for (Map.Entry<?, ?> entry : map.get().entrySet()) {
            String principal = String.valueOf(entry.getKey());
            int colon = principal.indexOf(':');
            Id id = colon < 0
                    ? new Id("x509", principal)
                    : new Id(principal.substring(0, colon), principal.substring(colon + 1));
            acls.add(new ACL(permissions(in, principal, entry.getValue()), id));
        }
        if (acls.isEmpty()) {
            throw in.refused("set_acls", "is empty", "remove it, or list principals and their permissions");
        }
        return acls;
    }

    private static int permissions(SettingsReader in, String principal, Object value) throws DcsRefusedException {
        List<?> names = value instanceof List<?> list
                ? list
                : List.of(String.valueOf(value).split(","));
        int permissions = 0;
        for (Object name : names) {
            permissions |= switch (String.valueOf(name).trim()) {
                case "CREATE" -> ZooDefs.Perms.CREATE;
                case "READ" -> ZooDefs.Perms.READ;
                case "WRITE" -> ZooDefs.Perms.WRITE;
                case "DELETE" -> ZooDefs.Perms.DELETE;
                case "ADMIN" -> ZooDefs.Perms.ADMIN;
                case "ALL" -> ZooDefs.Perms.ALL;
                default ->
                    throw in.refused(
                            "set_acls",
                            "gives '" + principal + "' the unknown permission '" + name + "'",
                            "valid permissions are CREATE, READ, WRITE, DELETE, ADMIN, ALL");
            };
        }
        return permissions;
    }

    public static Duration tick(SettingsReader in) {
        in.rejectBlank("tick_time");
        return Duration.ofMillis(in.number("tick_time", 50, 60_000, "use a value from 50 to 60000 milliseconds")
                .orElse(0));
    }
}
