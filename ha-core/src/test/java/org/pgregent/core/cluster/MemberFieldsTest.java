package org.pgregent.core.cluster;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import org.junit.jupiter.api.Test;
import org.pgregent.core.model.ClientsView;
import org.pgregent.core.model.FailsafeView;
import org.pgregent.core.model.GenerationView;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.Membership;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.RestartPlan;
import org.pgregent.core.model.RestartRequest;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;

class MemberFieldsTest {

    private static NodeView node(TaskKind kind, TaskView.Phase phase) {
        return node(kind, phase, PostgresView.of(DataDir.PRESENT, Process.STOPPED));
    }

    private static NodeView node(TaskKind kind, TaskView.Phase phase, PostgresView postgres) {
        return node(NodeView.Bootstrap.INITDB, kind, phase, postgres);
    }

    private static NodeView node(
            NodeView.Bootstrap bootstrap, TaskKind kind, TaskView.Phase phase, PostgresView postgres) {
        boolean failed = phase == TaskView.Phase.FAILED;
        return new NodeView(
                new NodeName("n1"),
                Tags.NONE,
                bootstrap,
                postgres,
                LeaseView.NONE,
                GuardView.ABSENT,
                Optional.of(new TaskView(
                        1,
                        kind,
                        phase,
                        0,
                        Optional.empty(),
                        failed ? Optional.of("it broke") : Optional.empty(),
                        Optional.empty())),
                PeerAnswers.NONE,
                false,
                Optional.empty(),
                false,
                List.of(),
                Membership.NONE,
                FailsafeView.NONE,
                ClientsView.NONE,
                GenerationView.NONE);
    }

    private static MemberFields fields(Optional<String> proxyUrl) {
        return new MemberFields(
                () -> new MemberFields.Addresses("postgres://h:1/postgres", proxyUrl, "http://h:2/patroni"), "1");
    }

    @Test
    void publishesTheProxyUrlIfConfigured() {
        NodeView node = node(TaskKind.STOP, TaskView.Phase.DONE);

        assertThat(fields(Optional.of("postgres://p:6432/postgres"))
                        .of(node, Optional.empty(), Optional.empty(), false))
                .containsEntry("proxy_url", "postgres://p:6432/postgres");
        assertThat(fields(Optional.empty()).of(node, Optional.empty(), Optional.empty(), false))
                .doesNotContainKey("proxy_url");
    }

    @Test
    void publishesTheCurrentAddresses() {
        NodeView node = node(TaskKind.STOP, TaskView.Phase.DONE);
        AtomicReference<MemberFields.Addresses> now =
                new AtomicReference<>(new MemberFields.Addresses("postgres://h:1/x", Optional.empty(), "http://h:2/"));
        MemberFields fields = new MemberFields(now::get, "1");
        assertThat(fields.of(node, Optional.empty(), Optional.empty(), false))
                .containsEntry("conn_url", "postgres://h:1/x");
        now.set(new MemberFields.Addresses("postgres://i:1/x", Optional.of("postgres://p:6/x"), "http://h:2/"));
        assertThat(fields.of(node, Optional.empty(), Optional.empty(), false))
                .containsEntry("conn_url", "postgres://i:1/x")
                .containsEntry("proxy_url", "postgres://p:6/x");
    }

    @Test
    void publishesAScheduledRestartAsPatroniDoes() {
        MemberFields fields = fields(Optional.empty());
        RestartPlan plan = new RestartPlan(
                "2037-01-01T00:00:00+00:00",
                RestartRequest.ANY,
                Optional.of(Instant.parse("2026-11-21T03:28:14.501620Z")));

        String json = new String(
                Json.write(fields.of(
                        node(TaskKind.STOP, TaskView.Phase.DONE), Optional.empty(), Optional.of(plan), false)),
                StandardCharsets.UTF_8);

        assertThat(json)
                .contains("\"scheduled_restart\":{\"schedule\":\"2037-01-01T00:00:00+00:00\","
                        + "\"postmaster_start_time\":\"2026-11-21 03:28:14.501620+00:00\"}");
    }

    /**
     * The member key must not say "primary" during crash recovery. If this node is unreachable in a leader election,
     * the other nodes take its role from that key.
     */
    @Test
    void aServerInCrashRecoveryIsNotPublishedAsPrimary() {
        PostgresView starting = PostgresView.of(DataDir.PRESENT, Process.STARTING);

        assertThat(role(TaskKind.START_PRIMARY, starting)).isEqualTo("primary");
        assertThat(role(TaskKind.CRASH_RECOVERY, starting)).isEqualTo("demoted");
    }

    private static Object role(TaskKind kind, PostgresView postgres) {
        return fields(Optional.empty())
                .of(node(kind, TaskView.Phase.RUNNING, postgres), Optional.empty(), Optional.empty(), false)
                .get("role");
    }

    @Test
    void usesPatronisStateNames() {
        assertThat(MemberFields.state(node(TaskKind.RESTART_PRIMARY, TaskView.Phase.RUNNING)))
                .isEqualTo("restarting");
        assertThat(MemberFields.state(node(TaskKind.RESTART_REPLICA, TaskView.Phase.FAILED)))
                .isEqualTo("restart failed");
        assertThat(MemberFields.state(node(TaskKind.REINITIALIZE, TaskView.Phase.RUNNING)))
                .isEqualTo("creating replica");
    }

    @Test
    void theStateDistinguishesInitdbFromCustomBootstrap() {
        assertThat(bootstrapState(NodeView.Bootstrap.INITDB, TaskView.Phase.RUNNING, Process.STOPPED))
                .isEqualTo("initializing new cluster");
        assertThat(bootstrapState(NodeView.Bootstrap.INITDB, TaskView.Phase.FAILED, Process.STOPPED))
                .isEqualTo("initdb failed");
        assertThat(bootstrapState(NodeView.Bootstrap.COMMAND, TaskView.Phase.RUNNING, Process.STOPPED))
                .isEqualTo("running custom bootstrap script");
        assertThat(bootstrapState(NodeView.Bootstrap.COMMAND, TaskView.Phase.RUNNING, Process.STARTING))
                .isEqualTo("starting after custom bootstrap");
        assertThat(bootstrapState(NodeView.Bootstrap.COMMAND, TaskView.Phase.FAILED, Process.STOPPED))
                .isEqualTo("custom bootstrap failed");
    }

    private static String bootstrapState(NodeView.Bootstrap bootstrap, TaskView.Phase phase, Process process) {
        return MemberFields.state(
                node(bootstrap, TaskKind.INITDB, phase, PostgresView.of(DataDir.UNFINISHED, process)));
    }
}
