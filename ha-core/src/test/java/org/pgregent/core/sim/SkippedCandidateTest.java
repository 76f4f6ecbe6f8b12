package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.WriteResult;

/**
 * Tests situations in which the requested candidate or the most advanced standby correctly does not become the leader.
 */
@Tag("simulator")
class SkippedCandidateTest {

    private static final long SECOND = 1_000_000_000L;

    private SimCluster cluster;
    private SimNode leader;
    private SimNode passedOver;
    private SimNode winner;

    @AfterEach
    void end() {
        cluster.scheduler().close();
    }

    /**
     * An agent that cannot query its PostgreSQL reports no WAL position, so the other standbys must not wait for it.
     */
    @Test
    void aRequestedCandidateWhosePostgresDoesNotAnswerIsSkipped() {
        begin(Mutant.NONE);
        // Freeze the leader's agent for 6 s, so that every node sees the /failover key before the leader acts on it.
        // Otherwise the simulator would skip its check of which node becomes the new leader.
        leader.process().orElseThrow().freezeUntil(in(6));
        cluster.failoverRequests().failOverTo(passedOver);
        runUntil(() -> cluster.dcs().holder().isEmpty());
        passedOver.postgres().unresponsiveUntil = in(60);

        runUntil(() -> cluster.primary().isPresent());

        assertThat(cluster.primary()).contains(winner);
    }

    /**
     * The election winner freezes just before its promotion, and a standby with more WAL becomes reachable meanwhile.
     * The winner does not query the members again and is promoted anyway, which is safe because its lease is still
     * valid.
     */
    @Test
    void aStandbyThatAnswersOnlyAfterTheDecisionToPromoteIsSkipped() {
        begin(Mutant.ports(
                "freezes-before-the-promotion",
                "",
                "",
                (node, ports) -> Wrappers.changing(ports, "promote", (real, args, call) -> {
                    passedOver.postgres().unresponsiveUntil = 0;
                    cluster.faults().freeze(node, in(10), "");
                    return call.call();
                })));
        cluster.network().cut(leader.index(), winner.index(), in(3));
        cluster.scheduler().runUntil(in(2));
        leader.crashMachine();
        passedOver.postgres().unresponsiveUntil = in(600);
        assertThat(passedOver.postgres().wal.lsn())
                .isGreaterThan(winner.postgres().wal.lsn());

        runUntil(() -> cluster.primary().isPresent());

        assertThat(cluster.primary()).contains(winner);
    }

    /**
     * The operator names another candidate while the DCS holds back the first candidate's write of the leader key. That
     * write cannot be withdrawn, so the second candidate takes over afterwards.
     */
    @Test
    void aCandidateThatIsNamedTooLateTakesOverAfterwards() {
        begin(Mutant.ports(
                "request-changes-during-the-write",
                "",
                "",
                (node, ports) -> Wrappers.with(ports, new Wrappers.ForwardingDcs(ports.dcs()) {
                    @Override
                    public WriteResult put(
                            String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
                            throws DcsException {
                        if (node == winner && key.endsWith("/leader")) {
                            cluster.failoverRequests().failOverTo(passedOver);
                            cluster.dcs().beginElection(in(7));
                        }
                        return super.put(key, value, expect, lease, timeout);
                    }
                })));
        cluster.failoverRequests().failOverTo(winner);

        runUntil(() -> cluster.dcs().holder().isEmpty());
        runUntil(() -> cluster.dcs().holder().isPresent());
        assertThat(cluster.dcs().holder().orElseThrow().node()).isEqualTo(winner.name());
        runUntil(() -> passedOver.postgres().acceptsWrites());
    }

    private void begin(Mutant world) {
        cluster = new SimCluster(Setup.quiet(1, 30, 2, 5, 0), RealAgent::new, world, false);
        cluster.begin();
        cluster.scheduler().runUntil(in(60));
        leader = cluster.primary().orElseThrow();
        List<SimNode> standbys =
                cluster.nodes().stream().filter(node -> node != leader).toList();
        passedOver = standbys.get(0);
        winner = standbys.get(1);
    }

    private long in(int seconds) {
        return cluster.scheduler().now() + seconds * SECOND;
    }

    private void runUntil(BooleanSupplier condition) {
        long deadline = in(120);
        while (!condition.getAsBoolean()) {
            assertThat(cluster.scheduler().now()).isLessThan(deadline);
            cluster.scheduler().runUntil(cluster.scheduler().now() + SECOND / 1000);
        }
    }
}
