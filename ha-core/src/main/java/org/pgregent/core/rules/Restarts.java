package org.pgregent.core.rules;

import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.decide.RestartMemory;
import org.pgregent.core.decide.RestartMemory.Restarting;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.NodeRequest;
import org.pgregent.core.model.NodeRequest.Submitted;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.RestartPlan;
import org.pgregent.core.model.RestartRequest;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.stop.Phase;
import org.pgregent.core.stop.Purpose;

/** The rules for immediate and scheduled restarts. A leader keeps the leader key while PostgreSQL restarts. */
final class Restarts {

    private Restarts() {}

    static Optional<Decision> replyToRequests(Situation s) {
        return reportResult(s).or(() -> s.node().requests().stream()
                .map(submitted -> answer(s, submitted))
                .flatMap(Optional::stream)
                .findFirst());
    }

    private static Optional<Decision> answer(Situation s, Submitted submitted) {
        if (submitted.request() instanceof NodeRequest.Restart restart) {
            return refusal(s, submitted.id(), restart.request())
                    .flatMap(why -> reply(s, submitted.id(), false, why, s.memory()));
        } else if (submitted.request() instanceof NodeRequest.PlanRestart plan) {
            return plan(s, submitted.id(), plan);
        } else if (submitted.request() instanceof NodeRequest.CancelRestart) {
            return s.memory().restart().planned().isPresent()
                    ? reply(s, submitted.id(), true, "scheduled restart deleted", planned(s, Optional.empty()))
                    : reply(s, submitted.id(), false, "no restarts are scheduled", s.memory());
        }
        return Optional.empty();
    }

    private static Optional<Decision> plan(Situation s, long requestId, NodeRequest.PlanRestart plan) {
        return s.memory().restart().planned().isPresent()
                ? reply(s, requestId, false, "Another restart is already scheduled", s.memory())
                : reply(
                        s,
                        requestId,
                        true,
                        "Restart scheduled",
                        planned(
                                s,
                                Optional.of(new RestartPlan(
                                        plan.at(), plan.request(), s.postgres().postmasterStart()))));
    }

    private static Memory planned(Situation s, Optional<RestartPlan> plan) {
        return s.memory().with(new RestartMemory(s.memory().restart().underWay(), plan));
    }

    static Optional<Decision> reply(Situation s, long requestId, boolean done, String text, Memory next) {
        return s.then(new Action.Respond(requestId, done, text), "replying to the operator's request: " + text, next);
    }

    private static Optional<String> refusal(Situation s, long requestId, RestartRequest request) {
        Optional<Restarting> underWay = s.memory().restart().underWay();
        if (underWay.flatMap(Restarting::requestId).equals(Optional.of(requestId))) {
            return Optional.empty();
        }
        if (request.mismatch(s.postgres(), s.role()).isPresent()) {
            return Optional.of("restart conditions are not satisfied");
        }
        return underWay.isPresent()
                ? Optional.of(TaskKind.RESTART_PRIMARY.description() + " already in progress")
                : objection(s);
    }

    private static Optional<String> objection(Situation s) {
        Optional<TaskKind> task =
                s.node().runningTask().map(TaskView::kind).filter(kind -> !kind.keepsPostgresRunning());
        if (task.isPresent()) {
            return Optional.of(task.get().description() + " already in progress");
        }
        if (s.node().shutdownRequested()) {
            return Optional.of("this agent is shutting down");
        }
        if (s.plannedStop().isPresent()) {
            return Optional.of("switchover already in progress");
        }
        if (!s.hasData() || s.systemIdMismatch()) {
            return Optional.of("this node has no data directory that belongs to this cluster");
        }
        if (s.postgres().isStopped()) {
            return objectionToStart(s);
        }
        if (s.postgres().process() != Process.RUNNING) {
            return Optional.of("postgres is still starting");
        }
        return s.postgres().mayBeWritable() ? objectionToPrimary(s) : Optional.empty();
    }

    /**
     * Returns why a restart request may not start a stopped PostgreSQL. It may do so only for a standby in maintenance
     * mode; a stopped primary is refused, because another node may have been promoted since.
     */
    private static Optional<String> objectionToStart(Situation s) {
        if (!s.paused()) {
            return Optional.of("postgres is not running");
        }
        return s.postgres().control().map(c -> !c.wasPrimary()).orElse(false)
                ? Optional.empty()
                : Optional.of(
                        "postgres is not running and was not a standby: start it manually, or run 'regentctl resume'");
    }

    /** Returns why this primary must not be restarted: once stopped, it could not start as primary again. */
    private static Optional<String> objectionToPrimary(Situation s) {
        if (!s.cluster().reachable()) {
            return Optional.of("the DCS is not accessible, so the primary could not be started again");
        }
        if (!s.iLead()) {
            return Optional.of("this primary does not hold the leader key, so it could not be started again");
        }
        return !s.node().guard().alive() && s.memory().fencing().guardTried().isPresent()
                ? Optional.of("the guard cannot be started, so the primary could not be started again")
                : Optional.empty();
    }

    static Optional<Decision> handleRequest(Situation s) {
        if (s.busy()) {
            return Optional.empty();
        }
        if (s.memory().restart().underWay().isPresent()) {
            return advance(s, s.memory().restart().underWay().get(), true);
        }
        for (Submitted submitted : s.node().requests()) {
            if (submitted.request() instanceof NodeRequest.Restart restart) {
                return begin(s, new Restarting(Optional.of(submitted.id()), restart.request(), false));
            }
        }
        return Optional.empty();
    }

    /** Begins a restart that no request waits for. A synchronous standby first leaves the /sync key. */
    static Optional<Decision> beginUnrequested(Situation s) {
        return begin(s, new Restarting(Optional.empty(), RestartRequest.ANY, false));
    }

    private static Optional<Decision> begin(Situation s, Restarting restart) {
        boolean awaitsPromotion = s.iLead() && s.postgres().isReplica() && !s.isInLeadersRole();
        boolean beingPromoted = awaitsPromotion || s.node().promotionRequested();
        if ((beingPromoted || isNeededInElection(s)) && !s.paused()) {
            return Optional.empty();
        }
        return advance(s, restart, !s.postgres().isPrimary());
    }

    /** Returns whether to delay this standby's restart, so that a node with less WAL cannot win the election. */
    private static boolean isNeededInElection(Situation s) {
        Duration electionTime = s.settings().ttl().plus(s.settings().primaryRaceBackoff());
        return s.postgres().isReplica() && s.isRecent(s.memory().dcs().leaderlessSince(), electionTime);
    }

    private static Optional<Decision> advance(Situation s, Restarting restart, boolean checkpointed) {
        Memory waiting = s.memory().with(new RestartMemory(Optional.of(restart), Optional.empty()));
        StopSteps.Order order = new StopSteps.Order(
                Purpose.RESTART,
                "restart",
                restart.request().drain(),
                waiting,
                why -> reportResult(s, restart, false, why),
                () -> stop(s, restart));
        return SyncStandby.awaitRelease(s, waiting)
                .or(() -> StopSteps.advance(
                        s, order, Optional.of(Phase.CHECKPOINT).filter(phase -> checkpointed)));
    }

    private static Optional<Decision> stop(Situation s, Restarting restart) {
        // Forget earlier start failures, so that they are not mistaken for the result of this restart.
        Memory next = s.memory()
                .withoutFailure(TaskKind.START_PRIMARY, TaskKind.START_REPLICA)
                .with(new RestartMemory(
                        Optional.of(new Restarting(restart.requestId(), restart.request(), true)), Optional.empty()));
        return s.postgres().mayBeWritable()
                ? s.start(
                        new Action.RestartPrimary(restart.request().timeout()),
                        "restarting as primary, with the lock",
                        next)
                : s.start(
                        new Action.RestartReplica(upstream(s), restart.request().timeout()),
                        "restarting as a secondary",
                        next);
    }

    private static Optional<Upstream> upstream(Situation s) {
        return s.node().tags().noStream() || s.followsSource()
                ? s.wantedUpstream()
                : s.wantedUpstream().or(() -> s.postgres().upstream());
    }

    private static Optional<Decision> reportResult(Situation s) {
        Optional<Restarting> restart = s.memory().restart().underWay();
        if (restart.isEmpty()) {
            return Optional.empty();
        }
        Optional<TaskView> own = s.node()
                .task()
                .filter(t -> restart.get().stopping()
                        ? t.kind().restarts()
                        : t.kind() == TaskKind.CHECKPOINT || t.kind().isOfSynchronousMode());
        if (own.map(TaskView::isRunning).orElse(false)) {
            return Optional.empty();
        }
        if (!restart.get().stopping() && !s.busy()) {
            return objection(s).flatMap(why -> reportResult(s, restart.get(), false, why));
        }
        boolean done = restart.get().stopping()
                && own.map(t -> t.phase() == TaskView.Phase.DONE).orElse(false);
        String failed = s.postgres().process() == Process.STARTING ? "postgres is still starting" : "restart failed";
        return reportResult(s, restart.get(), done, done ? "restarted successfully" : failed);
    }

    private static Optional<Decision> reportResult(Situation s, Restarting restart, boolean done, String text) {
        Memory next = s.memory()
                .with(new RestartMemory(Optional.empty(), s.memory().restart().planned()));
        return restart.requestId().isPresent()
                ? reply(s, restart.requestId().get(), done, text, next)
                : s.then(new Action.Wait(), "restart: " + text, next);
    }

    /**
     * Restarts a standby whose replay has paused because max_connections or a similar parameter is lower than on the
     * primary. A restarted standby reports too low a WAL position at first. So the restart waits until there is a
     * leader, and if that is this node, it first verifies that it would still win the election.
     */
    static Optional<Decision> restartForReplay(Situation s) {
        Optional<String> lowSettings = s.postgres().wal().insufficientSettings();
        boolean mayRestart = !s.nobodyLeads()
                && s.postgres().isReplica()
                && !s.node().promotionRequested()
                && !s.backingOff(TaskKind.RESTART_REPLICA);
        if (lowSettings.isEmpty() || !mayRestart) {
            return Optional.empty();
        }
        boolean awaitsPromotion = s.iLead() && !s.isInLeadersRole();
        Memory next = awaitsPromotion
                ? s.memory().with(s.memory().promotion().checked(ElectionRecheck.promotionCheck(s)))
                : s.memory();
        Optional<Decision> lost = awaitsPromotion ? ElectionRecheck.releaseUnlessStillWinner(s) : Optional.empty();
        return lost.or(() -> s.start(
                new Action.RestartReplica(upstream(s), Optional.empty()),
                "restarting as a secondary, because replay has paused"
                        + " on parameters that are lower than on the primary: "
                        + lowSettings.get(),
                next));
    }

    static Optional<Decision> planned(Situation s) {
        Optional<RestartPlan> plan = s.memory().restart().planned();
        if (plan.isEmpty() || s.postgres().role().isEmpty()) {
            return Optional.empty();
        }
        Optional<Instant> started = s.postgres().postmasterStart();
        if (!started.equals(plan.get().postmasterStart())) {
            return cancelScheduled(
                    s,
                    "Cancelling scheduled restart: postgres restart has already happened at "
                            + started.map(Instant::toString).orElse("an unknown time"));
        }
        Optional<Instant> due = plan.get().dueAt();
        if (s.paused() || due.isEmpty()) {
            return Optional.empty();
        }
        return switch (ScheduleStatus.of(s, due.get())) {
            case AHEAD ->
                due.get().isAfter(s.now().wall().plus(s.settings().loopWait()))
                        ? Optional.empty()
                        : ScheduleStatus.await(s, "restart", plan.get().at(), due.get());
            case MISSED ->
                cancelScheduled(
                        s,
                        "Found a stale restart value, cleaning up: "
                                + plan.get().at());
            case NOW -> due(s, plan.get());
        };
    }

    private static Optional<Decision> due(Situation s, RestartPlan plan) {
        Optional<String> mismatch = plan.request().mismatch(s.postgres(), s.role());
        if (mismatch.isPresent()) {
            return cancelScheduled(s, "not proceeding with the restart: " + mismatch.get());
        }
        Optional<String> objection = objection(s);
        return objection.isPresent()
                ? s.waitBecause("the scheduled restart is delayed: " + objection.get(), RunningTask.SOON)
                : begin(s, new Restarting(Optional.empty(), plan.request(), false));
    }

    private static Optional<Decision> cancelScheduled(Situation s, String why) {
        return s.then(new Action.Wait(), why, planned(s, Optional.empty()));
    }
}
