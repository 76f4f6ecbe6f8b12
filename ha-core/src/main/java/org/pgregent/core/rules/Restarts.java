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
import org.pgregent.core.model.NodeOrder;
import org.pgregent.core.model.NodeOrder.Placed;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.RestartPlan;
import org.pgregent.core.model.RestartRequest;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Upstream;

/**
 * Restarts by hand, now or at a time. The leader keeps its key meanwhile: the lease is renewed, and the guard covers the time in
 * which PostgreSQL is down.
 */
final class Restarts {

    private Restarts() {}

    // --- what can be said at once ------------------------------------------------------------------------------------

    static Optional<Decision> answered(Situation s) {
        return ended(s).or(() -> s.node().orders().stream()
                .map(order -> answer(s, order))
                .flatMap(Optional::stream)
                .findFirst());
    }

    private static Optional<Decision> answer(Situation s, Placed placed) {
        if (placed.order() instanceof NodeOrder.Restart restart) {
            return refusal(s, placed.id(), restart.request())
                    .flatMap(why -> tell(s, placed.id(), false, why, s.memory()));
        } else if (placed.order() instanceof NodeOrder.PlanRestart plan) {
            return plan(s, placed.id(), plan);
        } else if (placed.order() instanceof NodeOrder.CancelRestart) {
            return s.memory().restart().planned().isPresent()
                    ? tell(s, placed.id(), true, "scheduled restart deleted", planned(s, Optional.empty()))
                    : tell(s, placed.id(), false, "no restarts are scheduled", s.memory());
        }
        return Optional.empty();
    }

    private static Optional<Decision> plan(Situation s, long order, NodeOrder.PlanRestart plan) {
        return s.memory().restart().planned().isPresent()
                ? tell(s, order, false, "Another restart is already scheduled", s.memory())
                : tell(
                        s,
                        order,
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

    static Optional<Decision> tell(Situation s, long order, boolean done, String text, Memory next) {
        return s.then(new Action.Answer(order, done, text), "a person is told: " + text, next);
    }

    private static Optional<String> refusal(Situation s, long order, RestartRequest request) {
        Optional<Restarting> underWay = s.memory().restart().underWay();
        if (underWay.flatMap(Restarting::order).equals(Optional.of(order))) {
            return Optional.empty();
        }
        if (request.mismatch(s.postgres()).isPresent()) {
            return Optional.of("restart conditions are not satisfied");
        }
        return underWay.isPresent()
                ? Optional.of(TaskKind.RESTART_PRIMARY.words() + " already in progress")
                : objection(s);
    }

    /** Why PostgreSQL cannot be restarted now, if so. */
    private static Optional<String> objection(Situation s) {
        Optional<TaskKind> task = s.node().runningTask().map(TaskView::kind).filter(kind -> !kind.leavesItRunning());
        if (task.isPresent()) {
            return Optional.of(task.get().words() + " already in progress");
        }
        if (s.node().shutdownRequested()) {
            return Optional.of("this agent is ending");
        }
        if (s.memory().handover().progress().isPresent()) {
            return Optional.of("switchover already in progress");
        }
        if (!s.hasData() || s.systemIdMismatch()) {
            return Optional.of("there is no data folder of this cluster here");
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
     * In pause the agent does not start PostgreSQL by itself. A stopped primary may have been replaced since, so a person has to
     * decide.
     */
    private static Optional<String> objectionToStart(Situation s) {
        if (!s.paused()) {
            return Optional.of("postgres is not running");
        }
        return s.postgres().control().map(c -> !c.wasPrimary()).orElse(false)
                ? Optional.empty()
                : Optional.of("postgres is not running, and was no replica: start it by hand, or resume");
    }

    /** A primary is only restarted if it may come back as primary; in pause, too. */
    private static Optional<String> objectionToPrimary(Situation s) {
        if (!s.cluster().reachable()) {
            return Optional.of("the store does not answer, and without it a primary could not start again");
        }
        if (!s.iLead()) {
            return Optional.of("this primary does not hold the leader key, so it could not start again");
        }
        return !s.node().guard().alive() && s.memory().fencing().guardTried().isPresent()
                ? Optional.of("no guard can be started, and without it a primary could not start again")
                : Optional.empty();
    }

    // --- the restart ---

    static Optional<Decision> ordered(Situation s) {
        if (s.busy()) {
            return Optional.empty();
        }
        if (s.memory().restart().underWay().isPresent()) {
            return stop(s, s.memory().restart().underWay().get());
        }
        for (Placed placed : s.node().orders()) {
            if (placed.order() instanceof NodeOrder.Restart restart) {
                return begin(
                        s,
                        new Restarting(
                                Optional.of(placed.id()), restart.request().timeout(), false));
            }
        }
        return Optional.empty();
    }

    private static Optional<Decision> begin(Situation s, Restarting restart) {
        boolean beingPromoted =
                s.iLead() && s.postgres().isReplica() || s.node().promotionAsked();
        if ((beingPromoted || isNeededInTheRace(s)) && !s.paused()) {
            return Optional.empty();
        }
        return s.postgres().isPrimary()
                ? s.start(
                        new Action.Checkpoint(),
                        "restart: writing a checkpoint before stopping",
                        s.memory().with(new RestartMemory(Optional.of(restart), Optional.empty())))
                : stop(s, restart);
    }

    /** Example: the leader has ended, and n1 alone has its last WAL. If n1 restarted now, n2 would win without that WAL. */
    private static boolean isNeededInTheRace(Situation s) {
        Duration race = s.settings().ttl().plus(s.settings().primaryRaceBackoff());
        return s.postgres().isReplica()
                && s.memory()
                        .store()
                        .leaderlessSince()
                        .filter(at -> s.now().since(at).compareTo(race) < 0)
                        .isPresent();
    }

    private static Optional<Decision> stop(Situation s, Restarting restart) {
        Optional<Decision> needed =
                SyncStandby.awaitRelease(s, s.memory().with(new RestartMemory(Optional.of(restart), Optional.empty())));
        if (needed.isPresent()) {
            return needed;
        }
        // An earlier failed start does not count as the end of this restart.
        Memory next = s.memory()
                .withoutFailure(TaskKind.START_PRIMARY, TaskKind.START_REPLICA)
                .with(new RestartMemory(
                        Optional.of(new Restarting(restart.order(), restart.timeout(), true)), Optional.empty()));
        return s.postgres().mayBeWritable()
                ? s.start(new Action.RestartPrimary(restart.timeout()), "restarting as primary, with the lock", next)
                : s.start(new Action.RestartReplica(upstream(s), restart.timeout()), "restarting as a secondary", next);
    }

    private static Optional<Upstream> upstream(Situation s) {
        return s.node().tags().noStream()
                ? Optional.empty()
                : s.wantedUpstream().or(() -> s.postgres().upstream());
    }

    /** The restart succeeded, failed, or was replaced by another task. */
    private static Optional<Decision> ended(Situation s) {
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
            return objection(s).flatMap(why -> ended(s, restart.get(), false, why));
        }
        boolean done = restart.get().stopping()
                && own.map(t -> t.phase() == TaskView.Phase.DONE).orElse(false);
        String failed = s.postgres().process() == Process.STARTING ? "postgres is still starting" : "restart failed";
        return ended(s, restart.get(), done, done ? "restarted successfully" : failed);
    }

    private static Optional<Decision> ended(Situation s, Restarting restart, boolean done, String text) {
        Memory next = s.memory()
                .with(new RestartMemory(Optional.empty(), s.memory().restart().planned()));
        return restart.order().isPresent()
                ? tell(s, restart.order().get(), done, text, next)
                : s.then(new Action.Wait(), "the planned restart: " + text, next);
    }

    // --- without being asked -----------------------------------------------------------------------------------------

    /**
     * The primary has more max_connections or the like than this replica, so replay has paused: the replica would fall behind and
     * could not be promoted. It is restarted with what it needs. After that it tells less WAL than it has until all is replayed;
     * so it takes part in a race first, and a winner repeats its check before the restart.
     */
    static Optional<Decision> forReplay(Situation s) {
        Optional<String> shortage = s.postgres().wal().shortage();
        boolean mayRestart = !s.nobodyLeads()
                && s.postgres().isReplica()
                && !s.node().promotionAsked()
                && !s.backingOff(TaskKind.RESTART_REPLICA);
        if (shortage.isEmpty() || !mayRestart) {
            return Optional.empty();
        }
        Memory next = s.iLead()
                ? s.memory().with(s.memory().promotion().checked(BeforePromotion.promotionCheck(s)))
                : s.memory();
        Optional<Decision> lost = s.iLead() ? BeforePromotion.giveUpUnlessStillWon(s) : Optional.empty();
        return lost.or(() -> s.start(
                new Action.RestartReplica(upstream(s), Optional.empty()),
                "restarting as a secondary, for replay has paused: the primary has " + shortage.get(),
                next));
    }

    // --- at a later time ---------------------------------------------------------------------------------------------

    static Optional<Decision> planned(Situation s) {
        Optional<RestartPlan> plan = s.memory().restart().planned();
        if (plan.isEmpty() || s.postgres().role().isEmpty()) {
            return Optional.empty();
        }
        Optional<Instant> started = s.postgres().postmasterStart();
        if (!started.equals(plan.get().postmasterStart())) {
            return dropped(
                    s,
                    "Cancelling scheduled restart: postgres restart has already happened at "
                            + started.map(Instant::toString).orElse("an unknown time"));
        }
        Optional<Instant> due = plan.get().dueAt();
        if (s.paused() || due.isEmpty()) {
            return Optional.empty();
        }
        return switch (Appointment.of(s, due.get())) {
            case AHEAD ->
                due.get().isAfter(s.now().wall().plus(s.settings().loopWait()))
                        ? Optional.empty()
                        : Appointment.await(s, "restart", plan.get().at(), due.get());
            case MISSED ->
                dropped(
                        s,
                        "Found a stale restart value, cleaning up: "
                                + plan.get().at());
            case NOW -> due(s, plan.get());
        };
    }

    private static Optional<Decision> due(Situation s, RestartPlan plan) {
        Optional<String> mismatch = plan.request().mismatch(s.postgres());
        if (mismatch.isPresent()) {
            return dropped(s, "not proceeding with the restart: " + mismatch.get());
        }
        Optional<String> objection = objection(s);
        return objection.isPresent()
                ? s.waitBecause("the planned restart has to wait: " + objection.get(), RunningTask.SOON)
                : begin(s, new Restarting(Optional.empty(), plan.request().timeout(), false));
    }

    private static Optional<Decision> dropped(Situation s, String why) {
        return s.then(new Action.Wait(), why, planned(s, Optional.empty()));
    }
}
