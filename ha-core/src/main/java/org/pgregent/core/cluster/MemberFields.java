package org.pgregent.core.cluster;

import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.time.temporal.ChronoField;
import java.util.LinkedHashMap;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Supplier;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.RestartPlan;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.TaskKind;

/** Builds the JSON object of this node's member key, with the fields in the same order as Patroni. */
public final class MemberFields {

    private static final DateTimeFormatter SECONDS =
            DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss", Locale.ROOT).withZone(ZoneOffset.UTC);
    private static final DateTimeFormatter MICROS = DateTimeFormatter.ofPattern(
                    "yyyy-MM-dd HH:mm:ss.SSSSSS", Locale.ROOT)
            .withZone(ZoneOffset.UTC);

    public record Addresses(String connUrl, Optional<String> proxyUrl, String apiUrl) {}

    private final Supplier<Addresses> addresses;
    private final String ownVersion;

    public MemberFields(Supplier<Addresses> addresses, String ownVersion) {
        this.addresses = addresses;
        this.ownVersion = ownVersion;
    }

    /** {@code leadsAs} is the role that this node has or is about to have as the holder of the leader key. */
    public Map<String, Object> of(
            NodeView node, Optional<Role> leadsAs, Optional<RestartPlan> plannedRestart, boolean paused) {
        PostgresView pg = node.postgres();
        String state = state(node);
        Map<String, Object> fields = new LinkedHashMap<>();
        Addresses now = addresses.get();
        fields.put("conn_url", now.connUrl());
        fields.put("api_url", now.apiUrl());
        fields.put("state", state);
        boolean willBePrimary = !pg.isPrimary() && leadsAs.equals(Optional.of(Role.PRIMARY));
        boolean isBeingPromoted = pg.isReplica() && node.promotionRequested();
        boolean promoted = willBePrimary || isBeingPromoted;
        boolean standbyLeader = pg.isReplica() && leadsAs.equals(Optional.of(Role.STANDBY_LEADER));
        fields.put(
                "role",
                promoted ? MemberView.PROMOTED : (standbyLeader ? Role.STANDBY_LEADER : role(node)).patroniName());
        fields.put("version", ClusterLayout.CONTRACT_VERSION);
        now.proxyUrl().ifPresent(url -> fields.put("proxy_url", url));
        boolean awaitsCheckpoint = pg.isPrimary() && !checkpointed(pg);
        if (standbyLeader || awaitsCheckpoint) {
            fields.put("checkpoint_after_promote", false);
        }
        Map<String, Object> tags = published(node.tags());
        if (!tags.isEmpty()) {
            fields.put("tags", tags);
        }
        if (!pg.pendingRestart().isEmpty()) {
            fields.put("pending_restart", true);
            Map<String, Object> reasons = new LinkedHashMap<>();
            pg.pendingRestart().entrySet().stream()
                    .sorted(Map.Entry.comparingByKey())
                    .forEach(e -> {
                        Map<String, Object> values = new LinkedHashMap<>();
                        values.put("old_value", e.getValue().oldValue());
                        values.put("new_value", e.getValue().newValue());
                        reasons.put(e.getKey(), values);
                    });
            fields.put("pending_restart_reason", reasons);
        }
        boolean omitPositions = node.runningTask()
                .map(t -> t.kind() != TaskKind.PROMOTE
                        && t.kind() != TaskKind.PRE_PROMOTE
                        && !t.kind().keepsPostgresRunning())
                .orElse(false);
        if (!omitPositions) {
            positions(pg, fields);
        }
        plannedRestart.ifPresent(plan -> fields.put("scheduled_restart", scheduledRestart(plan)));
        if (paused) {
            fields.put("pause", true);
        }
        fields.put("regent_version", ownVersion);
        node.clients()
                .poolers()
                .ifPresent(poolers -> fields.put(
                        MemberView.POOLERS,
                        poolers.drainedFor().map(MemberView.DRAINED_FOR::concat).orElse(MemberView.SERVING)));
        return fields;
    }

    /** Formats a timestamp like Patroni, which prints microseconds only if they are not zero. */
    public static String time(Instant instant) {
        boolean whole = instant.get(ChronoField.MICRO_OF_SECOND) == 0;
        return (whole ? SECONDS : MICROS).format(instant) + "+00:00";
    }

    private static Map<String, Object> scheduledRestart(RestartPlan plan) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("schedule", plan.at());
        fields.putAll(plan.request().fields());
        plan.postmasterStart().ifPresent(at -> fields.put("postmaster_start_time", time(at)));
        return fields;
    }

    private static void positions(PostgresView pg, Map<String, Object> fields) {
        pg.wal().position().ifPresent(lsn -> fields.put("xlog_location", lsn.bytes()));
        if (pg.isReplica()) {
            pg.wal().replayed().ifPresent(lsn -> fields.put("replay_lsn", lsn.bytes()));
            pg.wal().received().ifPresent(lsn -> fields.put("receive_lsn", lsn.bytes()));
            pg.replicationState().ifPresent(s -> fields.put("replication_state", s));
        }
        pg.wal().timeline().ifPresent(t -> fields.put("timeline", t.number()));
    }

    static Map<String, Object> withoutPositions(Map<String, Object> fields) {
        Map<String, Object> rest = new LinkedHashMap<>(fields);
        rest.keySet().removeAll(java.util.Set.of("xlog_location", "replay_lsn", "receive_lsn"));
        return rest;
    }

    /** Whether a checkpoint has completed since promotion. Only then does pg_control show the new timeline. */
    private static boolean checkpointed(PostgresView pg) {
        return pg.control()
                .map(c -> pg.wal().timeline().map(c.timeline()::equals).orElse(true))
                .orElse(true);
    }

    public static String state(NodeView node) {
        Optional<TaskKind> task = node.runningTask().map(t -> t.kind());
        if (task.isPresent()) {
            switch (task.get()) {
                case INITDB:
                    return node.bootstrap() == NodeView.Bootstrap.COMMAND
                            ? customBootstrapState(node.postgres())
                            : "initializing new cluster";
                case CLONE:
                case REINITIALIZE:
                    return "creating replica";
                case STOP:
                    return "stopping";
                case START_PRIMARY:
                case START_REPLICA:
                    return "starting";
                case RESTART_PRIMARY:
                case RESTART_REPLICA:
                    return "restarting";
                default:
                    break;
            }
        }
        return switch (node.postgres().process()) {
            case RUNNING -> "running";
            case STARTING -> "starting";
            case STOPPED -> stopped(node);
        };
    }

    private static String customBootstrapState(PostgresView pg) {
        return pg.isStopped() ? "running custom bootstrap script" : "starting after custom bootstrap";
    }

    private static String stopped(NodeView node) {
        if (node.task().isPresent() && node.task().get().failure().isPresent()) {
            switch (node.task().get().kind()) {
                case INITDB:
                    return node.bootstrap() == NodeView.Bootstrap.COMMAND ? "custom bootstrap failed" : "initdb failed";
                case START_PRIMARY:
                case START_REPLICA:
                    return "start failed";
                case RESTART_PRIMARY:
                case RESTART_REPLICA:
                    return "restart failed";
                case STOP:
                    return "stop failed";
                default:
                    break;
            }
        }
        boolean crashed =
                node.postgres().control().map(c -> c.crashedAsPrimary()).orElse(false)
                        && !node.postgres().standbySignal();
        return crashed ? "crashed" : "stopped";
    }

    /** Returns the role to publish. A primary that is in single-user crash recovery or pg_rewind is "demoted". */
    private static Role role(NodeView node) {
        Role role = role(node.postgres());
        return role == Role.PRIMARY && !node.mayBeWritable() ? Role.DEMOTED : role;
    }

    public static Role role(PostgresView pg) {
        // A directory with unrelated files also counts as uninitialized, so that other nodes can still bootstrap.
        if (pg.dataDir() == DataDir.EMPTY || pg.dataDir() == DataDir.UNFINISHED || pg.dataDir() == DataDir.INVALID) {
            return Role.UNINITIALIZED;
        }
        // Report an interrupted clone as a replica: it may be the only copy of the data, and this role stops the other
        // nodes from bootstrapping a new cluster.
        if (pg.dataDir() == DataDir.INTERRUPTED) {
            return Role.REPLICA;
        }
        // An unresponsive server may accept writes until pg_control shows a clean shutdown. Publish it as primary,
        // because other members rely on the member key when they get no answer.
        boolean shutDown = pg.control().map(c -> c.cleanlyShutDown()).orElse(false);
        boolean mayAcceptWrites = pg.mayBeWritable() && !shutDown;
        if (pg.isPrimary() || mayAcceptWrites) {
            return Role.PRIMARY;
        }
        return pg.isReplica() || pg.standbySignal() ? Role.REPLICA : Role.DEMOTED;
    }

    /**
     * Returns the tags to publish. Built-in tags that are false are omitted, except that nofailover and nosync are kept
     * if failover_priority or sync_priority, respectively, is set.
     */
    public static Map<String, Object> published(Tags tags) {
        Map<String, Object> published = new LinkedHashMap<>();
        tags.all().forEach((name, value) -> {
            boolean known = java.util.Set.of("clonefrom", "nofailover", "noloadbalance", "nosync", "nostream")
                    .contains(name);
            boolean accompaniesFailoverPriority =
                    name.equals("nofailover") && tags.all().containsKey("failover_priority");
            boolean accompaniesSyncPriority =
                    name.equals("nosync") && tags.all().containsKey("sync_priority");
            boolean shown = !known
                    || org.pgregent.core.model.Conversions.bool(value).orElse(false)
                    || accompaniesFailoverPriority
                    || accompaniesSyncPriority;
            if (shown) {
                published.put(name, value);
            }
        });
        return published;
    }
}
