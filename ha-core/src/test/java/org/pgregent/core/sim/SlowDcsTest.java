package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.model.RestartRequest;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.WriteResult;

/**
 * Tests a cluster whose DCS answers every request slowly for over ten minutes. Renewing a lease takes two round trips
 * to the DCS, so it is delayed twice.
 */
@Tag("simulator")
class SlowDcsTest {

    private static final long SECOND = 1_000_000_000L;
    private static final long MILLI = 1_000_000L;

    /** Each seed makes the DCS slow at a different point between two lease renewals. */
    @ParameterizedTest
    @CsvSource({"30,10,10,1700", "30,10,10,3000", "30,10,10,4800", "20,5,5,2400", "20,1,3,1400", "60,10,20,9000"})
    void thePrimaryKeepsRunning(int ttl, int loopWait, int retryTimeout, int roundTripMillis) {
        for (int seed = 1; seed <= 10; seed += 3) {
            SimCluster cluster = new SimCluster(
                    Setup.quiet(seed, ttl, loopWait, retryTimeout, 0), RealAgent::new, Mutant.NONE, true);
            try {
                cluster.begin();
                cluster.scheduler().runUntil((120 + seed) * SECOND);
                SimNode primary = cluster.primary().orElseThrow();
                // Declare the cluster stable: from here on, the simulator fails the test if any postmaster exits.
                cluster.ledger().settled();

                cluster.faults().slowDcs(roundTripMillis * MILLI, 720 * SECOND);
                cluster.scheduler().runUntil(780 * SECOND);

                assertThat(cluster.primary()).contains(primary);
                assertThat(cluster.healthProblem()).isEmpty();
            } finally {
                cluster.scheduler().close();
            }
        }
    }

    /**
     * The leader key is deleted during a renewal, so the guard keeps its deadline, and all later writes time out. The
     * agent must stop PostgreSQL by that deadline, not by that of the lease. Regression test for seed 1243001473.
     */
    @Test
    void aPrimaryThatCannotRetakeItsDeletedKeyIsStoppedBeforeTheGuardActs() {
        Mutant losesKey = Mutant.ports(
                "loses-key",
                "",
                "",
                (node, ports) -> Wrappers.with(ports, new Wrappers.ForwardingDcs(ports.dcs()) {
                    private boolean deleted;

                    @Override
                    public boolean renew(Lease lease, Duration timeout) throws DcsException {
                        if (!deleted
                                && node.cluster().scheduler().now() > 90 * SECOND
                                && node.postgres().acceptsWrites()) {
                            node.cluster().faults().mistakes().deleteLeaderKey();
                            deleted = true;
                        }
                        return real.renew(lease, timeout);
                    }

                    @Override
                    public WriteResult put(
                            String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
                            throws DcsException {
                        if (deleted) {
                            node.cluster().scheduler().current().sleep(timeout.toNanos());
                            throw new DcsUnavailableException("timed out");
                        }
                        return real.put(key, value, expect, lease, timeout);
                    }
                }));
        SimCluster cluster = new SimCluster(Setup.quiet(1, 30, 10, 10, 0), RealAgent::new, losesKey, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(60 * SECOND);
            SimNode primary = cluster.primary().orElseThrow();

            cluster.faults().slowDcs(800 * MILLI, 120 * SECOND);
            cluster.scheduler().runUntil(120 * SECOND);

            assertThat(primary.postgres().acceptsWrites()).isFalse();
        } finally {
            cluster.scheduler().close();
        }
    }

    /**
     * The primary takes its deleted key again and replies to an operator's request, and then the DCS stops answering.
     * The agent goes by its lease, so the guard must have that deadline too. Regression test for seed 1257007005.
     */
    @Test
    void aPrimaryThatHasRetakenItsDeletedKeyIsStoppedBeforeTheGuardActs() {
        Mutant retakesKey = Mutant.ports(
                "retakes-key",
                "",
                "",
                (node, ports) -> Wrappers.with(ports, new Wrappers.ForwardingDcs(ports.dcs()) {
                    private boolean deleted;

                    @Override
                    public boolean renew(Lease lease, Duration timeout) throws DcsException {
                        if (deleted) {
                            node.cluster().scheduler().current().sleep(timeout.toNanos());
                            throw new DcsUnavailableException("timed out");
                        }
                        if (node.cluster().scheduler().now() > 90 * SECOND
                                && node.postgres().acceptsWrites()) {
                            node.cluster().faults().mistakes().deleteLeaderKey();
                            deleted = true;
                        }
                        return real.renew(lease, timeout);
                    }

                    @Override
                    public WriteResult put(
                            String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
                            throws DcsException {
                        if (deleted && key.endsWith("/leader")) {
                            node.cluster().scheduler().current().sleep(5 * SECOND);
                            String later = node.clock().wall().plusSeconds(600).toString();
                            node.cluster()
                                    .nodeRequests()
                                    .submit(node, new NodeRequest.PlanRestart(later, RestartRequest.ANY));
                        }
                        return real.put(key, value, expect, lease, timeout);
                    }
                }));
        SimCluster cluster = new SimCluster(Setup.quiet(1, 30, 10, 10, 0), RealAgent::new, retakesKey, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(60 * SECOND);
            SimNode primary = cluster.primary().orElseThrow();
            cluster.faults().slowDcs(800 * MILLI, 120 * SECOND);

            cluster.scheduler().runUntil(130 * SECOND);

            assertThat(primary.postgres().acceptsWrites()).isFalse();
        } finally {
            cluster.scheduler().close();
        }
    }

    /**
     * The primary needs a new lease, which takes three round trips. If they do not fit into the time that is left, the
     * agent must stop PostgreSQL before the guard does; the simulator fails the test otherwise.
     */
    @ParameterizedTest
    @ValueSource(ints = {2800, 3400, 4000})
    void theDcsLosesItsData(int roundTripMillis) {
        for (int delay = 0; delay < 12; delay += 2) {
            SimCluster cluster = new SimCluster(Setup.quiet(1, 30, 5, 10, 0), RealAgent::new, Mutant.NONE, true);
            try {
                cluster.begin();
                cluster.scheduler().runUntil(60 * SECOND);
                cluster.faults().slowDcs(roundTripMillis * MILLI, 150 * SECOND);
                cluster.scheduler().runUntil((70 + delay) * SECOND);
                cluster.faults().mistakes().wipeDcs();

                cluster.scheduler().runUntil(270 * SECOND);

                assertThat(cluster.healthProblem()).isEmpty();
            } finally {
                cluster.scheduler().close();
            }
        }
    }

    @ParameterizedTest
    @CsvSource({"30,10,10,600", "30,10,10,2200", "30,10,10,3100", "20,1,3,1200", "20,4,7,1800", "60,10,20,6000"})
    void aLostPrimaryIsReplaced(int ttl, int loopWait, int retryTimeout, int roundTripMillis) {
        for (int seed = 1; seed <= 10; seed += 3) {
            SimCluster cluster = new SimCluster(
                    Setup.quiet(seed, ttl, loopWait, retryTimeout, 0), RealAgent::new, Mutant.NONE, true);
            try {
                cluster.begin();
                cluster.scheduler().runUntil(120 * SECOND);
                SimNode lost = cluster.primary().orElseThrow();
                cluster.faults().slowDcs(roundTripMillis * MILLI, 720 * SECOND);
                cluster.scheduler().runUntil((120 + 7 * (seed - 1)) * SECOND);

                lost.crashMachine();
                // No timing assertion is needed here: the simulator itself fails the test if the failover takes too
                // long.
                cluster.scheduler().runUntil(600 * SECOND);

                assertThat(cluster.primary()).isPresent().get().isNotSameAs(lost);
            } finally {
                cluster.scheduler().close();
            }
        }
    }
}
