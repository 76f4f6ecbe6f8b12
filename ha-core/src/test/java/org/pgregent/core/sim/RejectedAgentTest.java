package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.core.model.Tags;

/** The elected standby's agent loses its access to PostgreSQL before the promotion. */
@Tag("simulator")
class RejectedAgentTest {

    private static final long SECOND = 1_000_000_000L;

    /** The third node is tagged nofailover, and the former primary does not start while another node is the leader. */
    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3})
    void theFormerPrimaryTakesOver(long seed) {
        Setup setup = Setup.quiet(seed, 20, 5, 5, 0)
                .withTags(List.of(Tags.NONE, Tags.NONE, new Tags(Map.of("nofailover", true))));
        SimCluster cluster = new SimCluster(setup, RealAgent::new, Mutant.NONE, true);
        try {
            cluster.begin();
            cluster.scheduler().runUntil(60 * SECOND);
            SimNode former = cluster.primary().orElseThrow();
            SimNode elected = cluster.nodes().get(1 - former.index());
            former.crashMachine();
            while (!elected.reports("acquiring the leader key")) {
                cluster.scheduler().runUntil(cluster.scheduler().now() + SECOND / 10_000);
            }
            elected.postgres().rejectsUntil = 600 * SECOND;
            former.startAgent();

            cluster.scheduler().runUntil(180 * SECOND);

            assertThat(cluster.primary()).contains(former);
        } finally {
            cluster.scheduler().close();
        }
    }
}
