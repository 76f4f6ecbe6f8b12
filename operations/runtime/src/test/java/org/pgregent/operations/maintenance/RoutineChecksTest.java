package org.pgregent.operations.maintenance;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.nio.file.Path;
import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.pgregent.admin.model.MaintenanceStart;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MaintenanceMarks;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PostgresView;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.HostPort;
import org.pgregent.operations.dispatch.ClusterAccess;
import org.pgregent.operations.dispatch.TestAgents;
import org.pgregent.operations.health.Cycles;

class RoutineChecksTest {
    private static final String RESTART = "\"regent_agent_restart\": {\"director\": \"n1\", \"resuming\": %s}";

    private TestAgents agents;
    private ClusterAccess access;

    @BeforeEach
    void startThreeMembers(@TempDir Path directory) throws Exception {
        agents = new TestAgents(directory);
        access = agents.start("n1").cluster();
        standby("n2", Map.of());
        standby("n3", Map.of());
        configure("\"ttl\": 30");
    }

    @AfterEach
    void stop() {
        agents.close();
    }

    private void standby(String name, Map<String, Object> tags) throws Exception {
        agents.register(
                name, "http://" + name, Map.of("replication_state", "streaming", "tags", tags, "replay_lsn", 100));
    }

    private void configure(String more) throws Exception {
        agents.put("config", "{\"synchronous_mode\": \"quorum\", " + more + "}");
    }

    private RebootCheck check(MaintenanceStart request) throws Exception {
        return new RebootCheck(access.read(), access.settingsOf(access.read()), request);
    }

    private void admit(MaintenanceStart request, String serving) throws Exception {
        check(request)
                .requireDispensable(new DcsServers(
                        Stream.of("n1", "n2", "n3")
                                .map(host -> new Dcs.Server(new HostPort(host, 2181), serving.contains(host), true))
                                .toList(),
                        access.read()));
    }

    @Test
    void aSecondMachineNeedsBothAcceptances() throws Exception {
        configure("\"regent_maintenance\": {\"n3\": \"member\"}");
        admit(new MaintenanceStart("n3", false, false), "n1 n2");
        assertThatThrownBy(() -> admit(new MaintenanceStart("n2", false, true), "n1 n2 n3"))
                .hasMessageContaining("--accept-quorum-loss");
        assertThatThrownBy(() -> admit(new MaintenanceStart("n1", true, false), "n1 n2 n3"))
                .hasMessageContaining("--accept-no-synchronous-standby");
        admit(new MaintenanceStart("n2", true, true), "n1 n2 n3");
    }

    @Test
    void aCascadingStandbyDoesNotReplaceItsUpstream() throws Exception {
        standby("n3", Map.of("replicatefrom", "n2"));
        assertThatThrownBy(() -> admit(new MaintenanceStart("n2", false, false), "n1 n2 n3"))
                .hasMessageContaining("no synchronous standby");
    }

    @Test
    void aDcsServerThatIsDownCounts() {
        assertThatThrownBy(() -> admit(new MaintenanceStart("n2", false, true), "n1 n2"))
                .hasMessageContaining("no majority");
    }

    @Test
    void noOptionTakesThePrimaryAwayWithoutASuccessor() throws Exception {
        standby("n2", Map.of("nofailover", true));
        configure("\"regent_maintenance\": {\"n3\": \"member\"}");
        assertThatThrownBy(() -> admit(new MaintenanceStart("n1", true, true), "n1 n2 n3"))
                .hasMessageContaining("no standby could take over");
    }

    @Test
    void aStandbyIsReleasedWhenItHasLeftTheSyncKey() throws Exception {
        MaintenanceStart request = new MaintenanceStart("n2", false, false);
        standby("n2", Map.of(MaintenanceMarks.KEY, true));
        agents.put("sync", "{\"leader\": \"n1\", \"sync_standby\": \"n2,n3\", \"quorum\": 1}");
        assertThatThrownBy(() -> check(request).requireReleased()).hasMessageContaining("still a synchronous");
        agents.put("sync", "{\"leader\": \"n1\", \"sync_standby\": \"n3\"}");
        check(request).requireReleased();
    }

    @Test
    void aStandbyCatchesUpAlthoughTheLeaderWritesOn() throws Exception {
        CatchUp catchUp = new CatchUp(new NodeName("n2"));
        agents.put("status", "{\"optime\": 200}");
        assertThatThrownBy(() -> catchUp.check(access.read(), Duration.ofHours(1)))
                .hasMessageContaining("catching up");
        agents.put("status", "{\"optime\": 300}");
        agents.register("n2", "http://n2", Map.of("replication_state", "streaming", "replay_lsn", 250));
        catchUp.check(access.read(), Duration.ofHours(1));
        assertThatThrownBy(() -> catchUp.check(access.read(), Duration.ZERO)).hasMessageContaining("catching up");
    }

    @ParameterizedTest
    @CsvSource({
        "true, n1, false, RUNNING, LEAVE_PAUSE_ALONE",
        "on, n2, true, STOPPED, LEAVE_PAUSE_ALONE",
        "on, '', false, RUNNING, AWAIT_PRIMARY",
        "on, '', false, STOPPED, RESUME_DIRECTOR",
        "on, n1, false, RUNNING, RESUME_DIRECTOR",
        "on, n1, true, RUNNING, AWAIT_GUARD",
        "on, n1, true, STOPPED, RESUME_ALL"
    })
    void onlyTheOwnPauseIsEndedAndOnlyWithAFencedPrimary(
            String pause, String leader, boolean resuming, PostgresView.Process process, RestartEnding expected)
            throws Exception {
        configure("\"pause\": \"" + pause + "\", " + RESTART.formatted(resuming));
        agents.put("leader", leader);
        ClusterView view = access.read();
        NodeView unguarded = Cycles.at(
                        0, "n1", view, PostgresView.of(PostgresView.DataDir.PRESENT, process), Optional.empty())
                .node();
        assertThat(RestartEnding.next(AgentRestart.in(view.dynamicConfig()).orElseThrow(), view, unguarded, false))
                .isEqualTo(expected);
    }
}
