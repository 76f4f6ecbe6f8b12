package org.pgregent.core.decide;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.pgregent.core.model.Callback;
import org.pgregent.core.model.ClientsView;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.ClusterView.LeaderView;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Evidence;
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
import org.pgregent.core.model.Role;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.SyncState;
import org.pgregent.core.model.Tags;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;

/**
 * Checks which callbacks (on_start, on_stop and so on) the agent runs as PostgreSQL changes state. The expected values
 * are those that Patroni was observed to run in the same situations.
 */
class CallbackStateTest {

    /**
     * Each row has a description, a sequence of observed states, and the expected callbacks. A state is written as:
     *
     * <ul>
     * <li>{@code P1}: primary with postmaster number 1; {@code R2}: standby with postmaster number 2; {@code -}:
     *     stopped
     * <li>after a slash: the current or last background task
     * <li>suffix {@code .}: the agent is shutting down; {@code !}: another node is leader; {@code ?}: the DCS is down
     * </ul>
     */
    @ParameterizedTest(name = "{0}")
    @CsvSource({
        "a new cluster,                  -/INITDB -/START_PRIMARY P1/START_PRIMARY P1, on_start primary",
        "a replica is cloned,            -/CLONE! -/START_REPLICA! R1!, on_start replica",
        "an agent finds a server,        R1! R1!, on_start replica",
        "a promotion,                    R1! R1/PROMOTE P1/PROMOTE P1, on_start replica; on_role_change primary",
        "a switchover,                   P1 P1/STOP -/STOP -! -/START_REPLICA! R2!,"
                + " on_start primary; on_stop demoted; on_role_change replica",
        "a switchover is rolled back,    P1 -/STOP -/START_PRIMARY P2,"
                + " on_start primary; on_stop demoted; on_role_change primary",
        "a leader's server crashed,      P1 - -/START_PRIMARY P2, on_start primary; on_start primary",
        "a replica's server crashed,     R1! -! -/START_REPLICA! R2!, on_start replica; on_start replica",
        "crashed and another leads,      P1 -? -! -/START_REPLICA! R2!,"
                + " on_start primary; on_role_change demoted; on_role_change replica",
        "a replica is restarted,         R1! R1/RESTART_REPLICA! -/RESTART_REPLICA! R2/RESTART_REPLICA! R2!,"
                + " on_start replica; on_restart replica",
        "a leader is restarted,          P1 -/RESTART_PRIMARY P2/RESTART_PRIMARY, on_start primary; on_restart primary",
        "a leader's restart fails,       P1 -/RESTART_PRIMARY - -!, on_start primary; on_role_change demoted",
        "a replica is reinitialized,     R1! -/REINITIALIZE! -/START_REPLICA! R2!,"
                + " on_start replica; on_stop replica; on_start replica",
        "a replica's agent exits,        R1! -/STOP! -/STOP!, on_start replica; on_stop replica",
        "a leader's agent exits,         P1 P1/STOP. -/STOP., on_start primary; on_stop primary",
        "the DCS is unreachable,         P1 P1? -/STOP? -/START_REPLICA? R2?,"
                + " on_start primary; on_stop demoted; on_role_change replica",
    })
    void runsTheExpectedCallbacks(String description, String states, String expected) {
        CallbackState callbackState = CallbackState.NOTHING;
        List<String> callbacks = new ArrayList<>();
        for (String observed : states.trim().split(" ")) {
            CallbackState.Next next = callbackState.after(
                    cluster(observed),
                    node(observed),
                    Settings.from(new DynamicConfig(Map.of()), Duration.ofSeconds(20)));
            callbackState = next.reported();
            next.callback().map(CallbackStateTest::format).ifPresent(callbacks::add);
        }
        assertThat(String.join("; ", callbacks)).as(description).isEqualTo(expected);
    }

    private static String format(Callback callback) {
        return callback.event().key() + " " + callback.role().patroniName();
    }

    private static ClusterView cluster(String observed) {
        ClusterView known = ClusterView.UNKNOWN;
        Optional<LeaderView> leader = Optional.of(
                new LeaderView(new NodeName(observed.contains("!") ? "n2" : "n1"), Optional.of("lease"), "v"));
        return new ClusterView(
                !observed.contains("?"),
                0,
                Optional.empty(),
                known.initialize(),
                known.config(),
                leader,
                List.of(),
                known.status(),
                known.failover(),
                known.sync(),
                known.failsafe(),
                known.history(),
                Optional.empty(),
                Optional.empty(),
                Evidence.NONE,
                false);
    }

    private static NodeView node(String observed) {
        String[] parts = observed.replaceAll("[!?.]", "").split("/");
        Optional<TaskView> task = parts.length < 2
                ? Optional.empty()
                : Optional.of(new TaskView(
                        1,
                        TaskKind.valueOf(parts[1]),
                        TaskView.Phase.RUNNING,
                        0,
                        Optional.empty(),
                        Optional.empty(),
                        Optional.empty()));
        return new NodeView(
                new NodeName("n1"),
                Tags.NONE,
                NodeView.Bootstrap.INITDB,
                postgres(parts[0]),
                LeaseView.NONE,
                GuardView.ABSENT,
                task,
                PeerAnswers.NONE,
                false,
                Optional.empty(),
                observed.endsWith("."),
                List.of(),
                Membership.NONE,
                FailsafeView.NONE,
                ClientsView.NONE,
                GenerationView.NONE);
    }

    private static PostgresView postgres(String observed) {
        PostgresView stopped = PostgresView.of(DataDir.PRESENT, Process.STOPPED);
        return observed.equals("-")
                ? stopped
                : new PostgresView(
                        stopped.dataDir(),
                        Process.RUNNING,
                        PostgresView.Probe.ANSWERED,
                        Optional.of(observed.startsWith("P") ? Role.PRIMARY : Role.REPLICA),
                        observed.startsWith("R"),
                        Optional.of(observed.substring(1)),
                        stopped.wal(),
                        stopped.control(),
                        stopped.upstream(),
                        stopped.replicationState(),
                        stopped.replicas(),
                        stopped.slots(),
                        stopped.history(),
                        stopped.pendingRestart(),
                        stopped.configuration(),
                        stopped.postmasterStart(),
                        stopped.serverVersion(),
                        SyncState.NONE,
                        stopped.error());
    }
}
