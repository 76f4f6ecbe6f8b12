package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.WriteResult;

/** The DCS loses its data or the leader's keys, in synchronous mode. */
@Tag("simulator")
class WipedDcsTest {

    private static final long SECOND = 1_000_000_000L;

    private Consumer<SimNode> beforeWrite = node -> {};

    private final Mutant observed = Mutant.ports(
            "observed",
            "",
            "no bug",
            (node, ports) -> Wrappers.with(ports, new Wrappers.ForwardingDcs(ports.dcs()) {
                @Override
                public WriteResult put(String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
                        throws DcsException {
                    beforeWrite.accept(node);
                    return super.put(key, value, expect, lease, timeout);
                }
            }));

    private final SimCluster cluster = new SimCluster(
            Setup.quiet(1, "quorum,no-strict,no-failsafe", 30, 10, 10, 0), RealAgent::new, observed, true);

    @AfterEach
    void end() {
        cluster.scheduler().close();
    }

    /** The watch wakes the agent before a renewal is due, so it registers the cluster before it misses its lease. */
    @Test
    void aHealthyPrimaryKeepsRunning() {
        standbys();
        // From here on, the exit of a postmaster violates an invariant.
        cluster.ledger().settled();

        cluster.faults().mistakes().wipeDcs();
        runFor(90);

        assertThat(cluster.healthProblem()).isEmpty();
    }

    /**
     * After the DCS lost its data, an empty node must not bootstrap a new cluster if it has seen a member with data,
     * even after that member goes down. Regression test for seed 1006555.
     */
    @Test
    void anEmptyNodeWaitsForTheMemberThatItSawWithData() {
        List<SimNode> standbys = standbys();
        SimNode empty = standbys.get(0);
        SimNode withData = standbys.get(1);
        crashAllAndWipe();
        empty.postgres().emptied();
        withData.startAgent();
        empty.startAgent();
        runFor(5);
        assertThat(empty.lastReason()).contains("has data of a cluster");

        withData.crashMachine();
        runFor(120);

        assertThat(empty.lastReason()).contains("is down; start that node. To bootstrap a new cluster instead");
    }

    /**
     * All machines lose power before the first base backup has finished, and the DCS loses its data. The empty nodes
     * boot first, and must wait for the node that has the data.
     */
    @Test
    void nodesThatWereNeverClonedRememberTheCluster() {
        cluster.begin();
        while (cluster.primary().isEmpty()) {
            runFor(1);
        }
        SimNode withData = cluster.primary().orElseThrow();
        cluster.nodes().forEach(SimNode::crashMachine);
        cluster.dcs().wipe();
        cluster.ledger().dcsWiped();

        cluster.nodes().stream().filter(node -> node != withData).forEach(SimNode::startAgent);
        runFor(20);

        assertThat(cluster.nodes())
                .filteredOn(node -> node != withData)
                .allMatch(node ->
                        node.reports("waiting") && node.postgres().systemId.isEmpty());
    }

    /**
     * After the DCS lost its data, the old primary is promoted again and creates a second, different timeline 2. A
     * standby that followed the original timeline 2 must report the conflict and keep its data until an operator
     * reinitializes it. Regression test for seeds 1005382 and 1007043.
     */
    @Test
    void aStandbyWithADuplicateTimelineNumberReportsItAndKeepsItsData() {
        List<SimNode> standbys = standbys();
        SimNode first = cluster.primary().orElseThrow();
        first.crashMachine();
        runFor(90);
        SimNode replica = standbys.stream()
                .filter(node -> node.postgres().isReplica())
                .findFirst()
                .orElseThrow();
        crashAllAndWipe();
        Branch.Point wal = replica.postgres().wal;
        // Add WAL that no standby has received, so that the two timelines begin at different positions.
        first.postgres().wal = new Branch.Point(
                first.postgres().wal.branch(), first.postgres().wal.lsn() + 640);
        first.startAgent();
        runFor(120);

        standbys.forEach(SimNode::startAgent);
        runFor(120);

        assertThat(replica.lastReason()).contains("both began timeline 2");
        assertThat(replica.postgres().wal).isEqualTo(wal);

        cluster.reinitializeDuplicateTimelines();
        runFor(90);

        assertThat(cluster.healthProblem()).isEmpty();
    }

    /**
     * The standby that is far behind has the least WAL to replay, so it is the first to accept connections. Regression
     * test for seed 1257006101.
     */
    @Test
    void aStaleStandbyIsNotElectedWhileOtherMembersAreStarting() {
        SimNode stale = staleStandbyAfterAWipe(40);
        Branch.Point acknowledged = cluster.ledger().lastAcknowledged().orElseThrow();

        runFor(150);

        SimNode primary = cluster.primary().orElseThrow();
        assertThat(primary).isNotSameAs(stale);
        assertThat(acknowledged.isPrefixOf(primary.postgres().wal)).isTrue();
    }

    /** The stopped members start only after the cluster is registered again. Regression test for seed 1265005723. */
    @Test
    void theWaitForStartingMembersBeginsWhenTheClusterIsRegistered() {
        SimNode stale = standbys().get(0);
        stale.crashMachine();
        runFor(90);
        crashAllAndWipe();
        stale.startAgent();
        runFor(5);
        stale.process().orElseThrow().freezeUntil(cluster.scheduler().now() + 150 * SECOND);
        runFor(120);
        cluster.nodes().stream().filter(node -> node != stale).forEach(node -> {
            node.postgres().recoveryNanos = 60 * SECOND;
            node.startAgent();
        });

        runFor(150);

        assertThat(cluster.primary().orElseThrow()).isNotSameAs(stale);
    }

    /** The service manager restarts the exiting agent every few seconds. Regression test for seed 1265003850. */
    @Test
    void aNodeWithTheDataOfAnotherClusterDoesNotDelayTheElection() {
        SimNode foreign = standbys().get(0);
        crashAllAndWipe();
        foreign.postgres().systemId = Optional.of("7300000000000000099");
        cluster.nodes().stream().filter(node -> node != foreign).forEach(SimNode::startAgent);
        runFor(20);
        foreign.startAgent();

        runFor(50);

        assertThat(cluster.primary()).isPresent();
    }

    @Test
    void aFailoverThatIsRequestedBeforeTheRegistrationEndsTheWait() {
        SimNode stale = staleStandbyAfterAWipe(3600);
        cluster.failoverRequests().failOverTo(stale);

        runFor(70);

        assertThat(cluster.primary()).contains(stale);
    }

    @Test
    void theWaitForStartingMembersEnds() {
        SimNode stale = staleStandbyAfterAWipe(3600);

        runFor(110);
        assertThat(stale.lastReason()).contains("is starting and may have more WAL");
        runFor(30);

        assertThat(cluster.primary()).contains(stale);
    }

    private SimNode staleStandbyAfterAWipe(long recoverySecondsOfOthers) {
        SimNode stale = standbys().get(0);
        stale.crashMachine();
        runFor(90);
        crashAllAndWipe();
        for (SimNode node : cluster.nodes()) {
            node.postgres().recoveryNanos = node == stale ? 0 : recoverySecondsOfOthers * SECOND;
            node.startAgent();
        }
        return stale;
    }

    /** The lease outlives the deleted key, so the agent can renew it once more before it hangs. */
    @Test
    void aRenewalWithoutTheLeaderKeyDoesNotExtendTheGuardsDeadline() {
        standbys();
        SimNode primary = cluster.primary().orElseThrow();
        Optional<Long> former = primary.guard().deadlineNanos();
        while (primary.guard().deadlineNanos().equals(former)) {
            runFor(1);
        }
        SimProcess agent = primary.process().orElseThrow();
        long now = cluster.scheduler().now();
        cluster.liveness().disturbedUntil(now + 90 * SECOND);
        agent.freezeUntil(now + 11 * SECOND);
        beforeWrite = node -> {
            if (node == primary) {
                agent.freezeUntil(now + 90 * SECOND);
            }
        };

        cluster.faults().mistakes().deleteLeaderKey();
        runFor(30);

        assertThat(cluster.dcs().holder()).isEmpty();
        assertThat(primary.postgres().acceptsWrites()).isFalse();
    }

    /**
     * The Consul agent on the primary's machine leaves the Consul cluster and exits. The leader key and the member key
     * vanish, and the primary cannot learn of that.
     */
    @Test
    void noStandbyIsPromotedWhileAPrimaryWhoseLeaseWasRevokedStillRuns() {
        List<SimNode> standbys = standbys();
        SimNode primary = cluster.primary().orElseThrow();
        cluster.network()
                .cut(
                        primary.index(),
                        cluster.network().dcs(),
                        cluster.scheduler().now() + 90 * SECOND);

        cluster.faults().mistakes().revokeLeadersLease();
        runFor(5);

        assertThat(cluster.primary()).contains(primary);
        assertThat(standbys).allMatch(standby -> standby.reports("is still alive"));
        runFor(35);
        assertThat(cluster.primary()).get().isIn(standbys);
    }

    private List<SimNode> standbys() {
        cluster.begin();
        runFor(60);
        return cluster.nodes().stream()
                .filter(node -> node.postgres().isReplica())
                .toList();
    }

    private void crashAllAndWipe() {
        cluster.nodes().forEach(SimNode::crashMachine);
        cluster.faults().mistakes().wipeDcs();
    }

    private void runFor(long seconds) {
        cluster.scheduler().runUntil(cluster.scheduler().now() + seconds * SECOND);
    }
}
