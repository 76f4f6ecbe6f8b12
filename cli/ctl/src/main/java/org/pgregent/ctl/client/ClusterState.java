package org.pgregent.ctl.client;

import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The result of {@code GET /cluster}. {@code initialize} is the system identifier, or "" during bootstrap. */
public record ClusterState(
        String scope,
        Optional<Integer> group,
        Optional<String> initialize,
        List<Member> members,
        boolean paused,
        Optional<Switchover> planned) {

    public ClusterState {
        members = List.copyOf(members);
    }

    public record Switchover(String at, Optional<String> from, Optional<String> to) {}

    public static ClusterState of(
            String scope, Optional<Integer> group, Optional<String> initialize, Map<String, Object> document) {
        List<Member> members = new ArrayList<>();
        if (document.get("members") instanceof List<?> list) {
            for (Object item : list) {
                if (item instanceof Map<?, ?> map && map.get("name") != null) {
                    members.add(new Member(withStringKeys(map)));
                }
            }
        }
        return new ClusterState(
                scope,
                group,
                initialize,
                members,
                Boolean.TRUE.equals(document.get("pause")),
                document.get("scheduled_switchover") instanceof Map<?, ?> plan && plan.get("at") != null
                        ? Optional.of(
                                new Switchover(plan.get("at").toString(), text(plan.get("from")), text(plan.get("to"))))
                        : Optional.empty());
    }

    private static Optional<String> text(Object value) {
        return Optional.ofNullable(value).map(Object::toString);
    }

    public static Map<String, Object> withStringKeys(Map<?, ?> map) {
        Map<String, Object> copy = new LinkedHashMap<>();
        map.forEach((key, value) -> copy.put(String.valueOf(key), value));
        return copy;
    }

    public Optional<Member> leader() {
        return members.stream().filter(Member::leads).findFirst();
    }

    public Optional<Member> member(String name) {
        return members.stream().filter(member -> member.name().equals(name)).findFirst();
    }

    /** Returns all members, the leader first, because it is the preferred target of REST requests. */
    public List<Member> leaderFirst() {
        List<Member> sorted = new ArrayList<>();
        leader().ifPresent(sorted::add);
        members.stream().filter(member -> !member.leads()).forEach(sorted::add);
        return sorted;
    }
}
