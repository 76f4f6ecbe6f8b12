package org.pgregent.core.decide;

import java.util.Optional;
import org.pgregent.core.model.Callback;
import org.pgregent.core.model.Callback.Event;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;

/**
 * The role and the postmaster ID ({@code server}) last reported to the callback scripts. The next callback follows from
 * PostgreSQL's observed state, whether the agent or an operator changed it. The last task only distinguishes a
 * deliberate stop from a crash, and a restart from a start.
 */
public record CallbackState(Optional<Role> role, Optional<String> server) {

    public static final CallbackState NOTHING = new CallbackState(Optional.empty(), Optional.empty());

    /** The new state and at most one callback script to run, because starting a script kills the previous one. */
    public record Next(CallbackState reported, Optional<Callback> callback) {}

    /**
     * Returns the callback script to run now, if any. In pause, a stopped primary does not trigger on_role_change,
     * because an operator may have stopped it.
     */
    public Next after(ClusterView cluster, NodeView node, Settings settings) {
        PostgresView postgres = node.postgres();
        if (postgres.role().isPresent()) {
            boolean leads = cluster.isLeader(node.name());
            // A standby leader keeps that role until it is promoted, although the cluster is no longer a standby
            // cluster.
            boolean awaitsPromotion = leads && postgres.isReplica() && role.equals(Optional.of(Role.STANDBY_LEADER));
            return running(
                    node,
                    awaitsPromotion
                            ? Role.STANDBY_LEADER
                            : settings.roleOf(postgres.role().get(), leads));
        }
        boolean wasRunning = server.isPresent() && postgres.isStopped();
        if (wasRunning && (isTask(node, TaskKind.STOP) || isTask(node, TaskKind.REINITIALIZE))) {
            // On agent shutdown the role is unchanged. If only leadership is given up, the role becomes "demoted".
            return node.shutdownRequested() ? down(Event.ON_STOP, role) : down(Event.ON_STOP, roleAfterDemotion());
        }
        boolean notLeader = cluster.reachable() && !cluster.isLeader(node.name());
        boolean lost = notLeader && !settings.paused() && node.runningTask().isEmpty();
        return wasRunning && lost && role.equals(Optional.of(Role.PRIMARY))
                ? down(Event.ON_ROLE_CHANGE, roleAfterDemotion())
                : withoutCallback(this);
    }

    private Next running(NodeView node, Role now) {
        CallbackState next = new CallbackState(Optional.of(now), node.postgres().postmasterId());
        if (role.isPresent() && role.get() != now) {
            return next.withCallback(Event.ON_ROLE_CHANGE);
        }
        if (next.server().equals(server)) {
            return withoutCallback(next);
        }
        // Old PostgreSQL versions need a restart to change primary_conninfo, so a FOLLOW task counts as a restart.
        boolean restarted = role.isPresent()
                && node.task()
                        .map(TaskView::kind)
                        .map(kind -> kind.restarts() || kind == TaskKind.FOLLOW)
                        .orElse(false);
        return next.withCallback(restarted ? Event.ON_RESTART : Event.ON_START);
    }

    private Optional<Role> roleAfterDemotion() {
        return role.map(now -> now == Role.REPLICA ? now : Role.DEMOTED);
    }

    private static Next down(Event event, Optional<Role> now) {
        return new CallbackState(now, Optional.empty()).withCallback(event);
    }

    private static boolean isTask(NodeView node, TaskKind kind) {
        return node.task().map(task -> task.kind() == kind).orElse(false);
    }

    private Next withCallback(Event event) {
        return new Next(this, Optional.of(new Callback(event, role.orElseThrow())));
    }

    private static Next withoutCallback(CallbackState state) {
        return new Next(state, Optional.empty());
    }
}
