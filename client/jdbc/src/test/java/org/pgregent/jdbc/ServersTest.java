package org.pgregent.jdbc;

import static org.assertj.core.api.Assertions.assertThat;
import static org.pgregent.jdbc.Reports.A;
import static org.pgregent.jdbc.Reports.leader;

import java.util.Map;
import org.junit.jupiter.api.Test;
import org.pgregent.jdbc.Servers.Probe;
import org.pgregent.jdbc.Servers.Role;

class ServersTest {

    private static final Probe DOWN = new Probe(Role.DOWN, 0, 0, 0, 0, 0, null);

    private static Probe primary(int timeline) {
        return new Probe(Role.PRIMARY, timeline, 0, 0, 0, 0, null);
    }

    private static Probe standby(int lag) {
        return new Probe(Role.STANDBY, 0, 0, lag, 0, 0, null);
    }

    private static Topology ledBy(String name) {
        return Topology.UNKNOWN.with(A, leader(name), 0);
    }

    @Test
    void withoutAgentsTheHighestTimelineWins() {
        Servers servers = new Servers(Topology.UNKNOWN, Map.of("a:1", primary(1), "b:1", primary(2)));
        assertThat(servers.primary()).contains("b:1");
        assertThat(servers.isLostPrimary("a:1")).isTrue();
    }

    @Test
    void withoutAgentsAFormerPrimaryIsNotUsedAgain() {
        Map<String, Probe> probes = Map.of("a:1", primary(1), "b:1", DOWN);
        assertThat(new Servers(Topology.UNKNOWN, probes, 2).primary()).isEmpty();
        assertThat(new Servers(ledBy("a"), probes, 2).primary()).contains("a:1");
    }

    @Test
    void aPrimaryGetsNoNewTransactionsOnceTheAgentsNameAnotherLeader() {
        Map<String, Probe> probes = Map.of("a:1", primary(1), "b:1", standby(0));
        assertThat(new Servers(ledBy("b"), probes).isBeingReplaced("a:1")).isTrue();
        assertThat(new Servers(ledBy("a"), probes).isBeingReplaced("a:1")).isFalse();
    }

    @Test
    void aManuallyPromotedStandbyDoesNotReplaceTheLeader() {
        assertThat(new Servers(ledBy("a"), Map.of("a:1", primary(1), "b:1", primary(2))).primary())
                .contains("a:1");
    }

    @Test
    void aLeaderIsNotUsedBeforeItsPromotion() {
        assertThat(new Servers(ledBy("b"), Map.of("a:1", primary(1), "b:1", standby(0))).primary())
                .isEmpty();
    }

    @Test
    void aSilentPrimaryIsLostOnlyWhenItHasLostTheLeaderKey() {
        Map<String, Probe> probes = Map.of("a:1", DOWN, "b:1", standby(0));
        assertThat(new Servers(ledBy("a"), probes).isLostPrimary("a:1")).isFalse();
        assertThat(new Servers(Topology.UNKNOWN, probes).isLostPrimary("a:1")).isFalse();
        assertThat(new Servers(ledBy("none"), probes).isLostPrimary("a:1")).isTrue();
    }

    @Test
    void aSecondNameOfThePrimaryIsNotLost() {
        assertThat(new Servers(ledBy("a"), Map.of("a:1", primary(1), "alias:1", primary(1))).isLostPrimary("alias:1"))
                .isFalse();
    }

    @Test
    void standbysAreFilteredByLagAndTag() {
        Servers servers = new Servers(ledBy("a"), Map.of("a:1", primary(1), "b:1", standby(10), "c:1", standby(0)));
        assertThat(servers.standbys(10)).containsExactly("b:1");
        assertThat(servers.standbys(9)).isEmpty();
    }
}
