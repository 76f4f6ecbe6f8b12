package org.pgregent.core.sim;

import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/**
 * A condition that must hold after every simulated event. Conditions on a single event (a commit acknowledgement, a DCS
 * write, a promotion) are checked in {@link Ledger} when that event occurs.
 */
record Invariant(String name, Function<SimCluster, Optional<String>> broken) {

    /**
     * At most one node accepts writes. This implies that an old primary acknowledges no write after a new primary has
     * acknowledged its first.
     */
    static final String ONE_PRIMARY = "one-primary";

    static final String WRITABLE_ONLY_UNDER_A_LEASE = "writable-only-under-a-lease";
    static final String NOT_ON_A_LEASE_THAT_IS_OVER = "nothing-becomes-writable-on-a-lease-that-is-over";
    static final String ACCEPTANCE_BINDS = "a-member-that-accepted-is-not-promoted";
    static final String TIMELINE_FORWARD = "timeline-goes-forward";
    static final String TIMELINE_ONCE = "a-timeline-is-begun-once";
    static final String ONLY_THE_HOLDER_WRITES = "only-the-holder-writes-leader-keys";
    static final String BEST_CANDIDATE = "the-most-advanced-is-elected";
    static final String ONE_CLUSTER = "one-cluster";
    static final String DATA_KEPT = "no-data-lost-unasked";
    static final String PAUSE_PROMOTES_NOBODY = "pause-promotes-nobody";
    static final String AGENT_BEFORE_GUARD = "an-awake-agent-stops-before-its-guard";
    static final String QUIET = "without-faults-nobody-demotes";
    static final String CONVERGES = "converges-after-healing";
    static final String LEADER_IN_TIME = "left-in-peace-there-is-a-primary-in-time";
    static final String HANDS_OVER_ALL = "a-switchover-hands-over-all";
    static final String NAMED_LEADS = "who-is-named-leads";
    static final String HAND_OVER_ENDS = "a-hand-over-ends-with-a-leader";
    static final String USERS_ALLOW = "nobody-is-promoted-whom-the-users-forbid";
    static final String CLEAN_HANDOVER = "a-clean-hand-over-loses-nothing";
    static final String NO_ERROR_IS_LOGGED = "no-error-is-logged";
    static final String NOTHING_IS_THROWN = "nothing-unexpected-is-thrown";
    static final String LOSS_IS_BOUNDED = "a-failover-loses-no-more-than-is-allowed";

    static final String SYNC_KEPT = "no-synchronous-commit-is-lost";
    static final String SYNC_COVERS = "every-election-would-find-every-commit";
    static final String SYNC_ELECTS = "enough-members-of-sync-elect-a-leader";
    static final String SILENT_IS_REPLACED = "a-silent-synchronous-standby-is-replaced";
    static final String STRICT_ON_TWO = "strict-mode-shows-only-what-two-nodes-have";

    static final String LEFT_RUNNING = "a-primary-that-serves-clients-is-left-running";
    static final String ONLY_FOR_A_SUCCESSOR = "a-leader-steps-down-only-for-a-successor";

    static List<Invariant> all() {
        return List.of(
                new Invariant(ONE_PRIMARY, Invariant::twoPrimaries),
                new Invariant(WRITABLE_ONLY_UNDER_A_LEASE, Invariant::writableWithoutLease));
    }

    void check(SimCluster cluster) {
        Optional<String> trouble = broken.apply(cluster);
        if (trouble.isPresent()) {
            throw new Violation(name, trouble.get());
        }
    }

    private static Optional<String> twoPrimaries(SimCluster cluster) {
        SimNode first = null;
        for (SimNode node : cluster.nodes()) {
            if (node.postgres().acceptsWrites()) {
                if (first != null) {
                    return Optional.of(first.name() + " and " + node.name() + " accept writes at the same time");
                }
                first = node;
            }
        }
        return Optional.empty();
    }

    /**
     * Checks the core safety condition: the old primary accepts no writes once its lease has expired and another node
     * may acquire the leader key. This is stricter than "no two primaries", because it fails even if no other node is
     * promoted in time.
     *
     * <p>There are four exceptions. In maintenance mode a primary deliberately keeps running without a lease. Before
     * the first leader there is no lease. For one ttl after the DCS lost its data or an operator deleted the leader
     * key, the primary may reacquire the key if no other node holds it. In failsafe mode the acceptances of all members
     * in the /failsafe key replace the lease.
     */
    private static Optional<String> writableWithoutLease(SimCluster cluster) {
        for (SimNode node : cluster.nodes()) {
            if (!node.postgres().acceptsWrites()) {
                cluster.ledger().excused(node, false);
                continue;
            }
            boolean holds = cluster.dcs()
                    .holder()
                    .map(h -> h.node().equals(node.name()))
                    .orElse(false);
            if (holds) {
                cluster.ledger().excused(node, cluster.operator().isPaused());
            } else if (cluster.operator().isPaused()) {
                cluster.ledger().excused(node, true);
            } else if (cluster.ledger().hadLeader()
                    && !cluster.ledger().isExcused(node)
                    && !cluster.failsafe().allAccepted(node)
                    && !cluster.faults().mistakes().lostLeaderKeyRecently(node)
                    && !(cluster.faults().leaderKeyLostRecently()
                            && cluster.dcs().holder().isEmpty())) {
                return Optional.of(node.name() + " accepts writes, the leader key is held by "
                        + cluster.dcs().holder().map(SimDcsServer.Holder::node).orElse("nobody"));
            }
        }
        return Optional.empty();
    }
}
