package org.pgregent.launcher.demo;

import static org.pgregent.core.cluster.Json.ordered;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** Builds the configuration of a {@link LocalCluster} member, which uses the embedded ZooKeeper as its DCS. */
final class LocalConfig {

    static final String SUPERUSER = "postgres";

    private LocalConfig() {}

    record SharedSettings(String scope, Timers timers, String password) {}

    /** The cluster's ttl, loop_wait and retry_timeout, and regent.minimum_ttl, all in seconds. */
    record Timers(int ttl, int loopWait, int retryTimeout, int minimumTtl) {}

    static Map<String, Object> of(DemoNode node, List<DemoNode> all, SharedSettings settings) {
        Map<String, Object> config = new LinkedHashMap<>();
        config.put("scope", settings.scope());
        config.put("name", node.name());
        config.put("restapi", Map.of("listen", node.at(node.restPort())));
        Map<String, Object> servers = new LinkedHashMap<>();
        for (DemoNode each : all) {
            DemoNode.QuorumPorts ports = each.quorum();
            servers.put(
                    String.valueOf(each.number()),
                    each.at(ports.peer()) + ":" + ports.election() + ":" + ports.client());
        }
        config.put(
                "zookeeper",
                Map.of(
                        "embedded",
                        ordered(
                                "id",
                                node.number(),
                                "data_dir",
                                node.directory().resolve("quorum").toString(),
                                "secret",
                                settings.password() + "-quorum",
                                "servers",
                                servers)));
        config.put(
                "regent",
                ordered(
                        "state_dir",
                        node.stateDir().toString(),
                        "minimum_ttl",
                        settings.timers().minimumTtl()));
        // Disable the watchdog: it would reboot this machine when the demo or a test kills the guard process.
        config.put("watchdog", Map.of("mode", "off"));
        config.put("bootstrap", bootstrap(settings));
        config.put("postgresql", postgresql(node, settings));
        return config;
    }

    private static Map<String, Object> bootstrap(SharedSettings settings) {
        Map<String, Object> dcs = ordered(
                "ttl", settings.timers().ttl(),
                "loop_wait", settings.timers().loopWait(),
                "retry_timeout", settings.timers().retryTimeout(),
                "postgresql", ordered("use_pg_rewind", true, "parameters", ordered("max_connections", 50)));
        List<Object> hba = new ArrayList<>(List.of(
                "host all all 127.0.0.1/32 scram-sha-256", "host replication replicator 127.0.0.1/32 scram-sha-256"));
        return ordered("dcs", dcs, "initdb", List.of("data-checksums", Map.of("encoding", "UTF8")), "pg_hba", hba);
    }

    private static Map<String, Object> postgresql(DemoNode node, SharedSettings settings) {
        return ordered(
                "listen", node.at(node.postgresPort()),
                "connect_address", node.at(node.postgresPort()),
                "data_dir", node.dataDir().toString(),
                "pgpass", node.directory().resolve("pgpass.agent").toString(),
                "authentication",
                        ordered(
                                "superuser", credentials(SUPERUSER, settings),
                                "replication", credentials("replicator", settings)),
                "parameters",
                        ordered(
                                "shared_buffers",
                                "16MB",
                                "unix_socket_directories",
                                node.directory().toString()));
    }

    /** Forbids cleartext password authentication, because another program could listen on PostgreSQL's port. */
    private static Map<String, Object> credentials(String user, SharedSettings settings) {
        return ordered("username", user, "password", settings.password(), "require_auth", "!password");
    }
}
