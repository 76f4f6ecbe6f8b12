package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Lease;

/** Tests a cluster with ttl 20, loop_wait 1 and retry_timeout 3, whose clients write nothing from 60 s to 120 s. */
@Tag("simulator")
class IdleStandbyTest {

    private static final long SECOND = 1_000_000_000L;

    /** The sender of each read and each lease renewal. */
    private final List<SimNode> requests = new ArrayList<>();

    private final Mutant counting = Mutant.ports(
            "counting",
            Invariant.CONVERGES,
            "counts the DCS requests",
            (node, ports) -> Wrappers.with(ports, new Wrappers.ForwardingDcs(ports.dcs()) {
                @Override
                public Renewal renewAndRead(Lease lease, String prefix, Duration timeout) throws DcsException {
                    requests.add(node);
                    return real.renewAndRead(lease, prefix, timeout);
                }

                @Override
                public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
                    requests.add(node);
                    return real.readAll(prefix, timeout);
                }
            }));

    private final SimCluster cluster = new SimCluster(Setup.quiet(13, 20, 1, 3, 0), RealAgent::new, counting, true);
    private SimNode primary;
    private SimNode standby;

    @BeforeEach
    void runUntilIdle() {
        cluster.begin();
        cluster.scheduler().runUntil(70 * SECOND);
        primary = cluster.primary().orElseThrow();
        standby = cluster.nodes().get(cluster.nodes().get(0) == primary ? 1 : 0);
        requests.clear();
    }

    @AfterEach
    void close() {
        cluster.scheduler().close();
    }

    @Test
    void onlyTheLeaderUsesTheDcsEveryLoopWait() {
        cluster.scheduler().runUntil(100 * SECOND);

        assertThat(requests).filteredOn(primary::equals).hasSizeBetween(29, 31);
        assertThat(requests).filteredOn(standby::equals).hasSizeBetween(9, 11);
    }

    @Test
    void newWalEndsTheIdlePeriod() {
        cluster.scheduler().runUntil(121 * SECOND + SECOND / 2);
        requests.clear();
        cluster.scheduler().runUntil(131 * SECOND + SECOND / 2);

        assertThat(requests).filteredOn(standby::equals).hasSizeGreaterThanOrEqualTo(9);
    }

    @Test
    void aChangeOfAWatchedKeyEndsTheIdlePeriod() {
        while (!requests.contains(standby)) {
            cluster.scheduler().runUntil(cluster.scheduler().now() + SECOND / 10);
        }
        cluster.scheduler().runUntil(cluster.scheduler().now() + SECOND / 10);
        requests.clear();

        assertThat(cluster.operator().changeTtl(30)).isTrue();
        cluster.scheduler().runUntil(cluster.scheduler().now() + SECOND / 2);

        assertThat(requests).contains(standby);
    }
}
