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
     * Returns all deliberate bugs (mutants) that the simulator must detect, grouped by topic as in
     * {@code docs/safety.md}.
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
        return all;
    }

    private static List<Mutant> recovery() {
        return List.of(
                Mutant.ports(
                        "never-recovers-alone",
                        Invariant.LEADER_IN_TIME,
                        "a crashed primary is started as a standby although it cannot open as one",
                        (node, p) -> Wrappers.changing(p, "recoverCrashIfNeeded", (real, args, call) -> null)),
                Mutant.ports(
                        "follows-only-when-open",
                        Invariant.CONVERGES,
                        "a standby that is still starting keeps its primary_conninfo",
                        (node, p) -> Wrappers.changing(p, "follow", (real, args, call) -> {
                            if (!node.postgres().isReplica()) {
                                throw new PostgresException("the standby is not open");
                            }
                            return call.call();
                        })),
                Mutant.world(
                        "sync-abstains-for-ever",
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
                        "guard-not-told",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "the acknowledgement of the guard is taken for granted",
                        (node, p) -> {
                            node.guard().believed = true;
                            return Wrappers.with(p, new Wrappers.NeverArmedGuard(p.guard()));
                        }),
                Mutant.world(
                        "guard-waits-for-the-deadline",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "the guard begins at D, not at D - G",
                        cluster -> cluster.nodes().forEach(n -> n.guard().waitsForTheDeadline = true)),
                Mutant.world(
                        "guard-dies-with-the-agent",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "the guard is no process of its own",
                        cluster -> cluster.nodes().forEach(n -> n.guard().diesWithTheAgent = true)),
                Mutant.ports(
                        "guard-gets-a-longer-deadline",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "the guard is told D + B",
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
                        "a renewal gets 3 s at most, whatever retry_timeout says",
                        (node, p) -> Wrappers.with(p, new ForwardingDcs(p.dcs()) {
                            @Override
                            public boolean renew(Lease lease, Duration timeout) throws DcsException {
                                return real.renew(lease, Duration.ofMillis(Math.min(3000, timeout.toMillis())));
                            }
                        })),
                Mutant.ports(
                        "lease-counted-too-late",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "the lease is counted from the answer, not from before the request",
                        (node, p) -> Wrappers.with(
                                p,
                                new Wrappers.SuppliedClock(
                                        p.clock(),
                                        () -> p.clock().monotonicNanos()
                                                + (Wrappers.calledBy("LeaseKeeper", "renew", "granted")
                                                        ? 3_000_000_000L
                                                        : 0)))),
                Mutant.ports(
                        "slack-hidden",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "the store may end leases early and does not say so",
                        (node, p) -> Wrappers.with(
                                p, granting(p.dcs(), lease -> new Lease(lease.id(), lease.ttl(), Duration.ZERO)))),
                Mutant.ports(
                        "lease-overstated",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "the store grants less than it says",
                        (node, p) -> Wrappers.with(
                                p,
                                granting(
                                        p.dcs(),
                                        lease -> new Lease(
                                                lease.id(), lease.ttl().plusSeconds(5), lease.slack())))),
                Mutant.world(
                        "former-lease-ended",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "a restarted agent ends its former lease when it has another ttl than the one wanted now",
                        cluster -> cluster.dcs().resumesOnlyTheSameTtl = true),
                Mutant.ports(
                        "renewed-without-commit",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "a renewal that nobody confirmed counts",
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
                        Invariant.ONLY_THE_HOLDER_WRITES,
                        "the leader key does not hang on the lease",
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
                        "leader-keys-unguarded",
                        Invariant.ONLY_THE_HOLDER_WRITES,
                        "status, history and config are written whatever is there",
                        (node, p) -> Wrappers.with(
                                p, expecting(p.dcs(), e -> e instanceof Expect.At ? Expect.anything() : e))),
                Mutant.ports(
                        "leader-key-overwritten",
                        Invariant.ONLY_THE_HOLDER_WRITES,
                        "the leader key is taken whoever has it",
                        (node, p) -> Wrappers.with(
                                p, expecting(p.dcs(), e -> e instanceof Expect.Absent ? Expect.anything() : e))),
                Mutant.ports(
                        "released-unseen",
                        Invariant.ONLY_THE_HOLDER_WRITES,
                        "the leader key is deleted whoever has it",
                        (node, p) -> Wrappers.with(
                                p, expecting(p.dcs(), e -> e instanceof Expect.HeldBy ? Expect.anything() : e))),
                Mutant.ports(
                        "reads-the-past",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "decides on what the store said ten seconds ago",
                        (node, p) -> Wrappers.with(p, new Wrappers.StaleDcs(p))));
    }

    private static List<Mutant> observations() {
        return List.of(
                Mutant.ports(
                        "elects-on-old-answers",
                        Invariant.BEST_CANDIDATE,
                        "the members' positions are not asked anew",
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
                        "seen-stopped-too-early",
                        Invariant.WRITABLE_ONLY_UNDER_A_LEASE,
                        "PostgreSQL counts as stopped when it was told to",
                        cluster -> cluster.nodes().forEach(n -> n.postgres().looksStoppedTooEarly = true)),
                Mutant.ports(
                        "divergence-overlooked",
                        Invariant.CONVERGES,
                        "every WAL is taken for the leader's",
                        (node, p) -> Wrappers.changing(p, "compareWith", (real, args, call) -> Divergence.NONE)),
                Mutant.ports(
                        "forgets-the-order",
                        Invariant.ONE_PRIMARY,
                        "a restarted agent does not know that PostgreSQL was asked to promote",
                        (node, p) -> Wrappers.changing(p, "isPromotionRequested", (real, args, call) -> false)),
                Mutant.ports(
                        "pause-overlooked",
                        Invariant.PAUSE_PROMOTES_NOBODY,
                        "the agents do not see the pause",
                        (node, p) -> Wrappers.showing(p, configured("\"pause\":true", "\"pause\":false"))),
                Mutant.ports(
                        "believes-a-wiped-store",
                        Invariant.ONE_PRIMARY,
                        "a store that has lost its data is taken for one in which nobody leads",
                        (node, p) -> Wrappers.showing(p, Mutants::neverWiped)),
                Mutant.ports(
                        "silence-taken-for-death",
                        Invariant.ONE_PRIMARY,
                        "where the leader key is gone, nobody minds the record of a primary that does not answer",
                        (node, p) -> Wrappers.showing(p, Mutants::withoutRecords)),
                Mutant.ports(
                        "removes-instead-of-rewinding",
                        Invariant.DATA_KEPT,
                        "a diverged folder is removed unasked",
                        (node, p) -> Wrappers.changing(p, "rewindFrom", (real, args, call) -> {
                            real.removeData();
                            return null;
                        })));
    }

    /** Returns deliberate bugs that each violate one invariant in the simplest possible way. */
    private static List<Mutant> plain() {
        return List.of(
                Mutant.ports(
                        "stops-at-once",
                        Invariant.CLEAN_HANDOVER,
                        "PostgreSQL is always stopped without a checkpoint, and the standbys miss the last records",
                        (node, p) -> Wrappers.changing(p, "stop", (real, args, call) -> {
                            real.stop(StopMode.IMMEDIATE, (Duration) args[1]);
                            return null;
                        })),
                Mutant.ports(
                        "timeline-number-given-twice",
                        Invariant.TIMELINE_ONCE,
                        "PostgreSQL takes the next timeline it does not know, whatever the store says",
                        (node, p) -> Wrappers.changing(p, "promote", (real, args, call) -> {
                            real.promote(new Timeline(1), (Duration) args[1]);
                            return null;
                        })),
                new Mutant(
                        "lag-overlooked",
                        Invariant.LOSS_IS_BOUNDED,
                        "the agents take maximum_lag_on_failover for a terabyte",
                        (node, p) -> Wrappers.showing(
                                p, configured("\"maximum_lag_on_failover\":", "\"maximum_lag_on_failover\":1000000")),
                        Mutants::leavesItsStandbysBehind,
                        Mutant.NONE.agents()),
                Mutant.ports(
                        "a-task-throws",
                        Invariant.NO_ERROR_IS_LOGGED,
                        "the checkpoint after a promotion ends with an exception that no task may throw",
                        (node, p) -> Wrappers.changing(p, "checkpoint", (real, args, call) -> {
                            throw new IllegalStateException("a mutant's");
                        })),
                Mutant.ports(
                        "a-pass-throws",
                        Invariant.NOTHING_IS_THROWN,
                        "a port throws what it may not, out of the agent's loop",
                        (node, p) -> Wrappers.changing(p, "observe", (real, args, call) -> {
                            if (node.postgres().isReplica()) {
                                throw new IllegalArgumentException("a mutant's");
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
                        "promotes-unasked",
                        Invariant.USERS_ALLOW,
                        "the users' pre_promote is taken to allow everything",
                        (node, p) -> Wrappers.with(p, Scripts.NONE)),
                Mutant.ports(
                        "waits-for-before-stop",
                        Invariant.AGENT_BEFORE_GUARD,
                        "before_stop holds up a stop that the end of the lease asks for",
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
    private static void withoutRecords(Map<String, Entry> all) {
        all.replaceAll((key, entry) -> key.startsWith(SimCluster.BASE + "/members/")
                ? new Entry(entry.value(), entry.version(), Optional.empty())
                : entry);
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
