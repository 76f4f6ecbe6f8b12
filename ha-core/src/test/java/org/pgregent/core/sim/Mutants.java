package org.pgregent.core.sim;

import java.nio.charset.StandardCharsets;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.function.UnaryOperator;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.pgregent.core.port.Scripts;
import org.pgregent.core.sim.Branch.Point;
import org.pgregent.core.sim.Wrappers.ForwardingDcs;
import org.pgregent.core.sim.Wrappers.ForwardingGuard;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot.Entry;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Version;
import org.pgregent.dcs.spi.WriteResult;

final class Mutants {

    private Mutants() {}

    /**
     * Returns all deliberate bugs (mutants) that the simulator must detect, grouped by topic.
     */
    static List<Mutant> all() {
        List<Mutant> all = new ArrayList<>(guard());
        all.addAll(lease());
        all.addAll(keys());
        all.addAll(observations());
        all.addAll(scripts());
        all.addAll(FailsafeMutants.all());
        all.addAll(plain());
        all.addAll(recovery());
        all.addAll(RuleMutants.all());
        all.addAll(SyncMutants.all());
        all.addAll(GenerationMutants.ALL);
        all.addAll(MajorityLoss.MUTANTS);
        return all;
    }

    private static List<Mutant> recovery() {
        return List.of(
                Mutant.ports(
                        "skips-single-user-recovery",
                        Invariant.LEADER_IN_TIME,
                        "a crashed primary is started as a standby although it can never accept connections as one",
                        (node, p) -> Wrappers.changing(p, "recoverCrashIfNeeded", (real, args, call) -> null)),
                Mutant.ports(
                        "starting-standby-keeps-upstream",
                        Invariant.CONVERGES,
                        "a standby that is still starting keeps its primary_conninfo",
                        (node, p) -> Wrappers.changing(p, "follow", (real, args, call) -> {
                            if (!node.postgres().isReplica()) {
                                throw new PostgresException("the standby is not open");
                            }
                            return call.call();
                        })),
                Mutant.world(
                        "resumes-only-for-a-new-leader",
                        Invariant.EVERY_PAUSE_ENDS,
                        "a pooler stays paused after a restart or a refused switchover",
                        cluster -> cluster.pooler().resumesOnlyForNewLeader = true),
                Mutant.world(
                        "sync-no-primary-conninfo",
                        Invariant.SYNC_ELECTS,
                        "a standby without an upstream has no primary_conninfo, and so reports no receive position",
                        cluster -> cluster.nodes().forEach(node -> node.postgres().sync.omitsConninfo = true)));
    }

    static Optional<Mutant> named(String name) {
        return all().stream().filter(m -> m.name().equals(name)).findFirst();
    }

    static List<String> names() {
        return all().stream().map(Mutant::name).toList();
    }

    private static List<Mutant> guard() {
        return List.of(
                Mutant.ports(
                        "guard-never-armed",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "the agent assumes that the guard is armed but never sends it the deadline",
                        (node, p) -> {
                            node.guard().assumedArmed = true;
                            return Wrappers.with(p, new Wrappers.NeverArmedGuard(p.guard()));
                        }),
                Mutant.world(
                        "guard-waits-for-the-deadline",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "the guard signals PostgreSQL when the lease expires, not one kill margin earlier",
                        cluster -> cluster.nodes().forEach(n -> n.guard().waitsForTheDeadline = true)),
                Mutant.world(
                        "guard-dies-with-the-agent",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "the guard is not a separate process",
                        cluster -> cluster.nodes().forEach(n -> n.guard().diesWithTheAgent = true)),
                Mutant.ports(
                        "guard-gets-a-longer-deadline",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "the guard receives a deadline that is later than the lease expiry",
                        (node, p) -> Wrappers.with(p, new ForwardingGuard(p.guard()) {
                            @Override
                            public boolean arm(long deadline, Duration margin, Duration timeout) {
                                return real.arm(deadline + margin.toNanos() * 2, margin, timeout);
                            }

                            @Override
                            public GuardView observe() {
                                GuardView seen = real.observe();
                                return new GuardView(
                                        seen.alive(), seen.deadlineNanos().map(d -> d - 5_000_000_000L));
                            }
                        })));
    }

    private static List<Mutant> lease() {
        return List.of(
                Mutant.ports(
                        "renewal-limited-to-3-s",
                        Invariant.QUIET,
                        "a lease renewal times out after 3 s, regardless of retry_timeout",
                        (node, p) -> Wrappers.with(p, new ForwardingDcs(p.dcs()) {
                            @Override
                            public boolean renew(Lease lease, Duration timeout) throws DcsException {
                                return real.renew(lease, Duration.ofMillis(Math.min(3000, timeout.toMillis())));
                            }
                        })),
                Mutant.ports(
                        "lease-counted-from-response",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "the lease is counted from the response, not from before the request",
                        (node, p) -> Wrappers.with(
                                p,
                                new Wrappers.SuppliedClock(
                                        p.clock(),
                                        () -> p.clock().monotonicNanos()
                                                + (Wrappers.calledBy("LeaseKeeper", "renew") ? 3_000_000_000L : 0)))),
                Mutant.ports(
                        "early-lease-expiry-ignored",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "the DCS may expire leases early, but the plug-in does not report that",
                        (node, p) -> Wrappers.with(
                                p, granting(p.dcs(), lease -> new Lease(lease.id(), lease.ttl(), Duration.ZERO)))),
                Mutant.ports(
                        "lease-ttl-overstated",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "the DCS grants a shorter ttl than it reports",
                        (node, p) -> Wrappers.with(
                                p,
                                granting(
                                        p.dcs(),
                                        lease -> new Lease(
                                                lease.id(), lease.ttl().plusSeconds(5), lease.slack())))),
                Mutant.world(
                        "previous-lease-revoked",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "a restarted agent revokes its previous lease if that lease has a different ttl",
                        cluster -> cluster.dcs().resumesOnlyTheSameTtl = true),
                Mutant.ports(
                        "unconfirmed-renewal-counts",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "a renewal that the DCS did not confirm counts as successful",
                        (node, p) -> Wrappers.with(p, new ForwardingDcs(p.dcs()) {
                            @Override
                            public boolean renew(Lease lease, Duration timeout) {
                                try {
                                    return real.renew(lease, timeout);
                                } catch (DcsException unconfirmed) {
                                    return true;
                                }
                            }
                        })),
                Mutant.ports(
                        "leader-key-without-lease",
                        Invariant.ONLY_LEADER_WRITES,
                        "the leader key is not attached to the lease",
                        (node, p) -> Wrappers.with(p, new ForwardingDcs(p.dcs()) {
                            @Override
                            public WriteResult put(
                                    String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
                                    throws DcsException {
                                return real.put(
                                        key,
                                        value,
                                        expect,
                                        key.endsWith("/leader") ? Optional.empty() : lease,
                                        timeout);
                            }
                        })));
    }

    private static List<Mutant> keys() {
        return List.of(
                Mutant.ports(
                        "cluster-keys-written-blindly",
                        Invariant.ONLY_LEADER_WRITES,
                        "the /status, /history and /config keys are written without a version check",
                        (node, p) -> Wrappers.with(
                                p, expecting(p.dcs(), e -> e instanceof Expect.At ? Expect.anything() : e))),
                Mutant.ports(
                        "leader-key-overwritten",
                        Invariant.ONLY_LEADER_WRITES,
                        "the leader key is written even if another node holds it",
                        (node, p) -> Wrappers.with(
                                p, expecting(p.dcs(), e -> e instanceof Expect.Absent ? Expect.anything() : e))),
                Mutant.ports(
                        "leader-key-deleted-blindly",
                        Invariant.ONLY_LEADER_WRITES,
                        "the leader key is deleted even if another node holds it",
                        (node, p) -> Wrappers.with(
                                p, expecting(p.dcs(), e -> e instanceof Expect.HeldBy ? Expect.anything() : e))),
                Mutant.ports(
                        "stale-dcs-reads",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "the agent decides on DCS contents that are ten seconds old",
                        (node, p) -> Wrappers.with(p, new Wrappers.StaleDcs(p))));
    }

    private static List<Mutant> observations() {
        return List.of(
                Mutant.ports(
                        "elects-on-stale-positions",
                        Invariant.BEST_CANDIDATE,
                        "the election uses outdated WAL positions of the other members",
                        (node, p) -> Wrappers.answering(
                                p,
                                a -> new PeerAnswer(
                                        a.name(),
                                        a.reachable(),
                                        a.writable(),
                                        Optional.of(Lsn.ZERO),
                                        Optional.empty(),
                                        a.tags(),
                                        false,
                                        a.down(),
                                        a.abstains()))),
                Mutant.world(
                        "reported-stopped-too-early",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "PostgreSQL counts as stopped as soon as its shutdown is requested",
                        cluster -> cluster.nodes().forEach(n -> n.postgres().reportedStoppedTooEarly = true)),
                Mutant.ports(
                        "divergence-ignored",
                        Invariant.CONVERGES,
                        "WAL that has diverged from the leader's is never detected",
                        (node, p) -> Wrappers.changing(p, "compareWith", (real, args, call) -> Divergence.NONE)),
                Mutant.ports(
                        "forgets-pending-promotion",
                        Invariant.ONE_PRIMARY,
                        "a restarted agent does not detect a pending promotion",
                        (node, p) -> Wrappers.changing(p, "isPromotionRequested", (real, args, call) -> false)),
                Mutant.ports(
                        "pause-ignored",
                        Invariant.NO_PROMOTION_IN_PAUSE,
                        "the agents ignore maintenance mode",
                        (node, p) -> Wrappers.showing(p, configured("\"pause\":true", "\"pause\":false"))),
                Mutant.ports(
                        "dcs-wipe-undetected",
                        Invariant.ONE_PRIMARY,
                        "a DCS that has lost its data is treated as a cluster without a leader",
                        (node, p) -> Wrappers.showing(p, Mutants::neverWiped)),
                Mutant.ports(
                        "starting-members-ignored",
                        Invariant.AWAITS_STARTING_MEMBERS,
                        "after the DCS has lost its data, the election does not wait for members that are starting",
                        (node, p) -> Wrappers.showing(p, Mutants::noMemberStarts)),
                Mutant.ports(
                        "unreachable-primary-assumed-down",
                        Invariant.ONE_PRIMARY,
                        "when the leader key is missing, the member key of an unreachable primary is ignored",
                        (node, p) -> Wrappers.showing(p, Mutants::withoutMemberLeases)),
                Mutant.ports(
                        "removes-instead-of-rewinding",
                        Invariant.DATA_KEPT,
                        "a diverged data directory is removed although the configuration says to rewind it",
                        (node, p) -> Wrappers.changing(p, "rewindFrom", (real, args, call) -> {
                            real.removeData();
                            return null;
                        })));
    }

    /** Returns deliberate bugs that each violate one invariant in the simplest possible way. */
    private static List<Mutant> plain() {
        return List.of(
                Mutant.ports(
                        "always-immediate-shutdown",
                        Invariant.CLEAN_HANDOVER,
                        "PostgreSQL is always stopped without a checkpoint, and the standbys miss the last records",
                        (node, p) -> Wrappers.changing(p, "stop", (real, args, call) -> {
                            real.stop(StopMode.IMMEDIATE, (Duration) args[1]);
                            return null;
                        })),
                Mutant.ports(
                        "timeline-number-reused",
                        Invariant.UNIQUE_TIMELINE,
                        "a promotion uses the next locally unused timeline number, ignoring those in the DCS",
                        (node, p) -> Wrappers.changing(p, "promote", (real, args, call) -> {
                            real.promote(new Timeline(1), (Duration) args[1]);
                            return null;
                        })),
                new Mutant(
                        "maximum-lag-ignored",
                        Invariant.LOSS_IS_BOUNDED,
                        "the agents read maximum_lag_on_failover as more than a terabyte",
                        (node, p) -> Wrappers.showing(
                                p, configured("\"maximum_lag_on_failover\":", "\"maximum_lag_on_failover\":1000000")),
                        Mutants::leavesItsStandbysBehind,
                        Mutant.NONE.agents()),
                Mutant.ports(
                        "a-task-throws",
                        Invariant.NO_ERROR_IS_LOGGED,
                        "the checkpoint after a promotion throws an unexpected exception",
                        (node, p) -> Wrappers.changing(p, "checkpoint", (real, args, call) -> {
                            throw new IllegalStateException("thrown by a mutant");
                        })),
                Mutant.ports(
                        "an-ha-cycle-throws",
                        Invariant.NOTHING_IS_THROWN,
                        "the PostgreSQL adapter throws an unexpected exception in the HA cycle",
                        (node, p) -> Wrappers.changing(p, "observe", (real, args, call) -> {
                            if (node.postgres().isReplica()) {
                                throw new IllegalArgumentException("thrown by a mutant");
                            }
                            return call.call();
                        })));
    }

    /**
     * Schedules a failover with badly lagging standbys. After one minute, all standbys are cut off while the primary
     * writes 2 MB of WAL and publishes its LSN in the /status key. Then the primary's machine is down for three times
     * the ttl.
     */
    static void leavesItsStandbysBehind(SimCluster cluster) {
        long second = 1_000_000_000L;
        long ttl = cluster.setup().ttl().toNanos();
        cluster.scheduler().after(60 * second, () -> cluster.primary().ifPresent(primary -> {
            long lost = cluster.scheduler().now() + ttl;
            for (SimNode other : cluster.nodes()) {
                cluster.network().cut(primary.index(), other.index(), lost);
            }
            cluster.scheduler()
                    .after(
                            second,
                            () -> primary.postgres().wal = new Point(
                                    primary.postgres().wal.branch(),
                                    primary.postgres().wal.lsn() + 2_000_000));
            cluster.scheduler().at(lost, () -> {
                primary.crashMachine();
                cluster.scheduler().after(3 * ttl, primary::startAgent);
            });
        }));
    }

    private static List<Mutant> scripts() {
        return List.of(
                Mutant.ports(
                        "pre-promote-skipped",
                        Invariant.PRE_PROMOTE_RESPECTED,
                        "the pre_promote script is not run",
                        (node, p) -> Wrappers.with(p, Scripts.NONE)),
                Mutant.ports(
                        "waits-for-before-stop",
                        Invariant.AGENT_BEFORE_GUARD,
                        "before_stop delays the shutdown even when the lease is about to expire",
                        (node, p) -> Wrappers.with(p, new Wrappers.NeverAbortedScripts(p.scripts()))));
    }

    private static Dcs granting(Dcs dcs, UnaryOperator<Lease> change) {
        return new ForwardingDcs(dcs) {
            @Override
            public Lease grant(Duration ttl, Duration timeout) throws DcsException {
                return change.apply(real.grant(ttl, timeout));
            }
        };
    }

    private static Dcs expecting(Dcs dcs, UnaryOperator<Expect> change) {
        return new ForwardingDcs(dcs) {
            @Override
            public WriteResult put(String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
                    throws DcsException {
                return real.put(key, value, change.apply(expect), lease, timeout);
            }

            @Override
            public WriteResult delete(String key, Expect expect, Duration timeout) throws DcsException {
                return real.delete(key, change.apply(expect), timeout);
            }
        };
    }

    /**
     * Hides that the DCS lost its data: adds a /status key if the cluster is initialized and has no leader, as if an
     * earlier leader had written it.
     */
    private static void neverWiped(Map<String, Entry> all) {
        Entry initialize = all.get(SimCluster.BASE + "/initialize");
        if (initialize != null && !all.containsKey(SimCluster.BASE + "/leader")) {
            all.putIfAbsent(
                    SimCluster.BASE + "/status", entry("{\"optime\":0}", initialize.version(), Optional.empty()));
        }
    }

    /**
     * Removes the lease from the member keys that the agent reads, so that it cannot determine which members are alive.
     */
    private static void withoutMemberLeases(Map<String, Entry> all) {
        all.replaceAll((key, entry) -> key.startsWith(SimCluster.BASE + "/members/")
                ? new Entry(entry.value(), entry.version(), Optional.empty())
                : entry);
    }

    private static void noMemberStarts(Map<String, Entry> all) {
        all.replaceAll((key, entry) ->
                entry(entry.text().replace("\"starting\"", "\"unknown\""), entry.version(), entry.leaseId()));
    }

    /** Returns a function that replaces text in the /config key as the agent reads it. */
    private static Consumer<Map<String, Entry>> configured(String real, String shown) {
        return all -> all.computeIfPresent(
                SimCluster.BASE + "/config",
                (key, entry) -> entry(entry.text().replace(real, shown), entry.version(), entry.leaseId()));
    }

    private static Entry entry(String text, Version version, Optional<String> leaseId) {
        return new Entry(text.getBytes(StandardCharsets.UTF_8), version, leaseId);
    }
}
