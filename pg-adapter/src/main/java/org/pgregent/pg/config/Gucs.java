package org.pgregent.pg.config;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.function.Consumer;
import java.util.function.IntFunction;
import java.util.function.Predicate;
import org.pgregent.core.model.Conversions;
import org.pgregent.pg.process.PgVersions;

/**
 * The server parameters that the agent controls. Their values come from the dynamic configuration or a default, never
 * from the local configuration, because a standby with lower limits than its primary stops replaying WAL.
 */
public final class Gucs {

    private record Controlled(String name, IntFunction<String> fallback, Predicate<String> accepted) {
        Controlled(String name, String fallback, Predicate<String> accepted) {
            this(name, major -> fallback, accepted);
        }
    }

    private static final List<Controlled> FROM_DYNAMIC = List.of(
            new Controlled("max_connections", "100", atLeast(25)),
            new Controlled(
                    "max_locks_per_transaction",
                    major -> PgVersions.DOUBLED_MAX_LOCKS.isIn(major) ? "128" : "64",
                    atLeast(32)),
            new Controlled("max_worker_processes", "8", atLeast(2)),
            new Controlled("max_prepared_transactions", "0", atLeast(0)),
            new Controlled("max_wal_senders", "10", atLeast(3)),
            new Controlled("max_replication_slots", "10", atLeast(4)),
            new Controlled("wal_level", "hot_standby", Gucs::isWalLevel),
            new Controlled("track_commit_timestamp", "off", value -> Conversions.bool(value)
                    .isPresent()),
            new Controlled(
                    "wal_log_hints", "on", value -> Conversions.bool(value).isPresent()),
            new Controlled("hot_standby", "on", value -> Conversions.bool(value).equals(Optional.of(true))));

    private static final Set<String> NEVER_SETTABLE = Set.of("listen_addresses", "port", "cluster_name");
    private static final Set<String> WAL_KEEP = Set.of("wal_keep_size", "wal_keep_segments");

    /** Parameters that must not be lower on a standby than on its primary, with their pg_controldata labels. */
    public static final Map<String, String> IN_CONTROL_FILE = Map.of(
            "max_connections", "max_connections setting",
            "max_prepared_transactions", "max_prepared_xacts setting",
            "max_locks_per_transaction", "max_locks_per_xact setting",
            "max_worker_processes", "max_worker_processes setting",
            "max_wal_senders", "max_wal_senders setting");

    private Gucs() {}

    public static Set<String> onCommandLine() {
        Set<String> names = new java.util.TreeSet<>(NEVER_SETTABLE);
        FROM_DYNAMIC.forEach(guc -> names.add(guc.name()));
        return names;
    }

    /** Returns the command-line parameters. An invalid value is replaced by its default, with a warning. */
    public static SortedMap<String, String> controlled(
            Map<String, String> dynamic, PgConfig config, int major, Consumer<String> warn) {
        SortedMap<String, String> values = new TreeMap<>();
        for (Controlled guc : FROM_DYNAMIC) {
            String value = dynamic.get(guc.name());
            String fallback = guc.fallback().apply(major);
            boolean accepted = value != null && guc.accepted().test(value);
            if (value != null && !accepted) {
                warn.accept(defaulting(guc.name(), value, fallback));
            }
            values.put(guc.name(), accepted ? value : fallback);
        }
        values.computeIfPresent("wal_level", (name, level) -> rendered(level));
        values.put("listen_addresses", String.join(",", config.network().listen()));
        values.put("port", Integer.toString(config.network().port()));
        values.put("cluster_name", config.scope());
        return values;
    }

    /** Resets each parameter to its value in {@code former}, except listen_addresses, port and cluster_name. */
    static SortedMap<String, String> reverted(Map<String, String> commandLine, Map<String, String> former) {
        SortedMap<String, String> values = new TreeMap<>(commandLine);
        values.replaceAll((name, value) -> NEVER_SETTABLE.contains(name) ? value : former.getOrDefault(name, value));
        return values;
    }

    /** Returns the default of an agent-controlled parameter, for use if PostgreSQL rejects the configured value. */
    static Optional<String> fallback(String name, int major) {
        return FROM_DYNAMIC.stream()
                .filter(guc -> guc.name().equals(name))
                .map(guc -> guc.fallback().apply(major))
                .findFirst();
    }

    /** Whether the parameter cannot be overridden by local or role-specific configuration. */
    static boolean isProtected(String name) {
        return WAL_KEEP.contains(name) || onCommandLine().contains(name);
    }

    /** Returns wal_keep_size or wal_keep_segments, by version. It goes in the file, not on the command line. */
    static Map<String, String> walKeep(Map<String, String> dynamic, int major, Consumer<String> warn) {
        long megabytes = accepted("wal_keep_size", dynamic, "MB", 16, "128MB", warn)
                .or(() ->
                        accepted("wal_keep_segments", dynamic, "", 1, "8", warn).map(segments -> segments * 16))
                .orElse(128L);
        return PgVersions.WAL_KEEP_SIZE.isIn(major)
                ? Map.of("wal_keep_size", megabytes + "MB")
                : Map.of("wal_keep_segments", Long.toString((megabytes + 8) / 16));
    }

    private static Optional<Long> accepted(
            String name, Map<String, String> dynamic, String unit, long least, String fallback, Consumer<String> warn) {
        String value = dynamic.get(name);
        if (value == null) {
            return Optional.empty();
        }
        Optional<Long> number = Conversions.integer(value, unit).filter(n -> n >= least && n <= Integer.MAX_VALUE / 16);
        if (number.isEmpty()) {
            warn.accept(defaulting(name, value, fallback));
        }
        return number;
    }

    static String defaulting(String name, String value, String fallback) {
        return "postgresql parameter " + name + "=" + SecretMasking.mask(name, value)
                + " failed validation, defaulting to " + fallback;
    }

    private static Predicate<String> atLeast(long least) {
        return value -> Conversions.integer(value, "").filter(n -> n >= least).isPresent();
    }

    private static boolean isWalLevel(String value) {
        return List.of("hot_standby", "replica", "logical").contains(value.toLowerCase(Locale.ROOT));
    }

    private static String rendered(String walLevel) {
        String level = walLevel.toLowerCase(Locale.ROOT);
        return level.equals("hot_standby") ? "replica" : level;
    }

    public static List<String> arguments(Path dataDir, Path conf, Map<String, String> values) {
        List<String> arguments = new ArrayList<>(List.of("-D", dataDir.toString(), "--config-file=" + conf));
        arguments.addAll(arguments(values));
        return arguments;
    }

    public static List<String> arguments(Map<String, String> values) {
        List<String> arguments = new ArrayList<>();
        values.forEach((name, value) -> arguments.add("--" + name + "=" + value));
        return arguments;
    }
}
