package org.pgregent.launcher.config;

import static org.pgregent.launcher.config.Key.CORE_DEFAULTS;
import static org.pgregent.launcher.config.Key.flag;
import static org.pgregent.launcher.config.Key.key;
import static org.pgregent.launcher.config.Key.text;
import static org.pgregent.launcher.config.Key.whole;

import java.util.ArrayList;
import java.util.List;
import org.pgregent.launcher.config.Key.Draft;

/** The cluster's configuration in the store. */
final class DynamicKeys {

    static final List<Key> ALL = drafts().stream().map(Draft::build).toList();

    private DynamicKeys() {}

    /** The same keys where a new cluster gets its first configuration from. */
    static List<Key> ofBootstrap() {
        return drafts().stream()
                .map(draft -> draft.below("bootstrap.dcs"))
                .map(Draft::atBootstrap)
                .map(Draft::build)
                .toList();
    }

    private static List<Draft> drafts() {
        long any = Long.MAX_VALUE;
        String noLeader = "this node leads no cluster that asks for it, for it comes with a later version";
        List<Draft> drafts = new ArrayList<>(List.of(
                whole("ttl", 1, any, "seconds the leader key lives without renewal; at least 20")
                        .or(CORE_DEFAULTS.ttl().toSeconds()),
                whole("loop_wait", 0, any, "seconds between two passes; at least 1")
                        .or(CORE_DEFAULTS.loopWait().toSeconds()),
                whole("retry_timeout", 0, any, "seconds one pass may spend on store and PostgreSQL; at least 3")
                        .or(CORE_DEFAULTS.retryTimeout().toSeconds()),
                whole("primary_race_backoff", 0, any, "seconds to wait while WAL of the old primary still arrives")
                        .or(CORE_DEFAULTS.primaryRaceBackoff().toSeconds()),
                whole("maximum_lag_on_failover", 0, any, "bytes a new primary may lack")
                        .or(CORE_DEFAULTS.maximumLagOnFailover()),
                whole(
                                "maximum_lag_on_syncnode",
                                -1,
                                any,
                                "a synchronous standby is replaced if it is so many bytes behind the most advanced one; -1: never")
                        .or(-1),
                whole("max_timelines_history", 0, any, "lines of history kept; 0 keeps all")
                        .or(CORE_DEFAULTS.maxTimelinesHistory()),
                flag("check_timeline", "no promotion behind the cluster's timeline")
                        .or(false)
                        .none("there never is one here"),
                whole("primary_start_timeout", 0, any, "seconds a leader may take to start before another may lead")
                        .or(CORE_DEFAULTS.primaryStartTimeout().toSeconds()),
                whole("master_start_timeout", 0, any, "old name of primary_start_timeout"),
                whole(
                                "primary_stop_timeout",
                                0,
                                any,
                                "in synchronous mode: seconds after which a fast stop becomes an immediate one; 0: never")
                        .or(0),
                whole("master_stop_timeout", 0, any, "old name of primary_stop_timeout"),
                text("synchronous_mode", "off, on or quorum")
                        .or("off")
                        .oneOf("on", "off", "true", "false", "yes", "no", "0", "1", "quorum"),
                flag(
                                "synchronous_mode_strict",
                                "without a synchronous standby commits wait, instead of being on the primary alone")
                        .or(false),
                whole("synchronous_node_count", 0, any, "how many standbys must confirm each commit")
                        .or(1),
                flag("failsafe_mode", "stay primary without the store while all members answer")
                        .or(false),
                flag("pause", "maintenance: look, but do not touch"),
                text("member_slots_ttl", "how long the slot of an absent member is kept")
                        .or(CORE_DEFAULTS.memberSlotsTtl().toMinutes() + "min"),
                key(
                        Kind.MAP,
                        "slots",
                        "permanent replication slots, such as `barman: {type: physical}`; a node leads no cluster that asks"
                                + " for a logical one or one with `cluster_type: standby`, for those come with a later version"),
                key(Kind.MAP, "permanent_slots", "old name of slots"),
                key(Kind.MAP, "permanent_replication_slots", "old name of slots"),
                key(
                        Kind.LIST,
                        "ignore_slots",
                        "slots that are never dropped, each by one or more of: name, type, database, plugin"),
                key(
                                Kind.MAP,
                                "standby_cluster",
                                "the cluster to follow: host, port, primary_slot_name,"
                                        + " create_replica_methods, restore_command, archive_cleanup_command,"
                                        + " recovery_min_apply_delay")
                        .refused(noLeader),
                flag("postgresql.use_slots", "a slot for each member").or(CORE_DEFAULTS.useSlots())));
        drafts.addAll(PostgresKeys.shared("postgresql"));
        drafts.forEach(Draft::reloads);
        // Of these some wait for a restart of the agents.
        PostgresKeys.underTheNodes().stream().map(Draft::withoutVariables).forEach(drafts::add);
        return drafts;
    }
}
