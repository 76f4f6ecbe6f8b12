package org.pgregent.core.sim;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import org.pgregent.core.model.Tags;

/**
 * A synchronous standby stops answering the primary but still reaches the DCS. The cluster uses the default ttl,
 * loop_wait and retry_timeout.
 */
@Tag("simulator")
class SilentStandbyTest {

    private static final long SECOND = 1_000_000_000L;

    private SimCluster cluster;
    private SimNode primary;
    private SimNode preferred;
    private SimNode spare;

    @AfterEach
    void end() {
        cluster.scheduler().close();
    }

    @ParameterizedTest
    @ValueSource(strings = {"on,no-strict", "on,strict", "quorum,no-strict", "quorum,strict"})
    void commitsResumeWithinThreeSeconds(String mode) {
        begin(mode);
        cutPreferred(50);
        long awaited = primary.postgres().wal.lsn();

        runFor(3);

        assertThat(primary.postgres().sync.acknowledged()).isGreaterThan(awaited);
        assertThat(primary.postgres().sync.inFile.count()).isOne();
    }

    @Test
    void thePreferredStandbyComesBackOnlyAfterAMinute() {
        begin("on,no-strict");
        cutPreferred(5);
        runFor(55);
        assertThat(primary.postgres().sync.inFile.standbys()).containsExactly(spare.name());
        runFor(30);
        assertThat(primary.postgres().sync.inFile.standbys()).containsExactly(preferred.name());
    }

    @Test
    void aSlowStandbyThatMakesProgressStaysSynchronous() {
        begin("on,no-strict");
        String key = cluster.dcs().text(SimCluster.BASE + "/sync").orElseThrow();
        for (int i = 0; i < 60; i++) {
            cutPreferred(0.6);
            runFor(0.9);
            assertThat(cluster.dcs().text(SimCluster.BASE + "/sync")).contains(key);
        }
    }

    @Test
    void nothingChangesWithoutTheDcs() {
        begin("on,no-strict");
        cluster.dcs().beginOutage(in(10), false);
        cutPreferred(50);
        runFor(10);
        assertThat(primary.postgres().sync.inFile.standbys()).containsExactly(preferred.name());
        runFor(15);
        assertThat(primary.postgres().sync.inFile.standbys()).containsExactly(spare.name());
    }

    /**
     * Starts the cluster. n3 is tagged {@code nofailover}, so that commits depend on a single standby in quorum mode
     * too.
     */
    private void begin(String mode) {
        Setup setup = Setup.quiet(1, mode, 30, 10, 10, 0)
                .withTags(List.of(Tags.NONE, Tags.NONE, new Tags(Map.of("nofailover", true))));
        cluster = new SimCluster(setup, RealAgent::new, Mutant.NONE, false);
        cluster.begin();
        runFor(90);
        primary = cluster.primary().orElseThrow();
        preferred = cluster.node(primary.index() == 0 ? "n2" : "n1");
        spare = cluster.node("n3");
        assertThat(primary.postgres().sync.inFile.standbys()).containsExactly(preferred.name());
    }

    private void cutPreferred(double seconds) {
        cluster.network().cut(primary.index(), preferred.index(), in(seconds));
    }

    private long in(double seconds) {
        return cluster.scheduler().now() + (long) (seconds * SECOND);
    }

    private void runFor(double seconds) {
        cluster.scheduler().runUntil(in(seconds));
    }
}
