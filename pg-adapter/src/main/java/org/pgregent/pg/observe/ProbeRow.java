package org.pgregent.pg.observe;

import java.sql.Array;
import java.sql.ResultSet;
import java.sql.SQLException;
import java.sql.Statement;
import java.sql.Timestamp;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.Logical;
import org.pgregent.core.model.PostgresView.Replica;
import org.pgregent.core.model.PostgresView.Slot;
import org.pgregent.core.model.PostgresView.Wal;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.SyncState;
import org.pgregent.core.model.Timeline;
import org.pgregent.pg.config.GucType;
import org.pgregent.pg.config.Gucs;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.sql.LocalSql;

public record ProbeRow(
        Role role,
        Wal wal,
        Optional<String> receiverStatus,
        String conninfo,
        String restoreCommand,
        Optional<Instant> started,
        int version,
        List<Replica> replicas,
        List<Slot> slots,
        List<Setting> settings,
        Sync sync) {

    /** Each row of {@code senders} has the PID, application name, slot, and the write, flush and replay LSNs. */
    record Sync(
            StandbyNames names,
            List<List<String>> senders,
            int waitingCommits,
            boolean replaying,
            boolean awaitsWal,
            boolean ignoresReloads) {

        static final Sync NONE = new Sync(StandbyNames.NONE, List.of(), 0, false, false, false);

        List<SyncState.Sender> sendersBy(String synchronousCommit) {
            int confirmed = synchronousCommit.equalsIgnoreCase("remote_write")
                    ? 3
                    : synchronousCommit.equalsIgnoreCase("remote_apply") ? 5 : 4;
            return senders.stream()
                    .map(row -> new SyncState.Sender(
                            Integer.parseInt(row.get(0)),
                            text(row.get(1)),
                            Optional.ofNullable(row.get(2)),
                            Lsn.parse(row.get(4)),
                            lsn(row.get(confirmed)).orElse(Lsn.ZERO)))
                    .toList();
        }
    }

    /** A row of pg_settings. If a restart is pending, {@code target} is the value in the configuration files. */
    record Setting(String name, String setting, GucType type, Optional<String> target) {}

    /**
     * Returns the status query. It includes the settings that are on the command line or pending a restart.
     * The query reads the role first and calls only functions valid for that role. On a standby, it checks whether
     * local WAL remains to be replayed, and only then reads the WAL position.
     *
     * <p>The query avoids the statistics views, which would wait for locks on pg_authid and pg_database. If the primary
     * died during VACUUM FULL, a standby holds such a lock until it is promoted.
     */
    static String sql(int major) {
        String lost = PgVersions.WAL_STATUS_OF_SLOTS.isIn(major) ? "coalesce(wal_status = 'lost', false)" : "false";
        boolean copied = PgVersions.FAILOVER_SLOTS.isIn(major);
        return """
                WITH activity AS NOT MATERIALIZED (SELECT * FROM pg_stat_get_activity(NULL)),
                     sender AS (SELECT w.*, a.usesysid, a.application_name, a.client_addr
                                  FROM pg_stat_get_wal_senders() w JOIN activity a USING (pid))
                SELECT s.standby,
                       CASE WHEN s.standby THEN NULL ELSE pg_current_wal_flush_lsn() END::text AS written,
                       CASE WHEN s.standby THEN NULL ELSE
                         ('x' || substr(pg_walfile_name(pg_current_wal_lsn()), 1, 8))::bit(32)::int END AS own_timeline,
                       pg_last_wal_receive_lsn()::text AS received,
                       pg_last_wal_replay_lsn()::text AS replayed,
                       pg_last_xact_replay_timestamp() AS replay_time,
                       CASE WHEN s.standby THEN pg_is_wal_replay_paused() ELSE false END AS paused,
                       w.status, w.received_tli, w.latest_end_lsn::text AS latest_end,
                       r.min_recovery_end_timeline, c.timeline_id,
                       pg_postmaster_start_time() AS started,
                       current_setting('server_version_num')::int AS version,
                       current_setting('primary_conninfo') AS conninfo,
                       current_setting('restore_command') AS restore_command,
                       current_setting('synchronous_standby_names') AS standby_names,
                       (SELECT array_agg(ARRAY[pid::text, application_name, slot_name::text, write_lsn::text, flush_lsn::text,
                                               replay_lsn::text])
                        FROM sender LEFT JOIN pg_get_replication_slots() ON active_pid = pid
                        WHERE state = 'streaming' AND flush_lsn IS NOT NULL) AS senders,
                       (SELECT count(*) FROM activity WHERE wait_event = 'SyncRep') AS waiting_commits,
                       s.standby AND s.replaying AS replaying,
                       s.standby AND w.status IS DISTINCT FROM 'streaming' AND EXISTS (SELECT FROM activity WHERE backend_type = 'startup'
                           AND wait_event IN ('RecoveryRetrieveRetryInterval', 'RecoveryWalStream')) AS awaits_wal,
                       CASE WHEN s.standby AND current_setting('synchronous_standby_names') <> '' THEN (
                           SELECT bool_or(error IS NOT NULL AND sourcefile LIKE '%/postgresql.auto.conf') AND NOT bool_or(applied)
                           FROM pg_show_all_file_settings()) END AS ignores_reloads,
                       CASE WHEN s.standby THEN NULL ELSE pg_current_wal_insert_lsn() END::text AS inserted,
                       NOT s.standby AND EXISTS (SELECT FROM activity WHERE lower(wait_event)
                           IN ('walwrite', 'walsync', 'walinitwrite', 'walinitsync', 'walbufmapping')) AS writers_wait,
                       (SELECT array_agg(ARRAY[pg_get_userbyid(usesysid)::text, application_name, host(client_addr), state, sync_state,
                               sync_priority::text, flush_lsn::text]) FROM sender) AS replicas,
                       (SELECT array_agg(ARRAY[slot_name::text, slot_type, active::text, restart_lsn::text,
                               (xmin IS NOT NULL OR catalog_xmin IS NOT NULL)::text, (LOST)::text, temporary::text,
                               (pg_identify_object_as_address('pg_database'::regclass, datoid, 0)).object_names[1],
                               plugin::text, (FAILOVER)::text, (SYNCED)::text, confirmed_flush_lsn::text, catalog_xmin::text])
                          FROM pg_get_replication_slots()) AS slots,
                       (SELECT array_agg(ARRAY[name, setting, vartype, unit, CASE WHEN pending_restart THEN
                                 coalesce((SELECT f.setting FROM pg_file_settings f WHERE lower(f.name) = lower(g.name)
                                            ORDER BY seqno DESC LIMIT 1), boot_val, '') END])
                          FROM pg_settings g WHERE pending_restart OR name = ANY ('{COMMAND_LINE}')) AS settings
                  FROM (SELECT pg_is_in_recovery() AS standby,
                             pg_last_wal_receive_lsn() IS NULL AND NOT EXISTS (
                                 SELECT FROM activity WHERE backend_type = 'startup'
                                 AND wait_event IN ('RecoveryRetrieveRetryInterval', 'RecoveryWalStream')) AS replaying
                      OFFSET 0) s
                       CROSS JOIN pg_control_recovery() r CROSS JOIN pg_control_checkpoint() c
                       LEFT JOIN pg_stat_wal_receiver w ON true
                """.replace("LOST", lost)
                .replace("COMMAND_LINE", String.join(",", Gucs.onCommandLine()))
                .replace("FAILOVER", copied ? "failover" : "false")
                .replace("SYNCED", copied ? "synced" : "false");
    }

    static ProbeRow read(ResultSet row) throws SQLException {
        boolean standby = row.getBoolean("standby");
        return new ProbeRow(
                standby ? Role.REPLICA : Role.PRIMARY,
                standby ? replicaWal(row) : primaryWal(row),
                Optional.ofNullable(row.getString("status")),
                row.getString("conninfo"),
                row.getString("restore_command"),
                Optional.of(row.getTimestamp("started").toInstant()),
                row.getInt("version"),
                replicas(row.getArray("replicas")),
                slots(row.getArray("slots")),
                settings(row.getArray("settings")),
                new Sync(
                        StandbyNames.parse(row.getString("standby_names")),
                        Arrays.stream(rows(row.getArray("senders")))
                                .map(Arrays::asList)
                                .toList(),
                        row.getInt("waiting_commits"),
                        row.getBoolean("replaying"),
                        row.getBoolean("awaits_wal"),
                        row.getBoolean("ignores_reloads")));
    }

    /** Reads the role, timeline and WAL position, which is about all that a replication connection can report. */
    static ProbeRow readOverReplicationConnection(Statement statement) throws SQLException {
        // Read the role first, so that a concurrent promotion cannot pair the primary role with the old timeline.
        boolean standby = "on".equals(LocalSql.text(statement, "SHOW transaction_read_only"));
        StandbyNames names = StandbyNames.parse(LocalSql.text(statement, "SHOW synchronous_standby_names"));
        int version = Integer.parseInt(LocalSql.text(statement, "SHOW server_version_num"));
        try (ResultSet row = statement.executeQuery("IDENTIFY_SYSTEM")) {
            row.next();
            Lsn position = Lsn.parse(row.getString("xlogpos"));
            Timeline timeline = new Timeline(row.getLong("timeline"));
            return new ProbeRow(
                    standby ? Role.REPLICA : Role.PRIMARY,
                    standby ? Wal.ofReplica(position, position, timeline) : Wal.ofPrimary(position, timeline),
                    Optional.empty(),
                    "",
                    "",
                    Optional.empty(),
                    version,
                    List.of(),
                    List.of(),
                    List.of(),
                    // This connection cannot show whether a standby has replayed all its WAL. Assume that it has not,
                    // so that it does not vote in a leader election with too low a position.
                    new Sync(names, List.of(), 0, standby, false, false));
        }
    }

    private static Wal primaryWal(ResultSet row) throws SQLException {
        Lsn written = Lsn.parse(row.getString("written"));
        // At a page boundary, the insert position is ahead by the page header even if all WAL is flushed. The header
        // has 24 bytes, or 40 on the first page of a segment.
        long unflushed = written.behind(Lsn.parse(row.getString("inserted")));
        boolean onlySegmentHeaderLeft = unflushed == 40 && written.bytes() % (1 << 20) == 0;
        boolean flushed = unflushed == 0 || unflushed == 24 || onlySegmentHeaderLeft;
        return Wal.ofPrimary(written, new Timeline(row.getLong("own_timeline")))
                .with(new PostgresView.Disk(Optional.empty(), flushed, row.getBoolean("writers_wait")));
    }

    private static Wal replicaWal(ResultSet row) throws SQLException {
        // The WAL receiver has the latest timeline. Without a receiver, use pg_control, which may lag behind replay.
        long timeline = Math.max(
                row.getLong("received_tli"),
                Math.max(row.getLong("min_recovery_end_timeline"), row.getLong("timeline_id")));
        return new Wal(
                Optional.empty(),
                lsn(row.getString("received")),
                lsn(row.getString("replayed")),
                Optional.of(new Timeline(timeline)),
                Optional.ofNullable(row.getTimestamp("replay_time")).map(Timestamp::toInstant),
                row.getBoolean("paused"),
                lsn(row.getString("latest_end")));
    }

    private static List<Replica> replicas(Array array) throws SQLException {
        List<Replica> replicas = new ArrayList<>();
        for (String[] row : rows(array)) {
            replicas.add(new Replica(
                    text(row[0]),
                    text(row[1]),
                    text(row[2]),
                    text(row[3]),
                    text(row[4]),
                    row[5] == null ? 0 : Integer.parseInt(row[5]),
                    lsn(row[6])));
        }
        return replicas;
    }

    private static List<Slot> slots(Array array) throws SQLException {
        List<Slot> slots = new ArrayList<>();
        for (String[] row : rows(array)) {
            slots.add(new Slot(
                    row[0],
                    "physical".equals(row[1])
                            ? Optional.empty()
                            : Optional.of(new Logical(text(row[7]), text(row[8]), yes(row[9]), yes(row[10]))),
                    yes(row[2]),
                    lsn(row[3]),
                    yes(row[4]),
                    yes(row[5]),
                    yes(row[6]),
                    lsn(row[11]),
                    Optional.ofNullable(row[12]).map(Long::parseLong)));
        }
        return slots;
    }

    private static List<Setting> settings(Array array) throws SQLException {
        List<Setting> settings = new ArrayList<>();
        for (String[] row : rows(array)) {
            settings.add(new Setting(
                    row[0], text(row[1]), new GucType(text(row[2]), text(row[3])), Optional.ofNullable(row[4])));
        }
        return settings;
    }

    private static String[][] rows(Array array) throws SQLException {
        return array == null ? new String[0][] : (String[][]) array.getArray();
    }

    private static Optional<Lsn> lsn(String text) {
        return Optional.ofNullable(text).map(Lsn::parse);
    }

    private static boolean yes(String text) {
        return "true".equals(text) || "t".equals(text);
    }

    private static String text(String text) {
        return text == null ? "" : text;
    }
}
