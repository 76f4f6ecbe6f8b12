package org.pgregent.core.model;

import java.util.Map;
import java.util.Optional;

/** An integer key of the dynamic configuration or the tags. The launcher's schema is built from these constants. */
public record NumberKey(String path, long fallback, long min, long max) {

    /** The maximum duration, about 30 years. The sum of a few such values in nanoseconds still fits in a long. */
    public static final long MAX_SECONDS = 1_000_000_000;

    public static final NumberKey TTL = new NumberKey("ttl", 30, 1, MAX_SECONDS);
    public static final NumberKey LOOP_WAIT = new NumberKey("loop_wait", 10, 0, MAX_SECONDS);
    public static final NumberKey RETRY_TIMEOUT = new NumberKey("retry_timeout", 10, 0, MAX_SECONDS);
    public static final NumberKey PRIMARY_RACE_BACKOFF = new NumberKey("primary_race_backoff", 0, 0, MAX_SECONDS);
    public static final NumberKey MAXIMUM_LAG_ON_FAILOVER =
            new NumberKey("maximum_lag_on_failover", 1_048_576, 0, Long.MAX_VALUE);
    public static final NumberKey MAXIMUM_LAG_ON_SYNCNODE =
            new NumberKey("maximum_lag_on_syncnode", -1, -1, Long.MAX_VALUE);
    public static final NumberKey MAX_TIMELINES_HISTORY =
            new NumberKey("max_timelines_history", 0, 0, Integer.MAX_VALUE);
    public static final NumberKey PRIMARY_START_TIMEOUT = new NumberKey("primary_start_timeout", 300, 0, MAX_SECONDS);
    public static final NumberKey PRIMARY_STOP_TIMEOUT = new NumberKey("primary_stop_timeout", 0, 0, MAX_SECONDS);
    public static final NumberKey SYNCHRONOUS_NODE_COUNT =
            new NumberKey("synchronous_node_count", 1, 0, Integer.MAX_VALUE);
    public static final NumberKey MEMBER_SLOTS_TTL = new NumberKey("member_slots_ttl", 1800, 0, MAX_SECONDS);
    public static final NumberKey PG_CTL_TIMEOUT = new NumberKey("postgresql.pg_ctl_timeout", 60, 0, 86_400);
    public static final NumberKey RESTORE_COMMAND_TIMEOUT =
            new NumberKey("postgresql.restore_command_timeout", 0, 0, 86_400);
    public static final NumberKey FAILOVER_PRIORITY =
            new NumberKey("tags.failover_priority", 1, Integer.MIN_VALUE, Integer.MAX_VALUE);
    public static final NumberKey SYNC_PRIORITY =
            new NumberKey("tags.sync_priority", 1, Integer.MIN_VALUE, Integer.MAX_VALUE);

    public String name() {
        return path.substring(path.indexOf('.') + 1);
    }

    /** Returns this key under the name that it had before Patroni 3, with "master" instead of "primary". */
    public NumberKey oldName() {
        return new NumberKey(path.replace("primary", "master"), fallback, min, max);
    }

    NumberKey atLeast(long floor) {
        return new NumberKey(path, fallback, floor, max);
    }

    /** Returns this key's value without a range check, or the default if it is missing or not a number. */
    public long in(Map<String, Object> section) {
        return Optional.ofNullable(section.get(name()))
                .flatMap(value -> Conversions.integer(value, ""))
                .orElse(fallback);
    }
}
