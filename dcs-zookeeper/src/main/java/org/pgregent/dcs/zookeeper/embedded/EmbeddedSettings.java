package org.pgregent.dcs.zookeeper.embedded;

import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import javax.crypto.Mac;
import javax.crypto.spec.SecretKeySpec;
import org.apache.zookeeper.ZooDefs;
import org.apache.zookeeper.data.ACL;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.dcs.spi.SettingsReader;
import org.pgregent.dcs.zookeeper.TlsSettings;
import org.pgregent.dcs.zookeeper.ZooKeeperSettings;
import org.pgregent.dcs.zookeeper.ZooKeeperTls;

/**
 * The {@code zookeeper.embedded} section of the configuration: the ZooKeeper servers that run inside the agents.
 * Without a {@code secret}, any client that reaches their ports can read and write.
 */
public record EmbeddedSettings(
        int id,
        Path dataDir,
        Path logDir,
        Optional<String> secret,
        SortedMap<Integer, Server> servers,
        long serversVersion,
        Duration tick,
        Optional<TlsSettings> tls) {

    private static final Set<String> KNOWN = Set.of(
            "id",
            "data_dir",
            "log_dir",
            "secret",
            "servers",
            "servers_version",
            "tick_time",
            "cacert",
            "cert",
            "key",
            "key_password");
    private static final Map<String, Object> DEFAULTS = Map.of("tick_time", 500, "servers_version", 1, "verify", true);
    private static final int SECRET_LENGTH_MIN = 16;
    private static final int ID_MAX = 254;

    /** A ZooKeeper server's addresses for replication ({@code peer}), leader election and clients. */
    public record Server(HostPort peer, HostPort election, HostPort client) {

        public static Server parse(String text) {
            String[] parts = text.trim().split(":(?![^\\[]*])");
            if (parts.length != 4) {
                throw new IllegalArgumentException("expected a host and three ports");
            }
            return new Server(
                    HostPort.parse(parts[0] + ":" + parts[1], -1),
                    HostPort.parse(parts[0] + ":" + parts[2], -1),
                    HostPort.parse(parts[0] + ":" + parts[3], -1));
        }

        /** Formats a {@code server.N} value. Its client address includes the host, to bind only that interface. */
        public String line(String role, boolean withClient) {
            return peer + ":" + election.port() + ":" + role + (withClient ? ";" + client : "");
        }
    }

    public EmbeddedSettings {
        servers = Collections.unmodifiableSortedMap(new TreeMap<>(servers));
    }

    public static Optional<EmbeddedSettings> parse(String section, Map<String, Object> settings)
            throws DcsRefusedException {
        SettingsReader outer = new SettingsReader(section, settings, Map.of());
        Optional<Map<?, ?>> map =
                outer.check(outer.mapping("embedded", "it must contain the keys id, data_dir, secret and servers"));
        if (map.isEmpty()) {
            return Optional.empty();
        }
        SettingsReader in = new SettingsReader(section + ".embedded", map.get(), DEFAULTS);
        for (Object key : map.get().keySet()) {
            if (!KNOWN.contains(String.valueOf(key))) {
                in.problem(
                        String.valueOf(key),
                        "is not a known key",
                        "valid keys are " + KNOWN.stream().sorted().toList());
            }
        }
        in.rejectBlank("log_dir", "servers_version");
        SortedMap<Integer, Server> servers = servers(in);
        int id = (int) in.number(
                        "id",
                        1,
                        ID_MAX,
                        "use an integer from 1 to " + ID_MAX + ", the ID of this agent's entry in servers")
                .orElse(0);
        if (id != 0 && !servers.isEmpty() && !servers.containsKey(id)) {
            in.problem(
                    "id",
                    "is " + id + ", which is not among the servers " + servers.keySet(),
                    "add this ID to " + in.section() + ".servers");
        }
        if (in.text("data_dir").isEmpty()) {
            in.problem("data_dir", "is missing", "specify a directory that only the agent can read");
        }
        Path dataDir = in.path("data_dir").orElse(Path.of(""));
        long version = in.number(
                        "servers_version",
                        1,
                        Long.MAX_VALUE,
                        "start at 1, and increment it with each change of the server list")
                .orElse(1);
        return in.check(Optional.of(new EmbeddedSettings(
                id,
                dataDir,
                in.path("log_dir").orElse(dataDir),
                secret(in, servers),
                servers,
                version,
                ZooKeeperSettings.tick(in),
                tls(in))));
    }

    /** Requires the CA, the certificate and the key together, because all connections use mutual TLS. */
    private static Optional<TlsSettings> tls(SettingsReader in) {
        if (in.value("cert").isEmpty()
                && in.value("cacert").isEmpty()
                && in.value("key").isEmpty()) {
            return Optional.empty();
        }
        Optional<TlsSettings> tls = TlsSettings.parse(in);
        if (tls.isPresent() && tls.get().files().trusted().isEmpty()) {
            in.problem("cacert", "is missing", "specify the CA that signed the certificates of all agents");
        } else if (tls.isPresent() && tls.get().files().certificates().isEmpty()) {
            in.problem(
                    "cert",
                    "is missing",
                    "specify this agent's certificate, which is used as both server and client certificate");
        }
        return tls;
    }

    /** Parses the server list. Returns an empty map if an entry is invalid, to avoid follow-up errors. */
    private static SortedMap<Integer, Server> servers(SettingsReader in) {
        SortedMap<Integer, Server> servers = new TreeMap<>();
        if (!(in.value("servers").orElse(Map.of()) instanceof Map<?, ?> map) || map.isEmpty()) {
            in.problem(
                    "servers",
                    "is missing or not a mapping",
                    "add an entry id: \"host:peerPort:electionPort:clientPort\" for each agent");
            return servers;
        }
        Set<HostPort> used = new HashSet<>();
        for (Map.Entry<?, ?> entry : map.entrySet()) {
            String key = String.valueOf(entry.getKey());
            int id = key.matches("\\+?[0-9]{1,9}") ? Integer.parseInt(key) : 0;
            if (id < 1 || id > ID_MAX) {
                in.problem("servers", "has the id '" + key + "'", "use an integer from 1 to " + ID_MAX);
                return new TreeMap<>();
            }
            String given = "is '" + entry.getValue() + "'";
            try {
                Server server = Server.parse(String.valueOf(entry.getValue()));
                servers.put(id, server);
                for (HostPort each : List.of(server.peer, server.election, server.client)) {
                    if (!used.add(each)) {
                        in.problem(
                                "servers." + id,
                                given + ", and " + each + " is used twice",
                                "give each server three ports of its own");
                        return new TreeMap<>();
                    }
                }
            } catch (IllegalArgumentException e) {
                in.problem(
                        "servers." + id,
                        given + ": " + e.getMessage(),
                        "use the format \"host:peerPort:electionPort:clientPort\"");
                return new TreeMap<>();
            }
        }
        return servers;
    }

    private static Optional<String> secret(SettingsReader in, SortedMap<Integer, Server> servers) {
        Optional<String> secret = in.verbatim("secret");
        if (secret.isEmpty()) {
            for (Server server : servers.values()) {
                // Require a secret unless all servers are on loopback; an unresolvable name counts as remote.
                InetSocketAddress peer = server.peer.resolve();
                if (peer.isUnresolved() || !peer.getAddress().isLoopbackAddress()) {
                    in.problem(
                            "secret",
                            "is missing, though " + server.peer.host() + " can be reached from other hosts",
                            "set the same secret of at least " + SECRET_LENGTH_MIN + " characters on all agents");
                    break;
                }
            }
        } else if (secret.get().length() < SECRET_LENGTH_MIN) {
            in.problem(
                    "secret",
                    "has " + secret.get().length() + " characters",
                    "use at least " + SECRET_LENGTH_MIN + " characters, preferably random ones");
        }
        return secret;
    }

    public Server own() {
        return servers.get(id);
    }

    /** Returns a {@code server.N} value. With TLS it omits the client port, which is configured separately. */
    String line(int serverId, String role) {
        return servers.get(serverId).line(role, tls.isEmpty());
    }

    /** Returns all client addresses. The local server comes first because it is reachable without the network. */
    public List<HostPort> clientHosts() {
        List<HostPort> hosts = new ArrayList<>();
        hosts.add(own().client);
        servers.tailMap(id + 1).values().forEach(server -> hosts.add(server.client));
        servers.headMap(id).values().forEach(server -> hosts.add(server.client));
        return hosts;
    }

    public Map<String, byte[]> clientAuth() {
        return secret.map(given ->
                        Map.of("digest", ("pgregent:" + derived(given, "client")).getBytes(StandardCharsets.UTF_8)))
                .orElse(Map.of());
    }

    public List<ACL> clientAcls() {
        return secret.isPresent() ? ZooDefs.Ids.CREATOR_ALL_ACL : ZooDefs.Ids.OPEN_ACL_UNSAFE;
    }

    public Optional<String> peerPassword() {
        return secret.map(given -> derived(given, "peer"));
    }

    /**
     * Returns the password of ZooKeeper's superuser, who alone may reconfigure the ensemble. Without a secret the
     * password is a constant, which is harmless because all clients then have full access anyway.
     */
    String adminPassword() {
        return derived(secret.orElse("none"), "admin");
    }

    Optional<ZooKeeperTls> tlsFiles(String name) {
        return tls.map(given -> new ZooKeeperTls(given, dataDir, name));
    }

    /** Returns the HMAC of the text, with the quorum secret as the key. Throws if no secret is configured. */
    byte[] sign(String text) {
        return hmac(secret.orElseThrow(), text);
    }

    /** Derives one password per purpose, so that a sniffed client password does not reveal the others. */
    private static String derived(String secret, String use) {
        return HexFormat.of().formatHex(hmac(secret, use));
    }

    private static byte[] hmac(String secret, String use) {
        try {
            Mac mac = Mac.getInstance("HmacSHA256");
            mac.init(new SecretKeySpec(secret.getBytes(StandardCharsets.UTF_8), "HmacSHA256"));
            return mac.doFinal(("pgregent zookeeper " + use).getBytes(StandardCharsets.UTF_8));
        } catch (GeneralSecurityException e) {
            throw new IllegalStateException("this JVM does not provide HmacSHA256", e);
        }
    }

    /** Omits the secret, because the result appears in logs. */
    @Override
    public String toString() {
        return "embedded server " + id + " of " + servers;
    }
}
