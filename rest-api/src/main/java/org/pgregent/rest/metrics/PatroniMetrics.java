package org.pgregent.rest.metrics;

import java.util.List;
import java.util.Optional;
import org.pgregent.core.cluster.ClusterLayout;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.Timeline;
import org.pgregent.rest.status.NodeStatus;

/** Writes Patroni's metrics, with the same names, order and help texts, so that existing dashboards work. */
public final class PatroniMetrics {

    /** The PostgreSQL states; the index in this list is the value of patroni_postgres_state. */
    private static final List<String> STATES = List.of(
            "initializing new cluster",
            "initdb failed",
            "running custom bootstrap script",
            "custom bootstrap failed",
            "creating replica",
            "running",
            "starting",
            "starting after custom bootstrap",
            "start failed",
            "restarting",
            "restart failed",
            "stopping",
            "stopped",
            "stop failed",
            "crashed");

    private static final String NUMBERS = "Values: 0=initdb, 1=initdb_failed, 2=custom_bootstrap,"
            + " 3=custom_bootstrap_failed, 4=creating_replica, 5=running, 6=starting, 7=bootstrap_starting,"
            + " 8=start_failed, 9=restarting, 10=restart_failed, 11=stopping, 12=stopped, 13=stop_failed, 14=crashed";

    private static final int STREAMING_KNOWN_SINCE = 90600;

    private PatroniMetrics() {}

    public static void write(MetricsText text, NodeStatus node) {
        PostgresView pg = node.postgres();
        boolean sql = node.answersSql();
        text.gauge("patroni_version", "Patroni semver without periods.", version());
        text.gauge("patroni_postgres_running", "Value is 1 if Postgres is running, 0 otherwise.", node.isRunning());
        text.gauge(
                "patroni_postmaster_start_time",
                "Epoch seconds since Postgres started.",
                pg.postmasterStart()
                        .filter(start -> sql)
                        .map(MetricsText::epoch)
                        .orElse("0"));
        roles(text, node);
        positions(text, node);
        int version = sql ? pg.serverVersion().orElse(0) : 0;
        if (version >= STREAMING_KNOWN_SINCE) {
            Optional<String> state = pg.isPrimary() ? Optional.empty() : pg.replicationState();
            text.gauge(
                    "patroni_postgres_streaming",
                    "Value is 1 if Postgres is streaming, 0 otherwise.",
                    state.equals(Optional.of("streaming")));
            text.gauge(
                    "patroni_postgres_in_archive_recovery",
                    "Value is 1 if Postgres is replicating from archive, 0 otherwise.",
                    state.equals(Optional.of("in archive recovery")));
        }
        text.gauge("patroni_postgres_server_version", "Version of Postgres (if running), 0 otherwise.", version);
        cluster(text, node);
        text.metric("patroni_postgres_state", "gauge", "Numeric representation of Postgres state.", NUMBERS)
                .sample("patroni_postgres_state", Integer.toString(STATES.indexOf(node.state())));
        Tags tags = new Tags(node.tags());
        text.gauge(
                "patroni_failover_priority",
                "Failover priority of this node.",
                tags.noFailover() ? 0 : tags.failoverPriority());
        text.gauge(
                "patroni_failsafe_mode_enabled",
                "Value is 1 if failsafe mode is enabled, 0 otherwise.",
                node.failsafe().enabled());
        text.gauge(
                "patroni_failsafe_member",
                "Value is 1 if this node is a failsafe member, 0 otherwise.",
                node.failsafe().member());
    }

    /** Formats the Patroni version with two digits per component, for example 040100 for 4.1.0. */
    private static String version() {
        StringBuilder digits = new StringBuilder();
        for (String part : ClusterLayout.CONTRACT_VERSION.split("\\.")) {
            digits.append(part.length() < 2 ? "0" : "").append(part);
        }
        return digits.toString();
    }

    private static void roles(MetricsText text, NodeStatus node) {
        PostgresView pg = node.postgres();
        text.gauge(
                "patroni_primary", "Value is 1 if this node is the leader, 0 otherwise.", node.role() == Role.PRIMARY);
        text.counter(
                "patroni_xlog_location",
                "Current location of the Postgres transaction log, 0 if this node is not the leader.",
                pg.isPrimary() ? pg.wal().written().map(Lsn::bytes).orElse(0L) : 0);
        text.gauge(
                "patroni_standby_leader",
                "Value is 1 if this node is the standby_leader, 0 otherwise.",
                node.role() == Role.STANDBY_LEADER);
        text.gauge(
                "patroni_replica", "Value is 1 if this node is a replica, 0 otherwise.", node.role() == Role.REPLICA);
        text.gauge(
                "patroni_sync_standby",
                "Value is 1 if this node is a sync standby, 0 otherwise.",
                node.sync().isSynchronous());
        text.gauge(
                "patroni_quorum_standby",
                "Value is 1 if this node is a quorum standby, 0 otherwise.",
                node.sync().isOfQuorum());
    }

    private static void positions(MetricsText text, NodeStatus node) {
        PostgresView pg = node.postgres();
        boolean replica = pg.isReplica();
        text.counter(
                "patroni_xlog_received_location",
                "Current location of the received Postgres transaction log, 0 if this node is not a replica.",
                replica ? node.received().bytes() : 0);
        text.counter(
                "patroni_xlog_replayed_location",
                "Current location of the replayed Postgres transaction log, 0 if this node is not a replica.",
                replica ? node.replayed().bytes() : 0);
        text.gauge(
                "patroni_xlog_replayed_timestamp",
                "Current timestamp of the replayed Postgres transaction log, 0 if null.",
                pg.wal()
                        .replayTimestamp()
                        .filter(time -> replica)
                        .map(MetricsText::epoch)
                        .orElse("0"));
        text.gauge(
                "patroni_xlog_paused",
                "Value is 1 if the Postgres xlog is paused, 0 otherwise.",
                replica && pg.wal().replayPaused());
    }

    private static void cluster(MetricsText text, NodeStatus node) {
        PostgresView pg = node.postgres();
        text.gauge("patroni_cluster_unlocked", "Value is 1 if the cluster is unlocked, 0 if locked.", node.unlocked());
        text.gauge(
                "patroni_failsafe_mode_is_active",
                "Value is 1 if failsafe mode is active, 0 if inactive.",
                node.failsafe().active());
        text.gauge(
                "patroni_postgres_timeline",
                "Postgres timeline of this node (if running), 0 otherwise.",
                node.answersSql() ? pg.wal().timeline().map(Timeline::number).orElse(0L) : 0);
        text.gauge(
                "patroni_dcs_last_seen",
                "Epoch timestamp when DCS was last contacted successfully by Patroni.",
                node.dcsLastSeen());
        text.gauge(
                "patroni_pending_restart",
                "Value is 1 if the node needs a restart, 0 otherwise.",
                !pg.pendingRestart().isEmpty());
        text.gauge("patroni_is_paused", "Value is 1 if auto failover is disabled, 0 otherwise.", node.paused());
    }
}
