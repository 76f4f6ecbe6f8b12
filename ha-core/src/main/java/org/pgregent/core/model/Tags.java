package org.pgregent.core.model;

import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;

/** A node's tags: the known ones interpreted, all of them kept as they were written. */
public record Tags(Map<String, Object> all) {

    public static final Tags NONE = new Tags(Map.of());

    public Tags {
        all = Collections.unmodifiableMap(new LinkedHashMap<>(all));
    }

    /** Given both, the boolean wins over the priority. */
    public boolean noFailover() {
        return FlagKey.NOFAILOVER.givenIn(all).orElseGet(() -> NumberKey.FAILOVER_PRIORITY.in(all) <= 0);
    }

    /** With {@code nofailover: false} a node of priority 0 may lead, but stands back behind all others. */
    public long failoverPriority() {
        return noFailover() ? 0 : Math.max(0, NumberKey.FAILOVER_PRIORITY.in(all));
    }

    /** Given both, the boolean wins over the priority. */
    public boolean noSync() {
        return FlagKey.NOSYNC.givenIn(all).orElseGet(() -> syncPriority() <= 0);
    }

    public long syncPriority() {
        return NumberKey.SYNC_PRIORITY.in(all);
    }

    /** As a node publishes them while it cannot be a synchronous standby. */
    public Tags withNoSync() {
        Map<String, Object> more = new LinkedHashMap<>(all);
        more.put(FlagKey.NOSYNC.name(), true);
        more.put(NumberKey.SYNC_PRIORITY.name(), 0);
        return new Tags(more);
    }

    public boolean noLoadBalance() {
        return FlagKey.NOLOADBALANCE.in(all);
    }

    public boolean cloneFrom() {
        return FlagKey.CLONEFROM.in(all);
    }

    public boolean noStream() {
        return FlagKey.NOSTREAM.in(all);
    }

    public Optional<String> replicateFrom() {
        return Optional.ofNullable(all.get("replicatefrom"))
                .map(Object::toString)
                .filter(s -> !s.isEmpty());
    }
}
