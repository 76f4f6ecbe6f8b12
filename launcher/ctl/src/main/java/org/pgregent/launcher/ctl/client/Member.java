package org.pgregent.launcher.ctl.client;

import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.Conversions;

/** A cluster member, with its fields from the REST endpoint {@code /cluster}. */
public record Member(Map<String, Object> fields) {

    public String name() {
        return text("name").orElse("");
    }

    public String role() {
        return text("role").orElse("replica");
    }

    public boolean leads() {
        return role().equals("leader") || role().equals("standby_leader");
    }

    public Optional<String> host() {
        return text("host");
    }

    public long port() {
        return number("port").orElse(5432L);
    }

    public Optional<Long> number(String field) {
        return fields.get(field) instanceof Number n ? Optional.of(n.longValue()) : Optional.empty();
    }

    public Optional<String> text(String field) {
        return Optional.ofNullable(fields.get(field)).map(Object::toString);
    }

    /** Returns the base URL of the member's REST API. */
    public Optional<String> api() {
        return text("api_url").map(url -> url.replaceFirst("/patroni/?$", ""));
    }

    public Map<String, Object> tags() {
        return map("tags");
    }

    public Map<String, Object> map(String field) {
        return fields.get(field) instanceof Map<?, ?> map ? ClusterState.withStringKeys(map) : Map.of();
    }

    /** Returns whether the tags allow promotion. {@code nofailover} takes precedence over {@code failover_priority}. */
    public boolean mayLead() {
        Object noFailover = tags().get("nofailover");
        if (noFailover != null) {
            return !Conversions.bool(noFailover).orElse(false);
        }
        Object priority = tags().get("failover_priority");
        return priority == null
                || Conversions.integer(priority, "").map(n -> n > 0).orElse(true);
    }
}
