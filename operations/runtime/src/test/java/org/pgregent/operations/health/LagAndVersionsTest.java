package org.pgregent.operations.health;

import static java.util.Optional.empty;
import static org.assertj.core.api.Assertions.assertThat;

import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.pgregent.admin.model.HealthProblem;
import org.pgregent.admin.model.HealthReport;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Evidence;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.Replica;
import org.pgregent.core.model.SyncState;
import org.pgregent.core.model.Versioned;
import org.pgregent.pg.observe.CommitProbe;

class LagAndVersionsTest {

    private static final NodeName N1 = new NodeName("n1");
    private static final NodeName N2 = new NodeName("n2");
    private static final Map<String, Object> AGENT = Map.of("regent_version", "0.1.0");
    private static final long MB = 1 << 20;

    @Test
    void differentVersionsAreReportedWithTheirMembers() {
        assertThat(versions(AGENT, "17.4")).isEmpty();
        assertThat(versions(AGENT, "17.5"))
                .containsExactly("The PostgreSQL versions differ: 17.4 on [n1], 17.5 on [n2]");
        assertThat(versions(Map.of("regent_version", "0.2.0"), "17.4"))
                .containsExactly("The agent versions differ: pgregent 0.1.0 on [n1], pgregent 0.2.0 on [n2]");
        assertThat(versions(Map.of("version", "4.1.5"), "17.4"))
                .containsExactly("The agent versions differ: Patroni 4.1.5 on [n2], pgregent 0.1.0 on [n1]");
    }

    @Test
    void onlyAMemberBeyondTheLimitLags() {
        assertThat(NodeChecks.lagging(cycle(AGENT, 0, replica("n2", MB), replica("barman", 5 * MB))))
                .isEmpty();
        assertThat(NodeChecks.lagging(cycle(AGENT, 0, replica("n2", MB + 1)))).isEqualTo(Map.of("n2", MB + 1));
    }

    @Test
    void lagIsReportedOnlyIfItLasts() {
        EarlierCycles cycles = new EarlierCycles();
        cycles.onCycle(cycle(AGENT, 0, replica("n2", 15 * MB)));
        assertThat(cycles.lastingLag()).isEmpty();
        cycles.onCycle(cycle(AGENT, 0, replica("n2", 9 * MB)));
        assertThat(cycles.lastingLag()).isEqualTo(Map.of("n2", 9 * MB));
        cycles.onCycle(cycle(AGENT, 0, replica("n2", 0)));
        assertThat(cycles.lastingLag()).isEmpty();
    }

    @Test
    void replayLagIsReportedUnlessADelayIsConfigured() {
        assertThat(NodeChecks.replay(N1, cycle(AGENT, MB), false)).isEmpty();
        assertThat(NodeChecks.replay(N1, cycle(AGENT, 5 * MB), true)).isEmpty();
        assertThat(NodeChecks.replay(N1, cycle(AGENT, 5 * MB), false).map(Finding::problem))
                .contains("n1 has not replayed 5 MB of WAL");
    }

    @Test
    void aMissingLeaderIsCritical() {
        assertThat(findings(cycle(AGENT, 0), Map.of()))
                .filteredOn(Finding::critical)
                .extracting(Finding::problem)
                .contains("The cluster has no leader");
    }

    @Test
    void theClockThatDiffersIsNamedEvenIfItIsThisNodes() {
        NodeReport ahead = report("17.4").with(Map.of(NodeReport.CLOCK_OFFSET, 7_200_000));
        assertThat(findings(
                        cycle(AGENT, 0),
                        Map.of(
                                N1,
                                ahead.with(Map.of(NodeReport.CLOCK_OFFSET, 0)),
                                N2,
                                ahead,
                                new NodeName("n3"),
                                ahead)))
                .filteredOn(finding -> finding.check() == Finding.Check.CLOCK)
                .extracting(Finding::problem)
                .containsExactly("The clock of n1 is 2 h behind the others");
    }

    @Test
    void synchronousCrossSiteInTheDcsIsAWarning() {
        DynamicConfig config = new DynamicConfig(Map.of("synchronous_cross_site", "remote_only"));
        assertThat(findings(cycle(config, AGENT, 0), Map.of()))
                .filteredOn(finding -> finding.problem().contains("synchronous_cross_site"))
                .extracting(Finding::severity)
                .containsExactly(HealthProblem.Severity.WARNING);
    }

    @Test
    void aPrimaryWhoseTablesCannotGrowIsDown() {
        Cycle cycle = cycle(AGENT, 0);
        NodeReport full = new NodeReport(List.of(), empty(), Set.of(NodeReport.Fact.DISK_FULL), List.of(), Map.of());
        Survey survey = new Survey(
                N1,
                Optional.of(cycle),
                Map.of(N1, cycle.cluster().member(N1).orElseThrow()),
                Map.of(N1, full),
                Set.of(),
                Map.of(N1, CommitProbe.State.COMMITS),
                List.of(),
                cycle.wall());
        assertThat(HealthReports.of(survey, List.of(), empty()).state()).isEqualTo(HealthReport.State.DOWN);
    }

    @Test
    void aWraparoundIsAnnounced() {
        assertThat(NodeChecks.wraparound(200_000_000)).isEmpty();
        assertThat(NodeChecks.wraparound(2_047_000_000)
                        .filter(Finding::critical)
                        .orElseThrow()
                        .problem())
                .contains("100 million transactions");
    }

    private static List<String> versions(Map<String, Object> agent, String postgres) {
        return findings(cycle(agent, 0), Map.of(N1, report("17.4"), N2, report(postgres))).stream()
                .map(Finding::problem)
                .filter(problem -> problem.contains("versions"))
                .toList();
    }

    private static List<Finding> findings(Cycle cycle, Map<NodeName, NodeReport> reports) {
        return new ClusterChecks(new Survey(
                        N1, Optional.of(cycle), Map.of(), reports, Set.of(), Map.of(), List.of(), cycle.wall()))
                .findings(cycle.wall());
    }

    private static NodeReport report(String postgres) {
        return new NodeReport(List.of(), Optional.of(postgres), Set.of(), List.of(), Map.of());
    }

    private static Replica replica(String name, long lag) {
        return new Replica("replicator", name, "10.0.0.2", "streaming", "async", 0, behind(lag));
    }

    private static Optional<Lsn> behind(long bytes) {
        return Optional.of(new Lsn(100 * MB - bytes));
    }

    /** Returns an HA cycle of the standby n1, in a cluster with n2. */
    private static Cycle cycle(Map<String, Object> fieldsOfN2, long replayLag, Replica... replicas) {
        return cycle(new DynamicConfig(Map.of()), fieldsOfN2, replayLag, replicas);
    }

    private static Cycle cycle(
            DynamicConfig config, Map<String, Object> fieldsOfN2, long replayLag, Replica... replicas) {
        var members = List.of(new MemberView(N1, AGENT, empty(), "1"), new MemberView(N2, fieldsOfN2, empty(), "1"));
        var cluster = new ClusterView(
                true,
                0,
                empty(),
                empty(),
                Optional.of(new Versioned<>(config, "1")),
                empty(),
                members,
                empty(),
                empty(),
                empty(),
                empty(),
                empty(),
                empty(),
                Optional.empty(),
                Evidence.NONE,
                false);
        var wal = new PostgresView.Wal(empty(), behind(0), behind(replayLag), empty(), empty(), false, empty());
        var postgres = new PostgresView(
                PostgresView.DataDir.PRESENT,
                PostgresView.Process.RUNNING,
                PostgresView.Probe.ANSWERED,
                empty(),
                true,
                empty(),
                wal,
                empty(),
                empty(),
                empty(),
                List.of(replicas),
                List.of(),
                List.of(),
                Map.of(),
                empty(),
                empty(),
                OptionalInt.empty(),
                SyncState.NONE,
                empty());
        return Cycles.at(0, "n1", cluster, postgres, empty());
    }
}
