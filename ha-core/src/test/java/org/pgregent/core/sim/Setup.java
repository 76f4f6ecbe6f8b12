package org.pgregent.core.sim;

import java.time.Duration;
import java.util.Collections;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.stream.IntStream;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.core.model.Tags;

/**
 * The parameters that a seed determines before a run: a valid configuration and the kinds of faults. Enabling a few
 * kinds per run finds more bugs than enabling all, because one fault often masks another.
 *
 * @param slack the time by which the DCS expires leases early
 * @param resumesLeases whether a restarted agent gets its old lease back, as a ZooKeeper client may
 * @param rewinds whether pg_rewind may be used; otherwise the configuration says to remove diverged data directories
 * @param tags the tags of each node, in node order
 * @param commitBytes the amount of WAL that one commit writes
 */
record Setup(
        long seed,
        Mode mode,
        int nodes,
        Duration ttl,
        Duration loopWait,
        Duration retryTimeout,
        Duration slack,
        boolean resumesLeases,
        boolean rewinds,
        Set<Fault> faults,
        Duration meanGap,
        boolean faultsFromStart,
        List<Tags> tags,
        long commitBytes) {

    /** The value of {@code primary_start_timeout}, in seconds. */
    static final int PRIMARY_START_TIMEOUT = 90;

    static final int MAXIMUM_LAG = 1_048_576;

    private static final Set<Fault> HARMLESS = EnumSet.of(
            Fault.CLEAN_RESTART, Fault.CLOCK_JUMP, Fault.DCS_ELECTION, Fault.FAILOVER_REQUEST, Fault.RESTART_OR_REINIT);

    private static final Set<Fault> DRAWN_LATE = EnumSet.of(
            Fault.POSTGRES_UNRESPONSIVE,
            Fault.MACHINE_STALL,
            Fault.LOGICAL_SLOT,
            Fault.FOREIGN_DATA_DIR,
            Fault.DATA_DIR_UNREADABLE);

    private static final Set<Fault> DRAWN_LAST =
            EnumSet.of(Fault.SUBTRANSACTIONS, Fault.LONG_RECOVERY, Fault.POWER_FAILURE, Fault.NO_THREADS);

    private static final int[][] TIMES = {{30, 10, 10}, {20, 5, 5}, {20, 1, 3}, {25, 2, 5}, {30, 5, 10}, {20, 4, 7}};

    /**
     * Values of ttl, loop_wait and retry_timeout with a ttl below Patroni's minimum of 20 s, which
     * {@code regent.minimum_ttl} permits. The demo uses a ttl of 5 s.
     */
    private static final int[][] SHORT_TIMES = {{4, 1, 1}, {5, 1, 1}, {8, 2, 2}, {12, 1, 5}};

    /**
     * With commits of this size, a standby that is cut off for seven seconds lags more than {@code
     * maximum_lag_on_failover}.
     */
    private static final long LARGE_COMMIT = 16_384;

    private static final int[] SLACK_MILLIS = {0, 10_000, 500, 1000, 2000};

    Setup {
        faults = Collections.unmodifiableSet(faults.isEmpty() ? EnumSet.noneOf(Fault.class) : EnumSet.copyOf(faults));
    }

    static Setup draw(long seed, Mode mode, int nodes, Set<Fault> allowed) {
        SplittableRandom random = new SplittableRandom(seed * 31 + 7);
        int[] times = TIMES[random.nextInt(TIMES.length)];
        SplittableRandom ranges = new SplittableRandom(seed * 53 + 23);
        if (ranges.nextInt(4) == 0) {
            times = SHORT_TIMES[ranges.nextInt(SHORT_TIMES.length)];
        }
        boolean tagged = ranges.nextInt(3) == 0;
        boolean writesMuch = ranges.nextInt(4) == 0;
        EnumSet<Fault> faults = EnumSet.noneOf(Fault.class);
        boolean quiet = random.nextInt(12) == 0;
        boolean harmlessOnly = random.nextInt(10) == 0;
        int share = 1 + random.nextInt(3);
        for (Fault fault : Fault.values()) {
            if (fault == Fault.DCS_WIPED
                    || fault == Fault.TTL_CHANGED
                    || fault == Fault.RESTART_OR_REINIT
                    || fault == Fault.LEADER_KEY_DELETED
                    || fault == Fault.SCRIPTS
                    || DRAWN_LAST.contains(fault)
                    || fault == Fault.SLOW_DCS
                    || fault == Fault.SITE_MOVE
                    || Setbacks.FAULTS.contains(fault)
                    || DRAWN_LATE.contains(fault)) {
                continue;
            }
            if (random.nextInt(4) < share
                    && allowed.contains(fault)
                    && !quiet
                    && (!harmlessOnly || HARMLESS.contains(fault))) {
                faults.add(fault);
            }
        }
        if (harmlessOnly && !quiet && allowed.contains(Fault.FAILOVER_REQUEST)) {
            faults.add(Fault.FAILOVER_REQUEST);
        }
        // A DCS wipe and a ttl change are rare, and never occur in the same run. The combination is unsafe: after a
        // wipe the nodes cannot know that the old primary may still rely on a lease with the former, longer ttl.
        int rare = new SplittableRandom(seed * 37 + 11).nextInt(8);
        Fault rareFault = rare == 0 ? Fault.DCS_WIPED : Fault.TTL_CHANGED;
        if (rare < 2 && allowed.contains(rareFault) && !quiet && !harmlessOnly) {
            faults.add(rareFault);
        }
        if (new SplittableRandom(seed * 41 + 13).nextInt(3) == 0
                && allowed.contains(Fault.RESTART_OR_REINIT)
                && !quiet) {
            faults.add(Fault.RESTART_OR_REINIT);
        }
        boolean scripts = new SplittableRandom(seed * 43 + 17).nextInt(5) == 0;
        if (scripts && allowed.contains(Fault.SCRIPTS) && !quiet && !harmlessOnly) {
            faults.add(Fault.SCRIPTS);
        }
        boolean deletesLeaderKey = new SplittableRandom(seed * 47 + 19).nextInt(6) == 0;
        if (deletesLeaderKey && allowed.contains(Fault.LEADER_KEY_DELETED) && !quiet && !harmlessOnly) {
            faults.add(Fault.LEADER_KEY_DELETED);
        }
        for (Fault fault : DRAWN_LATE) {
            boolean rarely = fault == Fault.FOREIGN_DATA_DIR;
            if (ranges.nextInt(rarely ? 16 : 4) == 0 && allowed.contains(fault) && !quiet && !harmlessOnly) {
                faults.add(fault);
            }
        }
        SplittableRandom recovery = new SplittableRandom(seed * 83 + 31);
        for (Fault fault : DRAWN_LAST) {
            if (recovery.nextInt(6) == 0 && allowed.contains(fault) && !quiet && !harmlessOnly) {
                faults.add(fault);
            }
        }
        if (new SplittableRandom(seed * 59 + 29).nextInt(quiet ? 2 : 8) == 0
                && allowed.contains(Fault.SLOW_DCS)
                && !harmlessOnly) {
            faults.add(Fault.SLOW_DCS);
        }
        if (new SplittableRandom(seed * 89 + 37).nextInt(8) == 0
                && allowed.contains(Fault.SITE_MOVE)
                && !quiet
                && !harmlessOnly) {
            faults.add(Fault.SITE_MOVE);
        }
        SplittableRandom setbacks = new SplittableRandom(seed * 101 + 43);
        if (setbacks.nextInt(4) == 0 && !quiet && !harmlessOnly) {
            Setbacks.FAULTS.stream()
                    .filter(fault -> setbacks.nextBoolean() && allowed.contains(fault))
                    .forEach(faults::add);
        }
        int drawn = random.nextInt(4) == 0 ? 5 : 3;
        int count = nodes > 0 ? nodes : drawn;
        return new Setup(
                seed,
                mode,
                count,
                Duration.ofSeconds(times[0]),
                Duration.ofSeconds(times[1]),
                Duration.ofSeconds(times[2]),
                Duration.ofMillis(
                        Math.min(SLACK_MILLIS[random.nextInt(SLACK_MILLIS.length)], maxSlackMillis(times[0]))),
                random.nextBoolean(),
                random.nextInt(4) != 0,
                faults,
                Duration.ofSeconds(5 + random.nextInt(40)),
                random.nextInt(6) == 0,
                IntStream.range(0, count)
                        .mapToObj(node -> tagged ? drawTags(node, ranges, mode.isSynchronous()) : Tags.NONE)
                        .toList(),
                writesMuch ? LARGE_COMMIT : PgServer.RECORD_BYTES);
    }

    /** Returns a copy of this setup with exactly the given faults and mean interval between faults. */
    Setup with(Set<Fault> only, Duration gap) {
        return new Setup(
                seed,
                mode,
                nodes,
                ttl,
                loopWait,
                retryTimeout,
                slack,
                resumesLeases,
                rewinds,
                only,
                gap,
                faultsFromStart,
                tags,
                commitBytes);
    }

    /**
     * Returns the maximum time in milliseconds by which the simulated DCS expires a lease early: half of the ttl, as
     * with Consul. For a ttl below 10 s, which Consul does not support, it returns 1 s, as with the embedded ZooKeeper.
     */
    private static int maxSlackMillis(int ttl) {
        return ttl < 10 ? 1000 : ttl * 500;
    }

    /**
     * Returns random tags for a node. The first two nodes can always become leader, and {@code replicatefrom} names an
     * earlier node, so that cascading replication has no cycles.
     */
    private static Tags drawTags(int node, SplittableRandom random, boolean synchronous) {
        Map<String, Object> tags = new LinkedHashMap<>();
        switch (random.nextInt(synchronous ? 9 : 7)) {
            case 0 -> tags.put("failover_priority", random.nextInt(node < 2 ? 1 : 0, 4));
            case 1 -> tags.put("noloadbalance", true);
            case 2 -> tags.put("clonefrom", true);
            case 3 -> tags.put("nofailover", node >= 2);
            case 4 -> tags.put("nostream", node >= 2);
            case 5 -> tags.put("replicatefrom", "n" + Math.max(1, node));
            case 7 -> tags.put("nosync", node >= 2);
            case 8 -> tags.put("sync_priority", 2);
            default -> {
                /* The node gets no tags. */
            }
        }
        return new Tags(tags);
    }

    /** Returns a setup of three nodes without random faults, for tests that inject their own. Times are in seconds. */
    static Setup quiet(long seed, int ttl, int loopWait, int retryTimeout, int slack) {
        return quiet(seed, Mode.PLAIN, ttl, loopWait, retryTimeout, slack);
    }

    /**
     * Returns a setup of three nodes in the given mode, without random faults.
     *
     * @param mode the constraints as for {@link Mode#draw}
     */
    static Setup quiet(long seed, String mode, int ttl, int loopWait, int retryTimeout, int slack) {
        return new Setup(
                seed,
                Mode.draw(seed, mode),
                3,
                Duration.ofSeconds(ttl),
                Duration.ofSeconds(loopWait),
                Duration.ofSeconds(retryTimeout),
                Duration.ofSeconds(slack),
                false,
                true,
                Set.of(),
                Duration.ofMinutes(1),
                false,
                List.of(Tags.NONE, Tags.NONE, Tags.NONE),
                PgServer.RECORD_BYTES);
    }

    Setup withTags(List<Tags> others) {
        return new Setup(
                seed,
                mode,
                nodes,
                ttl,
                loopWait,
                retryTimeout,
                slack,
                resumesLeases,
                rewinds,
                faults,
                meanGap,
                faultsFromStart,
                others,
                commitBytes);
    }

    /**
     * Returns whether all enabled faults are harmless: none may lose an acknowledged write or leave the cluster without
     * a leader for long.
     */
    boolean hasOnlyHarmlessFaults() {
        return HARMLESS.containsAll(faults);
    }

    /**
     * Returns whether no faults are injected, apart from a slow DCS. PostgreSQL must never be stopped in such a run.
     */
    boolean isQuiet() {
        return Set.of(Fault.SLOW_DCS).containsAll(faults);
    }

    /**
     * Returns the longest DCS round-trip time for which {@code docs/failures.md} guarantees that elections succeed. A
     * lease renewal takes two round trips.
     */
    Duration maxDcsRoundTrip() {
        Duration shortest = faults.contains(Fault.TTL_CHANGED) ? shortestChangedTtl() : ttl;
        SafeTimes times = SafeTimes.of(shortest.minus(slack));
        long byLease = times.safeTtl().minus(times.stopMargin()).toMillis() / 8;
        return Duration.ofMillis(Math.min(byLease, retryTimeout.toMillis() * 2 / 5));
    }

    /**
     * Returns the shortest ttl that the operator sets. It is well above the slack by which a lease may expire early.
     */
    Duration shortestChangedTtl() {
        return Duration.ofSeconds(Math.max(shortestTtl().toSeconds(), 2 * slack.toSeconds()));
    }

    boolean isSynchronous() {
        return mode.isSynchronous();
    }

    boolean failsafeMode() {
        return mode.failsafe();
    }

    /** Returns {@code primary_stop_timeout} in seconds. */
    int stopTimeout() {
        return seed % 11 < 2 ? 15 : 0;
    }

    boolean isStrict() {
        return mode.strict();
    }

    Duration raceBackoff() {
        return Duration.ofSeconds(seed % 4 == 0 ? 15 : 0);
    }

    /** Returns the {@code regent.minimum_ttl} setting of all nodes. */
    Duration shortestTtl() {
        return ttl.compareTo(Settings.CONTRACT_SHORTEST_TTL) < 0
                ? Duration.ofSeconds(4)
                : Settings.CONTRACT_SHORTEST_TTL;
    }

    /** Returns the {@code bootstrap.dcs} section of all nodes. */
    Map<String, Object> dynamicConfiguration() {
        Map<String, Object> postgresql = new LinkedHashMap<>();
        postgresql.put("use_pg_rewind", rewinds);
        postgresql.put("use_slots", true);
        postgresql.put("remove_data_directory_on_diverged_timelines", !rewinds);
        postgresql.put("parameters", new TreeMap<>(Map.of("max_connections", 100, "wal_level", "logical")));
        if (faults.contains(Fault.SCRIPTS)) {
            postgresql.put("pre_promote", "ask");
            postgresql.put("before_stop", "prepare");
        }
        Map<String, Object> all = new LinkedHashMap<>();
        all.put("ttl", (int) ttl.toSeconds());
        all.put("loop_wait", (int) loopWait.toSeconds());
        all.put("retry_timeout", (int) retryTimeout.toSeconds());
        // A primary_start_timeout of 0 turns a PostgreSQL crash into an immediate failover, which may lose writes. So
        // use 0 only in runs that are allowed to lose writes.
        all.put("primary_start_timeout", seed % 5 == 2 && !hasOnlyHarmlessFaults() ? 0 : PRIMARY_START_TIMEOUT);
        all.put("maximum_lag_on_failover", MAXIMUM_LAG);
        all.put("check_timeline", true);
        if (failsafeMode()) {
            all.put("failsafe_mode", true);
        }
        all.put("primary_race_backoff", (int) raceBackoff().toSeconds());
        all.put("slots", Map.of("barman", Map.of("type", "physical")));
        all.put("postgresql", postgresql);
        if (isSynchronous()) {
            all.put("synchronous_mode", mode.synchronous() == SyncSettings.Mode.ON ? "on" : "quorum");
            all.put("synchronous_mode_strict", isStrict());
            all.put("primary_stop_timeout", stopTimeout());
        }
        return all;
    }
}
