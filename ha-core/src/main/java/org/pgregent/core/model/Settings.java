package org.pgregent.core.model;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.pgregent.core.model.PostgresView.Slot;

/**
 * The parsed dynamic configuration. An invalid value is replaced by its default and produces a warning.
 *
 * @param replicaStartTimeout {@code pg_ctl_timeout}: how long to wait for a standby to start
 * @param primaryRaceBackoff how long standbys delay the election after the leader is lost, while its WAL still arrives
 * @param manageSynchronizedStandbySlots whether consumers of failover slots wait for the synchronous standbys
 */
public record Settings(
        Duration ttl,
        Duration loopWait,
        Duration retryTimeout,
        long maximumLagOnFailover,
        Duration primaryStartTimeout,
        Duration replicaStartTimeout,
        boolean paused,
        boolean failsafeMode,
        boolean usePgRewind,
        boolean useSlots,
        Duration memberSlotsTtl,
        int maxTimelinesHistory,
        boolean removeDataOnRewindFailure,
        boolean removeDataOnDivergence,
        PermanentSlots permanentSlots,
        List<Map<?, ?>> ignoreSlots,
        Duration primaryRaceBackoff,
        SyncSettings sync,
        boolean manageSynchronizedStandbySlots,
        Optional<StandbyCluster> standbyCluster,
        PostgresSettings postgres,
        List<String> warnings) {

    public static final Duration CONTRACT_SHORTEST_TTL = Duration.ofSeconds(20);

    /** Parses the configuration. The minimum retry_timeout is 3 s, or 1 s if {@code shortestTtl} is below 20 s. */
    public static Settings from(DynamicConfig config, Duration shortestTtl) {
        return new Reader(config, shortestTtl).read();
    }

    public static Optional<String> rejectionReason(DynamicConfig config) {
        return DynamicChecks.rejectionReason(config);
    }

    public Settings {
        ignoreSlots = List.copyOf(ignoreSlots);
        warnings = List.copyOf(warnings);
    }

    /** Returns the first timeout of a status query. It rises towards retry_timeout while members answer too late. */
    public Duration memberTimeout() {
        return Duration.ofMillis(Math.max(1000, retryTimeout.toMillis() / 5));
    }

    public Role leadersRole() {
        return standbyCluster.isPresent() ? Role.STANDBY_LEADER : Role.PRIMARY;
    }

    /** Returns the role of a node whose PostgreSQL has the given role: the leader of a standby cluster has its own. */
    public Role roleOf(Role postgres, boolean leads) {
        return postgres == Role.REPLICA && leads && standbyCluster.isPresent() ? Role.STANDBY_LEADER : postgres;
    }

    /**
     * Returns the PostgreSQL settings for this node's place in the cluster. synchronous_standby_names is derived from
     * the /sync key, and stays set after synchronous_mode is turned off, until that key is deleted.
     */
    public PostgresSettings postgresIn(ClusterView cluster, NodeView node) {
        LogicalSlots slots = LogicalSlots.of(cluster, this);
        boolean synchronizes = slots.areSynchronizedTo(cluster, node);
        PostgresSettings own = postgres.with(new PostgresSettings.Replication(
                standbyCluster,
                standbyCluster.isPresent() && cluster.isLeader(node.name()),
                synchronizes || slots.needFeedbackFrom(cluster, node),
                synchronizes,
                manageSynchronizedStandbySlots && useSlots));
        Optional<SyncView> key = cluster.activeSync();
        if (!sync.isOn() && key.isEmpty()) {
            return own;
        }
        StandbyNames names = key.orElseGet(() -> SyncView.of(Map.of())).minimalStandbyNames(sync);
        return own.with(new PostgresSettings.Synchronous(names, false, sync.strict(), key));
    }

    public boolean ignoresSlot(Slot slot) {
        Map<String, String> properties = new TreeMap<>();
        properties.put("name", slot.name());
        properties.put("type", slot.physical() ? "physical" : "logical");
        slot.logical().ifPresent(logical -> {
            properties.put("database", logical.database());
            properties.put("plugin", logical.plugin());
        });
        return ignoreSlots.stream().anyMatch(entry -> Stream.of("name", "type", "database", "plugin")
                .allMatch(property -> {
                    Object given = entry.get(property);
                    return given == null || given.toString().equals(properties.get(property));
                }));
    }

    private static final class Reader {

        private final Map<String, Object> document;
        private final Map<String, Object> postgresql;
        private final DynamicConfig config;
        private final long ttlMin;
        private final List<String> warnings = new ArrayList<>();

        Reader(DynamicConfig config, Duration shortestTtl) {
            this.config = config;
            this.document = config.document();
            this.postgresql = config.section("postgresql");
            this.ttlMin = shortestTtl.toSeconds();
        }

        Settings read() {
            warnings.addAll(DynamicChecks.warnings(config));
            long loopWait = within(NumberKey.LOOP_WAIT.atLeast(1));
            long retryTimeout =
                    within(NumberKey.RETRY_TIMEOUT.atLeast(ttlMin < CONTRACT_SHORTEST_TTL.toSeconds() ? 1 : 3));
            long ttl = within(NumberKey.TTL.atLeast(ttlMin));
            if (loopWait + 2 * retryTimeout > ttl) {
                long configuredLoopWait = loopWait;
                long configuredRetryTimeout = retryTimeout;
                if (1 + 2 * retryTimeout > ttl) {
                    loopWait = 1;
                    retryTimeout = (ttl - 1) / 2;
                } else {
                    loopWait = ttl - 2 * retryTimeout;
                }
                warnings.add(("loop_wait %d + 2 * retry_timeout %d is above ttl %d,"
                                + " so a slow DCS could make a healthy leader lose its lease;"
                                + " using loop_wait %d and retry_timeout %d."
                                + " Raise ttl, or lower loop_wait or retry_timeout.")
                        .formatted(configuredLoopWait, configuredRetryTimeout, ttl, loopWait, retryTimeout));
            }
            return new Settings(
                    Duration.ofSeconds(ttl),
                    Duration.ofSeconds(loopWait),
                    Duration.ofSeconds(retryTimeout),
                    within(NumberKey.MAXIMUM_LAG_ON_FAILOVER),
                    Duration.ofSeconds(within(orOldName(NumberKey.PRIMARY_START_TIMEOUT))),
                    Duration.ofSeconds(within(postgresql, NumberKey.PG_CTL_TIMEOUT)),
                    FlagKey.PAUSE.in(document),
                    FlagKey.FAILSAFE_MODE.in(document),
                    FlagKey.USE_PG_REWIND.in(postgresql),
                    FlagKey.USE_SLOTS.in(postgresql),
                    memberSlotsTtl(),
                    (int) within(NumberKey.MAX_TIMELINES_HISTORY),
                    FlagKey.REMOVE_ON_REWIND_FAILURE.in(postgresql),
                    FlagKey.REMOVE_ON_DIVERGED_TIMELINES.in(postgresql),
                    PermanentSlots.of(config),
                    ignoreSlots(),
                    Duration.ofSeconds(within(NumberKey.PRIMARY_RACE_BACKOFF)),
                    sync(),
                    FlagKey.MANAGE_SYNCHRONIZED_STANDBY_SLOTS.in(document),
                    StandbyCluster.of(config),
                    postgres(),
                    warnings);
        }

        private SyncSettings sync() {
            return new SyncSettings(
                    SyncSettings.Mode.of(config),
                    FlagKey.SYNCHRONOUS_MODE_STRICT.in(document),
                    (int) within(NumberKey.SYNCHRONOUS_NODE_COUNT),
                    within(NumberKey.MAXIMUM_LAG_ON_SYNCNODE),
                    Optional.of(Duration.ofSeconds(within(orOldName(NumberKey.PRIMARY_STOP_TIMEOUT)))));
        }

        private Duration memberSlotsTtl() {
            NumberKey key = NumberKey.MEMBER_SLOTS_TTL;
            Object value = document.get(key.name());
            Optional<Long> seconds = Optional.ofNullable(value)
                    .flatMap(given -> Conversions.integer(given, "s"))
                    .filter(s -> s >= key.min() && s <= key.max());
            if (value != null && seconds.isEmpty()) {
                warnings.add("%s is '%s', not a duration such as 30min; using %smin."
                        .formatted(key.path(), value, key.fallback() / 60));
            }
            return Duration.ofSeconds(seconds.orElse(key.fallback()));
        }

        private List<Map<?, ?>> ignoreSlots() {
            List<Map<?, ?>> entries = new ArrayList<>();
            if (document.get("ignore_slots") instanceof List<?> list) {
                for (Object entry : list) {
                    if (entry instanceof Map<?, ?> map) {
                        entries.add(map);
                    }
                }
            }
            return entries;
        }

        private PostgresSettings postgres() {
            TreeMap<String, String> parameters = new TreeMap<>();
            if (postgresql.get("parameters") instanceof Map<?, ?> given) {
                given.forEach((name, value) -> {
                    if (value != null) {
                        parameters.put(name.toString().toLowerCase(Locale.ROOT), value.toString());
                    }
                });
            } else if (postgresql.get("parameters") != null) {
                warnings.add("postgresql.parameters is not a mapping of names to values; it is ignored.");
            }
            List<String> hba = new ArrayList<>();
            if (postgresql.get("pg_hba") instanceof List<?> lines) {
                lines.stream().filter(Objects::nonNull).forEach(line -> hba.add(line.toString()));
            }
            Map<String, Object> rest = new TreeMap<>(postgresql);
            rest.remove("parameters");
            rest.remove("pg_hba");
            return new PostgresSettings(parameters, rest, hba);
        }

        private NumberKey orOldName(NumberKey key) {
            return document.containsKey(key.name()) ? key : key.oldName();
        }

        private long within(NumberKey key) {
            return within(document, key);
        }

        private long within(Map<String, Object> section, NumberKey key) {
            Object value = section.get(key.name());
            long number = key.in(section);
            if (value == null) {
                return number;
            }
            if (Conversions.integer(value, "").isEmpty()) {
                warnings.add(key.path() + " is '" + value + "', not a whole number; using " + number + ".");
            } else if (number < key.min()) {
                warnings.add(key.path() + " is " + number + ", below the minimum; using " + key.min() + ".");
                return key.min();
            } else if (number > key.max()) {
                warnings.add(key.path() + " is " + number + ", above the maximum; using " + key.max() + ".");
                return key.max();
            }
            return number;
        }
    }

    /** Returns the timeout for starting the primary: primary_start_timeout, or one minute if that is zero. */
    public Duration startTimeout() {
        return primaryStartTimeout.isZero() ? Duration.ofMinutes(1) : primaryStartTimeout;
    }
}
