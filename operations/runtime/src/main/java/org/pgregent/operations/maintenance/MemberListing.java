package org.pgregent.operations.maintenance;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.pgregent.admin.model.ClusterMembers;
import org.pgregent.admin.model.MemberStatus;
import org.pgregent.core.cluster.ClusterJson;
import org.pgregent.core.model.ClusterView;

/** Converts the members of Patroni's GET /cluster to records. It does no I/O. */
public final class MemberListing {
    private MemberListing() {}

    public static ClusterMembers of(ClusterView cluster, String scope) {
        return of(scope, ClusterJson.isPaused(cluster), ClusterJson.members(cluster));
    }

    public static ClusterMembers of(String scope, boolean paused, List<Map<String, Object>> members) {
        return new ClusterMembers(
                scope, paused, members.stream().map(MemberListing::member).toList());
    }

    private static MemberStatus member(Map<String, Object> fields) {
        MemberStatus.Role role = Stream.of(MemberStatus.Role.values())
                .filter(known -> known.name().equalsIgnoreCase(String.valueOf(fields.get("role"))))
                .findFirst()
                .orElse(MemberStatus.Role.REPLICA);
        Map<String, Object> tags = new TreeMap<>();
        if (fields.get("tags") instanceof Map<?, ?> given) {
            given.forEach((name, value) -> tags.put(String.valueOf(name), value));
        }
        return new MemberStatus(
                text(fields, "name").orElseThrow(),
                role,
                text(fields, "state").orElse("unknown"),
                text(fields, "api_url"),
                text(fields, "host"),
                number(fields, "port").map(Long::intValue),
                number(fields, "timeline"),
                number(fields, "lag"),
                Boolean.TRUE.equals(fields.get("pending_restart")),
                tags);
    }

    private static Optional<String> text(Map<String, Object> fields, String name) {
        return Optional.ofNullable(fields.get(name)).map(Object::toString);
    }

    private static Optional<Long> number(Map<String, Object> fields, String name) {
        return fields.get(name) instanceof Number number ? Optional.of(number.longValue()) : Optional.empty();
    }
}
