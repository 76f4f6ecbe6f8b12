package org.pgregent.core.cluster;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Conversions;
import org.pgregent.core.model.HistoryEntry;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.model.Versioned;

/** Builds the responses to {@code GET /cluster} and {@code GET /history}. Has no side effects. */
public final class ClusterJson {

    private static final List<String> COPIED =
            List.of("timeline", "pending_restart", "pending_restart_reason", "scheduled_restart", "tags");

    private ClusterJson() {}

    public static Map<String, Object> of(ClusterView cluster, String scope) {
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("members", members(cluster));
        if (isPaused(cluster)) {
            json.put("pause", true);
        }
        scheduledSwitchover(cluster).ifPresent(plan -> json.put("scheduled_switchover", plan));
        json.put("scope", scope);
        return json;
    }

    public static List<Map<String, Object>> members(ClusterView cluster) {
        return cluster.members().stream()
                .sorted(Comparator.comparing(MemberView::name))
                .map(member -> member(member, cluster))
                .toList();
    }

    public static boolean isPaused(ClusterView cluster) {
        return configured(cluster, "pause").flatMap(Conversions::bool).orElse(false);
    }

    private static Map<String, Object> member(MemberView member, ClusterView cluster) {
        boolean leads =
                cluster.leader().map(l -> l.name().equals(member.name())).orElse(false);
        Map<String, Object> json = new LinkedHashMap<>();
        json.put("name", member.name().value());
        String role = leads ? leader(cluster) : follower(member, cluster);
        json.put("role", role);
        json.put(
                "state",
                role.equals("leader")
                        ? member.state()
                        : member.replicationState().orElse(member.state()));
        member.apiUrl().ifPresent(url -> json.put("api_url", url));
        Optional<Upstream> address = member.asUpstream();
        address.ifPresent(at -> {
            json.put("host", at.host());
            json.put("port", at.addresses().get(0).port());
        });
        COPIED.stream()
                .filter(member.fields()::containsKey)
                .forEach(key -> json.put(key, member.fields().get(key)));
        if (!leads) {
            Lsn leader = cluster.optime().orElse(Lsn.ZERO);
            position(json, "receive_", member.received(), leader);
            position(json, "replay_", member.replayed(), leader);
            position(json, "", member.position(), leader);
        }
        return json;
    }

    private static String leader(ClusterView cluster) {
        return cluster.isStandbyCluster() ? "standby_leader" : "leader";
    }

    private static String follower(MemberView member, ClusterView cluster) {
        SyncSettings.Mode mode = cluster.syncMode();
        boolean listed =
                cluster.activeSync().filter(sync -> sync.isVoter(member.name())).isPresent();
        return listed && mode != SyncSettings.Mode.OFF ? mode.standbyRole() : "replica";
    }

    private static Optional<Object> configured(ClusterView cluster, String key) {
        return cluster.config().map(config -> config.value().document().get(key));
    }

    /** Adds the lag and lsn fields in Patroni's order: lag first if the position is known, otherwise lsn first. */
    private static void position(Map<String, Object> json, String prefix, Optional<Lsn> position, Lsn leader) {
        if (position.isPresent()) {
            json.put(prefix + "lag", position.get().behind(leader));
            json.put(prefix + "lsn", position.get().toString());
        } else {
            json.put(prefix + "lsn", "unknown");
            json.put(prefix + "lag", "unknown");
        }
    }

    private static Optional<Map<String, Object>> scheduledSwitchover(ClusterView cluster) {
        return cluster.failover()
                .map(Versioned::value)
                .filter(request -> request.scheduledAt().isPresent())
                .map(request -> {
                    Map<String, Object> plan = new LinkedHashMap<>();
                    plan.put("at", request.scheduledAt().get());
                    request.leader().ifPresent(from -> plan.put("from", from));
                    request.candidate().ifPresent(to -> plan.put("to", to));
                    return plan;
                });
    }

    public static List<Object> history(ClusterView cluster) {
        List<Object> lines = new ArrayList<>();
        for (HistoryEntry entry : cluster.history().map(Versioned::value).orElse(List.of())) {
            List<Object> line = new ArrayList<>(
                    List.of(entry.timeline().number(), entry.switchPoint().bytes(), entry.reason()));
            entry.timestamp().ifPresent(line::add);
            entry.newLeader().ifPresent(line::add);
            lines.add(line);
        }
        return lines;
    }
}
