package org.pgregent.config.schema;

import static org.pgregent.config.schema.Key.flag;
import static org.pgregent.config.schema.Key.key;
import static org.pgregent.config.schema.Key.text;

import java.util.ArrayList;
import java.util.List;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.CrossSite;
import org.pgregent.core.model.FlagKey;
import org.pgregent.core.model.MaintenanceMarks;
import org.pgregent.core.model.NumberKey;
import org.pgregent.pg.config.PgBouncerVersion;
import org.pgregent.pg.config.PoolerSettings;

/** The schema of the dynamic configuration, which is stored in the DCS. */
final class DynamicKeys {

    static final List<Key> ALL = drafts().stream().map(Key.Builder::build).toList();

    private DynamicKeys() {}

    static List<Key> ofBootstrap() {
        return drafts().stream()
                .map(builder -> builder.below("bootstrap.dcs"))
                .map(Key.Builder::atBootstrap)
                .map(Key.Builder::build)
                .toList();
    }

    private static List<Key.Builder> drafts() {
        List<Key.Builder> drafts = new ArrayList<>(List.of(
                Key.of(NumberKey.TTL, "seconds until the leader key expires unless it is renewed; at least 20"),
                Key.of(NumberKey.LOOP_WAIT, "seconds between HA cycles; at least 1"),
                Key.of(NumberKey.RETRY_TIMEOUT, "timeout of a DCS request, in seconds; at least 3"),
                Key.of(
                        NumberKey.PRIMARY_RACE_BACKOFF,
                        "seconds to delay the leader election while WAL from the old primary is still arriving"),
                Key.of(
                        NumberKey.MAXIMUM_LAG_ON_FAILOVER,
                        "maximum replication lag, in bytes, of a standby that may be promoted"),
                Key.of(
                        NumberKey.MAXIMUM_LAG_ON_SYNCNODE,
                        "lag in bytes behind the most advanced standby at which"
                                + " a synchronous standby is replaced; -1 disables this"),
                Key.of(NumberKey.MAX_TIMELINES_HISTORY, "maximum number of entries in the /history key; 0 keeps all"),
                Key.of(FlagKey.CHECK_TIMELINE, "do not promote a standby whose timeline is older than the cluster's")
                        .noEffect("the timeline is always checked before a promotion"),
                Key.of(
                        NumberKey.PRIMARY_START_TIMEOUT,
                        "seconds that PostgreSQL on the leader may take to start before a failover is allowed"),
                Key.oldName(NumberKey.PRIMARY_START_TIMEOUT),
                Key.of(
                        NumberKey.PRIMARY_STOP_TIMEOUT,
                        "in synchronous mode, seconds after which a fast shutdown"
                                + " is escalated to an immediate one; 0 disables this"),
                Key.oldName(NumberKey.PRIMARY_STOP_TIMEOUT),
                text("synchronous_mode", "synchronous replication mode: off, on or quorum")
                        .withDefault("off")
                        .oneOf("on", "off", "true", "false", "yes", "no", "0", "1", "quorum"),
                Key.of(
                        FlagKey.SYNCHRONOUS_MODE_STRICT,
                        "block commits while no synchronous standby is available,"
                                + " instead of falling back to asynchronous replication"),
                Key.of(
                        FlagKey.MANAGE_SYNCHRONIZED_STANDBY_SLOTS,
                        "in synchronous mode on PostgreSQL 17 and later, send changes to the"
                                + " consumers of failover slots only after the synchronous standbys have them"),
                Key.of(NumberKey.SYNCHRONOUS_NODE_COUNT, "number of standbys that must confirm each commit"),
                text(CrossSite.KEY, "the sites from which Patroni chooses synchronous standbys")
                        .withDefault(CrossSite.SUPPORTED)
                        .refused("only any is supported; use the tag nosync instead"),
                Key.of(
                        FlagKey.FAILSAFE_MODE,
                        "keep the primary running during a DCS outage as long as all members respond"),
                flag(
                        FlagKey.PAUSE.path(),
                        "maintenance mode: the agents monitor PostgreSQL but perform no automatic failover"),
                key(
                        Kind.MAP,
                        MaintenanceMarks.KEY,
                        "the machines that may be rebooted; written by `regentctl maintenance`"),
                key(Kind.MAP, AgentRestart.KEY, "present while `regentctl restart --agents` runs"),
                text(NumberKey.MEMBER_SLOTS_TTL.path(), "how long the replication slot of an absent member is retained")
                        .withDefault(NumberKey.MEMBER_SLOTS_TTL.fallback() / 60 + "min"),
                key(
                        Kind.MAP,
                        "slots",
                        "permanent replication slots, such as `barman: {type:"
                                + " physical}` or `events: {database: app, plugin: pgoutput}`;"
                                + " a physical slot may have `cluster_type:"
                                + " primary` or `standby`, and a logical slot `failover: true`"),
                key(Kind.MAP, "permanent_slots", "legacy name of slots"),
                key(Kind.MAP, "permanent_replication_slots", "legacy name of slots"),
                key(
                        Kind.LIST,
                        "ignore_slots",
                        "replication slots that are never dropped,"
                                + " each matched by one or more of name, type, database and plugin"),
                key(
                        Kind.MAP,
                        "standby_cluster",
                        "remote cluster to replicate from: host, port, primary_slot_name,"
                                + " create_replica_methods, restore_command, archive_cleanup_command,"
                                + " recovery_min_apply_delay"),
                key(
                        Kind.MAP,
                        "postgresql.backup",
                        "written by `regentctl backup enable`; you may change `keep_days`;"
                                + " `when_disk_full` (`discard_wal`, the default, or `stop`);"
                                + " `window`, `transfer_port` and `pgbackrest` (see large-databases.md);"
                                + " and `drill_days`, the interval of restore drills (default 7;"
                                + " 0 for none); `regent rotate` sets `trusted` to false"),
                flag("pooler.enabled", "run the included PgBouncer on every node; see `regentctl pooler`"),
                key(Kind.WHOLE, "pooler.port", "port of the included PgBouncer; a change disconnects its clients")
                        .withDefault(PoolerSettings.PORT),
                text(
                                "pooler.minimum_version",
                                "the oldest PgBouncer that a node starts; written by `regentctl pooler enable`")
                        .withDefault(PgBouncerVersion.OLDEST_SUPPORTED),
                key(
                        Kind.MAP,
                        "pooler.parameters",
                        "settings of the included PgBouncer: " + String.join(", ", PoolerSettings.PARAMETERS)),
                Key.of(FlagKey.USE_SLOTS, "maintain a replication slot for each member")));
        drafts.addAll(PostgresKeys.shared());
        drafts.forEach(Key.Builder::reloads);
        // These keys come after the reloads() call above, because changing some of them needs an agent restart.
        PostgresKeys.withClusterWideDefaults().stream()
                .map(Key.Builder::withoutVariables)
                .forEach(drafts::add);
        return drafts;
    }
}
