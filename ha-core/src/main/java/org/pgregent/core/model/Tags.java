package org.pgregent.core.model;

import java.util.Collections;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;

public record Tags(Map<String, Object> all) {

    public static final Tags NONE = new Tags(Map.of());

    public Tags {
        all = Collections.unmodifiableMap(new LinkedHashMap<>(all));
    }

    /** Whether the node must not be promoted. The nofailover tag takes precedence over failover_priority. */
    public boolean noFailover() {
        return FlagKey.NOFAILOVER.givenIn(all).orElseGet(() -> NumberKey.FAILOVER_PRIORITY.in(all) <= 0);
    }

    /** Returns failover_priority. A node with priority 0 can still be promoted if it sets nofailover: false. */
    public long failoverPriority() {
        return noFailover() ? 0 : Math.max(0, NumberKey.FAILOVER_PRIORITY.in(all));
    }

    /** Whether the node must not be a synchronous standby. The nosync tag takes precedence over sync_priority. */
    public boolean noSync() {
        return FlagKey.NOSYNC.givenIn(all).orElseGet(() -> syncPriority() <= 0);
    }

    public long syncPriority() {
        return NumberKey.SYNC_PRIORITY.in(all);
    }

    public Tags withNoFailover() {
        Map<String, Object> more = new LinkedHashMap<>(all);
        more.put(FlagKey.NOFAILOVER.name(), true);
        more.put(NumberKey.FAILOVER_PRIORITY.name(), 0);
        return new Tags(more);
    }

    public Tags withNoSync() {
        Map<String, Object> more = new LinkedHashMap<>(all);
        more.put(FlagKey.NOSYNC.name(), true);
        more.put(NumberKey.SYNC_PRIORITY.name(), 0);
        return new Tags(more);
    }

    /**
     * Returns the tags of a node that may be rebooted. It gets no reads, and loses an election against an equal
     * standby. It can still be promoted, so that the cluster is never left without a primary.
     */
    Tags withMaintenance() {
        Map<String, Object> more = new LinkedHashMap<>(all);
        more.put(MaintenanceMarks.KEY, true);
        more.put(FlagKey.NOLOADBALANCE.name(), true);
        more.put(FlagKey.NOFAILOVER.name(), noFailover());
        more.put(NumberKey.FAILOVER_PRIORITY.name(), 0);
        return new Tags(more);
    }

    public boolean inMaintenance() {
        return "true".equals(String.valueOf(all.get(MaintenanceMarks.KEY)));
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
