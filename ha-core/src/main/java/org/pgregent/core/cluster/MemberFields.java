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

/** The object a node publishes about itself, its fields in the order others write them. */
public final class MemberFields {

    private static final DateTimeFormatter SECONDS =
            DateTimeFormatter.ofPattern("yyyy-MM-dd HH:mm:ss", Locale.ROOT).withZone(ZoneOffset.UTC);
    private static final DateTimeFormatter MICROS = DateTimeFormatter.ofPattern(
                    "yyyy-MM-dd HH:mm:ss.SSSSSS", Locale.ROOT)
            .withZone(ZoneOffset.UTC);

    /** Where others reach this node. */
    public record Addresses(String connUrl, Optional<String> proxyUrl, String apiUrl) {}

    private final Supplier<Addresses> addresses;
    private final String ownVersion;

    /**
     * @param addresses as they are at the moment
     * @param ownVersion of pgregent; a field of our own beside Patroni's version
     */
    public MemberFields(Supplier<Addresses> addresses, String ownVersion) {
        this.addresses = addresses;
        this.ownVersion = ownVersion;
    }

    /** @param mayBecomePrimary this node has the leader key, and its PostgreSQL is about to be made primary */
    public Map<String, Object> of(
            NodeView node, boolean mayBecomePrimary, Optional<RestartPlan> plannedRestart, boolean paused) {
        PostgresView pg = node.postgres();
        String state = state(node);
        Map<String, Object> fields = new LinkedHashMap<>();
        Addresses now = addresses.get();
        fields.put("conn_url", now.connUrl());
        fields.put("api_url", now.apiUrl());
        fields.put("state", state);
        boolean promoted = !pg.isPrimary() && mayBecomePrimary || pg.isReplica() && node.promotionAsked();
        fields.put("role", promoted ? MemberView.PROMOTED : role(node).word());
        fields.put("version", ClusterLayout.CONTRACT_VERSION);
        now.proxyUrl().ifPresent(url -> fields.put("proxy_url", url));
        if (pg.isPrimary() && !checkpointed(pg)) {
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
        boolean quiet = node.runningTask()
                .map(t -> t.kind() != TaskKind.PROMOTE
                        && t.kind() != TaskKind.PRE_PROMOTE
                        && !t.kind().leavesItRunning())
                .orElse(false);
        if (!quiet) {
            positions(pg, fields);
        }
        plannedRestart.ifPresent(plan -> fields.put("scheduled_restart", scheduledRestart(plan)));
        if (paused) {
            fields.put("pause", true);
        }
        fields.put("regent_version", ownVersion);
        return fields;
    }

    /** Microseconds only where there are any, as others write it. */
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

    /** The control file tells the new timeline only after the first checkpoint on it. */
    private static boolean checkpointed(PostgresView pg) {
        return pg.control()
                .map(c -> pg.wal().timeline().map(c.timeline()::equals).orElse(true))
                .orElse(true);
    }

    /** The state as Patroni words it. */
    public static String state(NodeView node) {
        Optional<TaskKind> task = node.runningTask().map(t -> t.kind());
        if (task.isPresent()) {
            switch (task.get()) {
                case INITDB:
                    return node.bootstrap() == NodeView.Bootstrap.COMMAND
                            ? byCommand(node.postgres())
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

    /** After the command, a server that only the agent can reach recovers what was restored. */
    private static String byCommand(PostgresView pg) {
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

    /** The same, but a server that recovers with the door shut is no primary, though its folder says so. */
    private static Role role(NodeView node) {
        Role role = role(node.postgres());
        return role == Role.PRIMARY && !node.mayBeWritable() ? Role.DEMOTED : role;
    }

    /** The role that others read in the store. */
    public static Role role(PostgresView pg) {
        // A folder full of something else has no cluster in it either; who says otherwise keeps the others from making
        // one.
        if (pg.dataDir() == DataDir.EMPTY || pg.dataDir() == DataDir.UNFINISHED || pg.dataDir() == DataDir.INVALID) {
            return Role.UNINITIALIZED;
        }
        // It may be the only copy there is; so the others must not make a new cluster.
        if (pg.dataDir() == DataDir.INTERRUPTED) {
            return Role.REPLICA;
        }
        // One that says nothing may write until its control file tells of the end; the others go by this record then.
        boolean ended = pg.control().map(c -> c.cleanlyShutDown()).orElse(false);
        if (pg.isPrimary() || pg.mayBeWritable() && !ended) {
            return Role.PRIMARY;
        }
        return pg.isReplica() || pg.standbySignal() ? Role.REPLICA : Role.DEMOTED;
    }

    /** The known booleans only when true, or when the number that stands for them is given; all others always. */
    public static Map<String, Object> published(Tags tags) {
        Map<String, Object> published = new LinkedHashMap<>();
        tags.all().forEach((name, value) -> {
            boolean known = java.util.Set.of("clonefrom", "nofailover", "noloadbalance", "nosync", "nostream")
                    .contains(name);
            boolean shown = !known
                    || org.pgregent.core.model.Conversions.bool(value).orElse(false)
                    || name.equals("nofailover") && tags.all().containsKey("failover_priority")
                    || name.equals("nosync") && tags.all().containsKey("sync_priority");
            if (shown) {
                published.put(name, value);
            }
        });
        return published;
    }
}
