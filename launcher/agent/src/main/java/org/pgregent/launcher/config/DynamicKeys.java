package org.pgregent.launcher.config;

import static org.pgregent.launcher.config.Key.flag;
import static org.pgregent.launcher.config.Key.key;
import static org.pgregent.launcher.config.Key.text;

import java.util.ArrayList;
import java.util.List;
import org.pgregent.core.model.FlagKey;
import org.pgregent.core.model.NumberKey;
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
        String noLeader = "this node leads no cluster that asks for it, for it comes with a later version";
        List<Draft> drafts = new ArrayList<>(List.of(
                Key.of(NumberKey.TTL, "seconds the leader key lives without renewal; at least 20"),
                Key.of(NumberKey.LOOP_WAIT, "seconds between two passes; at least 1"),
                Key.of(NumberKey.RETRY_TIMEOUT, "seconds that one request to the DCS may take; at least 3"),
                Key.of(NumberKey.PRIMARY_RACE_BACKOFF, "seconds to wait while WAL of the old primary still arrives"),
                Key.of(NumberKey.MAXIMUM_LAG_ON_FAILOVER, "bytes a new primary may lack"),
                Key.of(
                        NumberKey.MAXIMUM_LAG_ON_SYNCNODE,
                        "a synchronous standby is replaced if it is so many bytes behind the most advanced one; -1: never"),
                Key.of(NumberKey.MAX_TIMELINES_HISTORY, "lines of history kept; 0 keeps all"),
                Key.of(FlagKey.CHECK_TIMELINE, "no promotion behind the cluster's timeline")
                        .none("there never is one here"),
                Key.of(NumberKey.PRIMARY_START_TIMEOUT, "seconds a leader may take to start before another may lead"),
                Key.oldName(NumberKey.PRIMARY_START_TIMEOUT),
                Key.of(
                        NumberKey.PRIMARY_STOP_TIMEOUT,
                        "in synchronous mode: seconds after which a fast stop becomes an immediate one; 0: never"),
                Key.oldName(NumberKey.PRIMARY_STOP_TIMEOUT),
                text("synchronous_mode", "off, on or quorum")
                        .or("off")
                        .oneOf("on", "off", "true", "false", "yes", "no", "0", "1", "quorum"),
                Key.of(
                        FlagKey.SYNCHRONOUS_MODE_STRICT,
                        "without a synchronous standby commits wait, instead of being on the primary alone"),
                Key.of(NumberKey.SYNCHRONOUS_NODE_COUNT, "how many standbys must confirm each commit"),
                Key.of(FlagKey.FAILSAFE_MODE, "stay primary without the store while all members answer"),
                flag(FlagKey.PAUSE.path(), "maintenance: look, but do not touch"),
                text(NumberKey.MEMBER_SLOTS_TTL.path(), "how long the slot of an absent member is kept")
                        .or(NumberKey.MEMBER_SLOTS_TTL.fallback() / 60 + "min"),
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
                Key.of(FlagKey.USE_SLOTS, "a slot for each member")));
        drafts.addAll(PostgresKeys.shared());
        drafts.forEach(Draft::reloads);
        // Of these some wait for a restart of the agents.
        PostgresKeys.underTheNodes().stream().map(Draft::withoutVariables).forEach(drafts::add);
        return drafts;
    }
}
