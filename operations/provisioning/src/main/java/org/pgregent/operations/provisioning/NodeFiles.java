package org.pgregent.operations.provisioning;

import static java.util.Map.entry;
import static org.pgregent.core.cluster.Json.ordered;

import java.io.IOException;
import java.nio.channels.Channels;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.FileSystems;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.attribute.GroupPrincipal;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.PrivateKey;
import java.security.PublicKey;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.pgregent.config.ServerList;
import org.pgregent.config.schema.Document;
import org.pgregent.config.source.YamlText;
import org.pgregent.host.AsUser;
import org.pgregent.host.AtomicFiles;
import org.pgregent.pg.config.PoolerSettings;
import org.pgregent.pg.process.PgVersions;

/** Generates the files of a node's configuration directory. */
public final class NodeFiles {

    public static final String NODE = "node.yml";
    public static final String BOOTSTRAP = "bootstrap.yml";
    public static final String CA_CERTIFICATE = "ca.crt";
    public static final String CA_KEY = "ca.key";
    public static final String CERTIFICATE = "node.crt";
    public static final String KEY = "node.key";

    /**
     * A node's directories.
     *
     * @param config the directory from which the agent will read these files
     * @param base the parent of the agent's other directories
     * @param adopted further settings of the {@code postgresql} section, which describe an existing server
     */
    public record Layout(Path config, Path base, Path bin, Path data, Map<String, Object> adopted) {
        public Path quorum() {
            return base.resolve("quorum");
        }
    }

    private static final Map<String, String> COMMENTS = Map.ofEntries(
            entry("scope", "the cluster name"),
            entry("name", "this node's name"),
            entry("regent.witness", "this node only votes in the quorum and runs no PostgreSQL"),
            entry("regent.minimum_ttl", "allows a ttl below Patroni's minimum of 20 s"),
            entry("zookeeper.embedded.id", "this node's entry in " + ServerList.FILE),
            entry("zookeeper.embedded.secret", "the same on all nodes"),
            entry("zookeeper.embedded.tick_time", "a lost server is noticed after six ticks; the same on all nodes"),
            entry("zookeeper.embedded.cert", "pgregent-renew.timer renews it without a restart"),
            entry("restapi.authentication.password", "for requests that change the cluster; the same on all nodes"),
            entry("postgresql.listen", "a comma-separated list of addresses, and the port"),
            entry("postgresql.connect_address", "the address that other nodes and clients use"),
            entry("postgresql.authentication.superuser.password", "the same on all nodes"),
            entry("postgresql.authentication.replication.password", "the same on all nodes"),
            entry("bootstrap.dcs.ttl", "seconds after which a lost primary is replaced"),
            entry("bootstrap.dcs.synchronous_mode", "a commit waits for one standby, if any is available"),
            entry("bootstrap.dcs.failsafe_mode", "the primary outlasts a DCS outage if it reaches all members"),
            entry("bootstrap.dcs.postgresql.use_pg_rewind", "a former primary rejoins without a new base backup"),
            entry(
                    "bootstrap.dcs.postgresql.custom_conf",
                    "the former postgresql.conf is not read; its settings are here"),
            entry(
                    "bootstrap.dcs.postgresql.parameters.max_slot_wal_keep_size",
                    "a broken standby cannot fill the disk"),
            entry("bootstrap.dcs.postgresql.pg_hba", "the whole of pg_hba.conf, on all nodes"));

    private NodeFiles() {}

    public static Channel.Install installation(
            Node node, PublicKey key, Authority ca, ClusterSettings settings, ServerList servers)
            throws GeneralSecurityException, IOException {
        return new Channel.Install(
                settings.neededBy(node),
                servers.text(),
                Authority.pem(ca.certificate()),
                node.witness() ? "" : Authority.pem(ca.key()),
                Authority.pem(ca.issue(node, key)));
    }

    /**
     * Returns the contents of a node's files by file name. node.yml comes last, so that the agent cannot start before
     * all other files are written.
     */
    public static Map<String, String> of(Node node, PrivateKey key, Channel.Install install, Layout layout)
            throws IOException {
        ServerList servers = ServerList.parse(install.servers());
        Map<String, String> files = keysAndServers(key, install);
        files.put(
                NODE,
                """
                # The settings of this node. After a change, run 'systemctl reload pgregent'. Settings of the whole cluster,
                # such as PostgreSQL parameters and pg_hba, are in the DCS: change them with 'regentctl edit-config'.
                """ + yaml(node(node, servers.find(node.name()).orElseThrow().id(), install.settings(), layout)));
        return files;
    }

    /** Returns a node's files with a key that is generated here. */
    public static Map<String, String> withNewKey(
            Node node, Authority ca, ClusterSettings settings, ServerList servers, Layout layout)
            throws GeneralSecurityException, IOException {
        KeyPair keys = Authority.newKeys();
        return of(node, keys.getPrivate(), installation(node, keys.getPublic(), ca, settings, servers), layout);
    }

    /** Returns the certificates, the keys and the server list by file name. Operators do not edit these files. */
    static Map<String, String> keysAndServers(PrivateKey key, Channel.Install install) throws IOException {
        Map<String, String> files = new LinkedHashMap<>();
        files.put(CA_CERTIFICATE, install.caCertificate());
        if (!install.caKey().isEmpty()) {
            files.put(CA_KEY, install.caKey());
        }
        files.put(CERTIFICATE, install.certificate());
        files.put(KEY, Authority.pem(key));
        files.put(ServerList.FILE, ServerList.parse(install.servers()).text());
        return files;
    }

    private static Map<String, Object> node(Node node, int id, ClusterSettings settings, Layout layout) {
        String ca = layout.config().resolve(CA_CERTIFICATE).toString();
        String certificate = layout.config().resolve(CERTIFICATE).toString();
        String key = layout.config().resolve(KEY).toString();
        Map<String, Object> document = ordered("scope", settings.scope(), "name", node.name());
        document.put("regent", node.witness() ? Map.of("witness", true) : Map.of("minimum_ttl", 5));
        Map<String, Object> embedded =
                ordered("id", id, "data_dir", layout.quorum().toString(), "secret", settings.quorumSecret());
        embedded.put("tick_time", 350);
        embedded.putAll(ordered("cacert", ca, "cert", certificate, "key", key));
        document.put("zookeeper", Map.of("embedded", embedded));
        if (node.witness()) {
            // On other nodes, regentctl uses restapi.cafile.
            document.put("ctl", Map.of("cacert", ca));
            return document;
        }
        String rest = node.at(Node.REST_PORT).toString();
        Map<String, Object> restapi =
                ordered("listen", rest, "connect_address", rest, "authentication", credentials(settings.rest()));
        restapi.putAll(ordered("cafile", ca, "certfile", certificate, "keyfile", key, "verify_members", true));
        document.put("restapi", restapi);

        document.put("postgresql", postgresqlSection(node, settings, layout, ca, certificate, key));
        return document;
    }

    private static Map<String, Object> postgresqlSection(
            Node node, ClusterSettings settings, Layout layout, String ca, String certificate, String key) {
        String address = node.at(node.port()).toString();
        Map<String, Object> postgresql = ordered("listen", address, "connect_address", address);
        postgresql.put("data_dir", layout.data().toString());
        postgresql.put("bin_dir", layout.bin().toString());
        postgresql.put("pgpass", layout.base().resolve("pgpass").toString());
        postgresql.putAll(layout.adopted());
        Map<String, Object> superuser = credentials(settings.superuser());
        Map<String, Object> replication = credentials(settings.replication());
        // Only nodes have a certificate from this CA. Clients older than PostgreSQL 15 cannot verify an IP address.
        Map<String, Object> verification =
                ordered("sslmode", "verify-ca", "sslrootcert", ca, "require_auth", "!password");
        superuser.putAll(verification);
        replication.putAll(verification);
        postgresql.put("authentication", ordered("superuser", superuser, "replication", replication));
        postgresql.put("parameters", ordered("ssl", "on", "ssl_cert_file", certificate, "ssl_key_file", key));
        return postgresql;
    }

    private static Map<String, Object> credentials(ClusterSettings.User user) {
        return ordered("username", user.name(), "password", user.password());
    }

    /**
     * Returns the first node's bootstrap section. The other nodes have none, so they can never create a cluster in
     * place of an adopted database.
     *
     * @param adopted the dynamic configuration that is taken from an existing server; empty for a new one
     * @param parameters the PostgreSQL parameters of a new cluster
     */
    public static String bootstrap(
            ClusterSettings settings,
            Map<String, Object> adopted,
            Map<String, Object> parameters,
            Map<String, Object> pooler,
            Path bin) {
        // A lost machine costs the ttl, plus a ZooKeeper election if it was the ZooKeeper leader, plus the promotion.
        // With a shorter ttl or a longer loop_wait, the primary's lease would not outlast that election.
        Map<String, Object> dcs = ordered("ttl", 9, "loop_wait", 1, "retry_timeout", 3);
        dcs.putAll(ordered("synchronous_mode", "quorum", "failsafe_mode", true));
        List<String> hba = new ArrayList<>(agentRules(settings));
        hba.addAll(List.of("local all all peer", "hostssl all all all scram-sha-256"));
        Map<String, Object> postgresql = ordered("use_pg_rewind", true, "pg_hba", hba);
        if (adopted.isEmpty()) {
            // Only a new cluster gets these parameters; an adopted server keeps its own. A limit on the WAL that slots
            // retain could also invalidate that server's existing slots.
            postgresql.put("parameters", parameters);
        }
        dcs.put("postgresql", postgresql);
        if (!pooler.isEmpty()) {
            dcs.put(PoolerSettings.KEY, pooler);
        }
        Map<String, Object> bootstrap =
                ordered("dcs", Document.of(dcs, "").with(adopted, "").values());
        if (adopted.isEmpty()) {
            bootstrap.put("initdb", initdbOptions(settings.postgresVersion()));
            if (parameters.containsKey("shared_preload_libraries")) {
                // The agent appends the connection string.
                bootstrap.put(
                        "post_bootstrap",
                        "'" + bin.resolve("psql") + "' -Xqc 'CREATE EXTENSION pg_stat_statements SCHEMA public'");
            }
        }
        return "# These settings are used once, to create the cluster. Later changes need 'regentctl edit-config'.\n"
                + yaml(Map.of("bootstrap", bootstrap));
    }

    /**
     * Every machine has the locale C.UTF-8, so a standby can always open the databases. With the built-in provider, its
     * sort order does not depend on the operating system either.
     */
    private static List<Object> initdbOptions(int version) {
        List<Object> options = new ArrayList<>(List.of(
                "data-checksums",
                Map.of("encoding", "UTF8"),
                Map.of("locale", "C.UTF-8"),
                Map.of("auth", "scram-sha-256")));
        if (PgVersions.BUILTIN_LOCALE_PROVIDER.isIn(version)) {
            options.add(Map.of("locale-provider", "builtin"));
        }
        return options;
    }

    /** The agents have their own lines in pg_hba.conf, so that restricting the clients does not lock them out. */
    public static List<String> agentRules(ClusterSettings settings) {
        return List.of(
                "hostssl all " + settings.superuser().name() + " all scram-sha-256",
                "hostssl replication " + settings.replication().name() + " all scram-sha-256");
    }

    private static String yaml(Map<String, Object> document) {
        return YamlText.of(document, path -> COMMENTS.getOrDefault(path, ""));
    }

    /** Creates a file that at first only its owner can read. */
    public static void create(Path file, String content) throws IOException {
        try (FileChannel channel = FileChannel.open(
                file,
                Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE, StandardOpenOption.SYNC),
                PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------")))) {
            Channels.newOutputStream(channel).write(content.getBytes(StandardCharsets.UTF_8));
        }
    }

    /** Replaces a file of the configuration directory atomically and durably. */
    public static void replace(Path file, String content) throws IOException {
        byte[] bytes = content.getBytes(StandardCharsets.UTF_8);
        if (file.endsWith(CA_KEY) || !AsUser.isRunningAsRoot()) {
            AtomicFiles.overwrite(file, bytes, AtomicFiles.PRIVATE_FILE, Optional.empty());
        } else {
            AtomicFiles.overwrite(file, bytes, AtomicFiles.GROUP_FILE, Optional.of(postgresGroup()));
        }
    }

    /** Lets the agent and PostgreSQL read a file, but not change it. */
    public static void shareWithPostgres(Path file) throws IOException {
        Files.setAttribute(file, "posix:group", postgresGroup());
        Files.setPosixFilePermissions(file, AtomicFiles.GROUP_FILE);
    }

    private static GroupPrincipal postgresGroup() throws IOException {
        return FileSystems.getDefault().getUserPrincipalLookupService().lookupPrincipalByGroupName("postgres");
    }
}
