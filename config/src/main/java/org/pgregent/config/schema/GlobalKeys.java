package org.pgregent.config.schema;

import static org.pgregent.config.schema.Key.flag;
import static org.pgregent.config.schema.Key.integer;
import static org.pgregent.config.schema.Key.key;
import static org.pgregent.config.schema.Key.reloading;
import static org.pgregent.config.schema.Key.text;

import java.util.List;
import java.util.stream.Stream;
import org.pgregent.core.model.FlagKey;
import org.pgregent.core.model.NumberKey;

/**
 * The schema of the top-level keys and of all sections other than {@code postgresql}, {@code restapi} and the DCS
 * sections.
 */
final class GlobalKeys {

    static final List<Key> ALL = Stream.of(top(), log(), bootstrap(), ctl(), watchdog(), tags(), citus(), regent())
            .flatMap(List::stream)
            .map(Key.Builder::build)
            .toList();

    private static final String DYNAMIC =
            "it is a cluster-wide setting; change it with edit-config, or set it in bootstrap.dcs before bootstrap";

    private GlobalKeys() {}

    private static List<Key.Builder> top() {
        return List.of(
                text("scope", "name of the cluster; used in its DCS path and as PostgreSQL's cluster_name")
                        .required()
                        .env(),
                text("name", "name of this node, unique in the cluster")
                        .required()
                        .env(),
                text("namespace", "path prefix of all clusters in the DCS")
                        .withDefault("/service")
                        .env(),
                integer("thread_pool_size", 1, 1000, "size of Patroni's thread pool")
                        .withDefault(5)
                        .noEffect("the agent uses one thread for each member that it queries")
                        .env(),
                text("thread_stack_size", "stack size of each thread")
                        .withDefault("512kB")
                        .noEffect("use the JVM option -Xss instead")
                        .env(),
                integer("ttl", 1, Long.MAX_VALUE, "TTL of the leader key").noEffect(DYNAMIC),
                integer("loop_wait", 1, Long.MAX_VALUE, "interval between HA cycles")
                        .noEffect(DYNAMIC),
                integer("retry_timeout", 1, Long.MAX_VALUE, "timeout of a DCS request")
                        .noEffect(DYNAMIC),
                key(Kind.MAP, "standby_cluster", "remote cluster to replicate from")
                        .noEffect(DYNAMIC));
    }

    private static List<Key.Builder> log() {
        return reloading(
                text("log.type", "log output type: plain or json")
                        .withDefault("plain")
                        .oneOf("plain", "json")
                        .env(),
                text("log.level", "minimum level that is logged")
                        .withDefault("INFO")
                        .oneOf("DEBUG", "INFO", "WARN", "WARNING", "ERROR", "FATAL", "CRITICAL")
                        .env("LOG_LEVEL", "LOGLEVEL"),
                text(
                                "log.traceback_level",
                                "ERROR always logs stack traces; DEBUG logs them only for loggers set to DEBUG")
                        .withDefault("ERROR")
                        .oneOf("DEBUG", "ERROR")
                        .env(),
                key(
                                Kind.ANY,
                                "log.format",
                                "format of a log line, using Python's LogRecord fields;"
                                        + " with type json, it may be a list of fields")
                        .withDefault("%(asctime)s %(levelname)s: %(message)s")
                        .env("LOG_FORMAT", "LOGFORMAT"),
                text("log.dateformat", "strftime format of asctime")
                        .defaultDescription("as in `2026-01-31 12:00:00,123`")
                        .env("LOG_DATEFORMAT", "LOG_DATEFMT"),
                key(Kind.MAP, "log.static_fields", "constant fields added to each JSON log record")
                        .env(),
                integer(
                                "log.max_queue_size",
                                1,
                                Integer.MAX_VALUE,
                                "maximum number of log records queued for writing; further records are dropped")
                        .withDefault(1000)
                        .env(),
                text("log.dir", "directory of the log file patroni.log; if not set, the agent logs to standard error")
                        .env(),
                integer("log.mode", 0, 0777, "permissions of the log file in octal, such as 0640")
                        .defaultDescription("determined by the umask")
                        .env(),
                integer(
                                "log.file_num",
                                0,
                                Integer.MAX_VALUE,
                                "number of rotated log files to keep; 0 disables rotation")
                        .withDefault(4)
                        .env(),
                integer("log.file_size", 1, Long.MAX_VALUE, "size in bytes at which the log file is rotated")
                        .withDefault(25_000_000)
                        .env(),
                key(
                                Kind.MAP,
                                "log.loggers",
                                "log level per logger name; the name patroni covers all of pgregent's loggers")
                        .env(),
                flag(
                                "log.deduplicate_heartbeat_logs",
                                "suppress an HA cycle status line that repeats the previous one, even at level DEBUG")
                        .withDefault(false)
                        .env());
    }

    private static List<Key.Builder> bootstrap() {
        return List.of(
                key(
                                Kind.SECTION,
                                "bootstrap",
                                "settings for initializing a new cluster;"
                                        + " a node without this section never bootstraps one")
                        .atBootstrap(),
                key(Kind.SECTION, "bootstrap.dcs", "initial dynamic configuration, written to the DCS at bootstrap")
                        .atBootstrap(),
                text(
                                "bootstrap.method",
                                "bootstrap method:"
                                        + " initdb, or the name of a subsection of bootstrap that defines a command")
                        .withDefault("initdb")
                        .atBootstrap(),
                key(Kind.OPTIONS, "bootstrap.initdb", "options passed to initdb")
                        .atBootstrap(),
                key(Kind.LIST, "bootstrap.pg_hba", "lines added to pg_hba.conf, unless postgresql.pg_hba is set")
                        .atBootstrap(),
                text(
                                "bootstrap.post_bootstrap",
                                "command run on the new cluster before clients may connect;"
                                        + " receives a connection string")
                        .atBootstrap(),
                text("bootstrap.post_init", "legacy name of post_bootstrap").atBootstrap(),
                key(Kind.MAP, "bootstrap.users", "database users to create")
                        .noEffect("Patroni 4 removed this setting; create users in post_bootstrap")
                        .atBootstrap());
    }

    private static List<Key.Builder> ctl() {
        return reloading(
                text(
                                "ctl.authentication.username",
                                "user name for unsafe (state-changing) requests to the members' REST API")
                        .defaultDescription("restapi.authentication.username")
                        .env("CTL_USERNAME"),
                text("ctl.authentication.password", "password for unsafe requests to the members' REST API")
                        .secret()
                        .env("CTL_PASSWORD"),
                flag("ctl.insecure", "regentctl does not verify the certificate of a member")
                        .withDefault(false)
                        .env(),
                text("ctl.cacert", "CA certificates with which regentctl verifies the members' certificates")
                        .defaultDescription("restapi.cafile")
                        .env(),
                text("ctl.certfile", "client certificate for requests to the members' REST API")
                        .env(),
                text("ctl.keyfile", "private key of the client certificate").env(),
                text("ctl.keyfile_password", "password of the private key")
                        .secret()
                        .env());
    }

    private static List<Key.Builder> watchdog() {
        return List.of(
                text(
                                "watchdog.mode",
                                "whether to use a hardware watchdog in addition to the guard process:"
                                        + " off, automatic or required")
                        .withDefault("automatic")
                        .oneOf("off", "disable", "disabled", "false", "auto", "automatic", "require", "required")
                        .reloads(),
                text("watchdog.device", "watchdog device; must be writable by the agent's user")
                        .withDefault("/dev/watchdog")
                        .reloads(),
                integer(
                                "watchdog.safety_margin",
                                -1,
                                3600,
                                "the watchdog timeout is at most ttl minus this many seconds; -1 means half of ttl")
                        .withDefault(5)
                        .reloads(),
                text("watchdog.driver", "watchdog driver: default, or testing if the device is a named pipe")
                        .withDefault("default")
                        .oneOf("default", "testing")
                        .reloads());
    }

    private static List<Key.Builder> tags() {
        return List.of(
                key(
                                Kind.SECTION,
                                "tags",
                                "tags that control which roles this node may take; custom tags are published unchanged")
                        .reloads(),
                Key.of(FlagKey.NOFAILOVER, "never make this node the leader").reloads(),
                Key.of(
                                NumberKey.FAILOVER_PRIORITY,
                                "among equally up-to-date standbys,"
                                        + " the one with the highest priority is promoted;"
                                        + " 0 means never, unless `nofailover` is false")
                        .reloads(),
                Key.of(
                                FlagKey.NOLOADBALANCE,
                                "answer replica health checks with HTTP 503, so that load balancers skip this node")
                        .reloads(),
                Key.of(FlagKey.CLONEFROM, "prefer this node as the source of base backups for new standbys")
                        .reloads(),
                Key.of(FlagKey.NOSYNC, "never make this node a synchronous standby")
                        .reloads(),
                Key.of(
                                NumberKey.SYNC_PRIORITY,
                                "nodes with a higher priority are preferred as synchronous standbys; 0 means never")
                        .reloads(),
                text("tags.replicatefrom", "name of the member to stream from (cascading replication)")
                        .reloads(),
                Key.of(FlagKey.NOSTREAM, "do not use streaming replication; fetch WAL only with restore_command")
                        .reloads());
    }

    private static List<Key.Builder> citus() {
        String remedy = "Citus clusters need nested DCS paths, which are not supported yet; remove the citus section";
        return List.of(
                integer("citus.group", 0, Integer.MAX_VALUE, "number of the Citus group")
                        .refused(remedy)
                        .env(),
                text("citus.database", "name of the Citus database")
                        .refused(remedy)
                        .env());
    }

    private static List<Key.Builder> regent() {
        return List.of(
                text("regent.state_dir", "private directory for state that must survive a restart of the agent")
                        .defaultDescription(".NAME.regent next to the data directory"),
                integer(
                                "regent.minimum_ttl",
                                1,
                                20,
                                "minimum ttl that this node accepts, in seconds; lower it to allow a ttl below 20")
                        .withDefault(20),
                text(
                                "regent.drain_timeout",
                                "how long a switchover, restart or shutdown waits for"
                                        + " the running transactions of poolers and cooperating clients,"
                                        + " in seconds or with a unit; 0 turns the drain off")
                        .withDefault(2)
                        .reloads(),
                key(
                                Kind.LIST,
                                "regent.poolers",
                                "PgBouncer instances that this agent pauses during a drain and directs"
                                        + " to the primary; each item has console, and target or databases_file")
                        .secret()
                        .reloads(),
                text("regent.pgbouncer", "the PgBouncer program for `pooler.enabled`")
                        .defaultDescription("pgbouncer in PATH or /usr/sbin")
                        .reloads(),
                text(
                                "regent.webhook",
                                "the URL that receives each change of health and of the leader; set it on all nodes")
                        .secret()
                        .reloads(),
                text("regent.user", "operating system user that the agent switches to when started as root")
                        .defaultDescription("the owner of the data directory, or postgres"),
                flag("regent.witness", "run only an embedded ZooKeeper server on this node, without PostgreSQL")
                        .withDefault(false),
                text("regent.plugins", "directory of DCS plug-ins; each plug-in is a jar or a subdirectory of jars")
                        .defaultDescription("plugins next to the pgregent jar, if it exists"));
    }
}
