package org.pgregent.config.schema;

import static org.pgregent.config.schema.Key.flag;
import static org.pgregent.config.schema.Key.integer;
import static org.pgregent.config.schema.Key.key;
import static org.pgregent.config.schema.Key.text;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** The schema of the DCS sections, needed before a provider is loaded. Providers add defaults and validation. */
public final class DcsKeys {

    static final List<Key> ALL = Stream.of(consul(), etcd("etcd"), etcd("etcd3"), kubernetes(), zookeeper(), others())
            .flatMap(List::stream)
            .map(Key.Builder::build)
            .toList();

    public static final Set<String> SECTIONS = ALL.stream().map(Key::section).collect(Collectors.toUnmodifiableSet());

    private DcsKeys() {}

    private static List<Key.Builder> consul() {
        return List.of(
                text("consul.host", "host, or host:port, of the local Consul agent")
                        .env(),
                integer("consul.port", 1, 65_535, "port of the Consul agent").env(),
                text("consul.url", "URL of the Consul agent, as http(s)://host:port")
                        .env(),
                text("consul.scheme", "protocol of the connection: http or https")
                        .oneOf("http", "https")
                        .env(),
                text("consul.token", "ACL token").secret().reloads().env(),
                flag("consul.verify", "verify the certificate of the Consul agent")
                        .env(),
                text("consul.cacert", "CA certificates for verifying the Consul agent")
                        .env(),
                text("consul.cert", "client certificate").env(),
                text("consul.key", "private key of the client certificate").env(),
                text("consul.key_password", "password of the private key").secret(),
                text("consul.dc", "Consul datacenter").env(),
                text("consul.consistency", "consistency mode of blocking queries (watches)")
                        .oneOf("default", "consistent", "stale")
                        .env(),
                key(Kind.TEXTS, "consul.checks", "health checks whose failure invalidates the Consul session")
                        .noEffect("a failing check would release the leader key"
                                + " while the primary may still accept writes")
                        .env(),
                flag("consul.register_service", "register this node as a Consul service")
                        .env(),
                key(Kind.TEXTS, "consul.service_tags", "additional tags of the registered service")
                        .env(),
                text("consul.service_check_interval", "interval of Consul's health check of the service")
                        .env(),
                text(
                                "consul.service_check_tls_server_name",
                                "TLS server name that Consul's health check expects in the certificate")
                        .env());
    }

    private static List<Key.Builder> etcd(String section) {
        List<Key.Builder> builders = new ArrayList<>(List.of(
                text("host", "host, or host:port, of one etcd server"),
                key(Kind.TEXTS, "hosts", "etcd servers, each as host or host:port"),
                integer("port", 1, 65_535, "port for hosts that are given without one"),
                text("url", "URL of one etcd server, as http(s)://user:password@host:port"),
                text("proxy", "URL of an etcd proxy"),
                flag("use_proxies", "treat the hosts as proxies and do not discover the etcd members"),
                text("srv", "domain whose DNS SRV records list the etcd servers"),
                text("srv_suffix", "suffix of the service name in the SRV lookup"),
                text("protocol", "protocol of the connection: http or https").oneOf("http", "https"),
                text("username", "user name for etcd authentication").reloads(),
                text("password", "password for etcd authentication").secret().reloads(),
                text("cacert", "CA certificates for verifying the servers"),
                text("cert", "client certificate"),
                text("key", "private key of the client certificate")));
        builders.forEach(builder -> builder.below(section).env());
        builders.add(text("discovery_srv", "legacy name of srv").below(section));
        builders.add(text("srv_domain", "legacy name of srv").below(section));
        return builders;
    }

    private static List<Key.Builder> kubernetes() {
        List<Key.Builder> builders = new ArrayList<>(List.of(
                text("namespace", "Kubernetes namespace of the pods and of the cluster's objects"),
                key(Kind.MAP, "labels", "labels that identify the cluster's pods and objects"),
                text("scope_label", "name of the label that holds the scope"),
                text("role_label", "name of the label that holds a pod's role"),
                text("leader_label_value", "value of the role label on the leader"),
                text("follower_label_value", "value of the role label on a running standby"),
                text("standby_leader_label_value", "value of the role label on the leader of a standby cluster"),
                text(
                        "tmp_role_label",
                        "temporary second role label, always primary or replica, for use while migrating role_label"),
                key(
                        Kind.MAP,
                        "bootstrap_labels",
                        "labels set on a pod while it bootstraps a cluster or clones a member"),
                flag(
                        "use_endpoints",
                        "keep the cluster state in Endpoints instead of ConfigMaps;"
                                + " the leader then points the Service to itself"),
                text(
                        "pod_ip",
                        "IP address that the leader writes to the Endpoints;"
                                + " defaults to the address in the pod's status"),
                key(
                        Kind.LIST,
                        "ports",
                        "ports that the leader writes to the Endpoints, named as in the Service; defaults to 5432"),
                text("cacert", "CA certificates for verifying the API server when running in a pod"),
                flag("bypass_api_service", "connect to the API servers directly instead of through their Service"),
                text("context", "kubeconfig context to use outside a pod; defaults to the current context")));
        builders.forEach(builder -> builder.below("kubernetes").env());
        builders.add(key(
                        Kind.TEXTS,
                        "kubernetes.retriable_http_codes",
                        "HTTP status codes to retry, in addition to 401, 403, 429 and 5xx")
                .env("KUBERNETES_RETRIABLE_HTTP_CODES", "RETRIABLE_HTTP_CODES"));
        builders.add(text(
                "kubernetes.kubeconfig",
                "kubeconfig file to use instead of the pod's service account, KUBECONFIG or ~/.kube/config"));
        return builders;
    }

    private static List<Key.Builder> zookeeper() {
        return List.of(
                key(Kind.TEXTS, "zookeeper.hosts", "ZooKeeper servers, each as host:port")
                        .env(),
                flag("zookeeper.use_ssl", "connect with TLS").env(),
                text("zookeeper.cacert", "CA certificates for verifying the servers")
                        .env(),
                text("zookeeper.cert", "client certificate").env(),
                text("zookeeper.key", "private key of the client certificate").env(),
                text("zookeeper.key_password", "password of the private key")
                        .secret()
                        .env(),
                flag("zookeeper.verify", "verify the servers' certificates").env(),
                key(
                                Kind.MAP,
                                "zookeeper.set_acls",
                                "ACLs for new znodes, as a mapping from principal to a list of permissions")
                        .env(),
                key(
                                Kind.MAP,
                                "zookeeper.auth_data",
                                "credentials, as a mapping from authentication scheme to credential")
                        .secret()
                        .env(),
                integer("zookeeper.tick_time", 1, Integer.MAX_VALUE, "the servers' tickTime in milliseconds"),
                key(Kind.SECTION, "zookeeper.exhibitor", "legacy location of the exhibitor section"),
                key(
                        Kind.MAP,
                        "zookeeper.embedded",
                        "ZooKeeper ensemble that runs inside the agents: id, data_dir, log_dir, secret, servers (id to"
                                + " host:peer:election:client), servers_version, tick_time, cacert, cert, key"));
    }

    /** Returns the keys of the DCS types that only Patroni supports, so that they are not reported as typos. */
    private static List<Key.Builder> others() {
        List<Key.Builder> builders = new ArrayList<>();
        builders.add(key(Kind.TEXTS, "exhibitor.hosts", "Exhibitor's hosts").env());
        builders.add(integer("exhibitor.port", 1, 65_535, "Exhibitor's port").env());
        builders.add(integer("exhibitor.poll_interval", 1, Integer.MAX_VALUE, "seconds between polls of Exhibitor")
                .withDefault(300));

        for (String name : List.of("self_addr", "bind_addr", "data_dir")) {
            builders.add(text("raft." + name, "Patroni's Raft setting; not supported")
                    .env());
        }
        builders.add(key(Kind.TEXTS, "raft.partner_addrs", "Patroni's Raft setting; not supported")
                .env());
        builders.add(text("raft.password", "Patroni's Raft setting; not supported")
                .secret()
                .env());
        for (String name : List.of(
                "min_timeout",
                "max_timeout",
                "connection_timeout",
                "append_entries_period",
                "connection_retry_time",
                "leader_fallback_timeout")) {
            builders.add(key(Kind.REAL, "raft." + name, "Patroni's Raft setting; not supported")
                    .env("RAFT_" + name.toUpperCase(Locale.ROOT)));
        }
        return builders;
    }
}
