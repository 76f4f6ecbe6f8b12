package org.pgregent.core.rules;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.stop.Interruption;
import org.pgregent.core.stop.Phase;
import org.pgregent.core.stop.PlannedStop;
import org.pgregent.core.stop.Purpose;

/**
 * Carries out the phases of a {@link PlannedStop}, as the tables in {@link Purpose} and {@link Interruption} prescribe.
 */
final class StopSteps {

    static final Duration SOON = Duration.ofMillis(50);

    /** A third of Kubernetes' default grace period. No synchronous standby is replaced during this wait. */
    private static final Duration CHECKPOINT_TIMEOUT = Duration.ofSeconds(10);

    /** The number of attempts to start the primary again before another node may lead. */
    private static final int STARTS_MAX = 3;

    /**
     * What a rule wants done.
     *
     * @param operation the name that begins each reason
     * @param drain false if the operator has declined the drain
     * @param next the state to keep during the steps
     * @param refuse tells the operator why PostgreSQL will not be stopped
     * @param stop stops PostgreSQL
     */
    record Order(
            Purpose purpose,
            String operation,
            boolean drain,
            Memory next,
            Function<String, Optional<Decision>> refuse,
            Supplier<Optional<Decision>> stop) {

        private Memory entering(Situation s, Phase phase) {
            return purpose == Purpose.RESTART ? next : next.with(next.handover().entering(s, purpose, phase));
        }
    }

    private StopSteps() {}

    /** Returns the next step after the phase {@code reached}. The last step that it returns stops PostgreSQL. */
    static Optional<Decision> advance(Situation s, Order order, Optional<Phase> reached) {
        Optional<Decision> step =
                switch (reached.orElse(Phase.CONNECT)) {
                    // If the primary rejects the agent, the agent cannot see that a rollback has finished. The next
                    // stop then begins in the phase TAKE_BACK.
                    case CONNECT, TAKE_BACK -> checkpoint(s, order).or(() -> drain(s, order));
                    case CHECKPOINT -> {
                        if (order.purpose().checkpoint() == Purpose.Checkpoint.ONLY_FOR_A_DRAIN) {
                            yield checkpoint(s, order).or(() -> drain(s, order));
                        }
                        yield drain(s, order);
                    }
                    case DRAIN -> drain(s, order);
                    case STOP, CONFIRM -> Optional.empty();
                };
        return step.or(order.stop());
    }

    static Memory entering(Situation s, Purpose purpose, Phase phase) {
        return s.memory().with(s.memory().handover().entering(s, purpose, phase));
    }

    private static Optional<Decision> checkpoint(Situation s, Order order) {
        String why = order.operation() + ": running a checkpoint before stopping PostgreSQL";
        Supplier<Optional<Decision>> start = () -> s.start(
                new Action.Checkpoint(),
                why,
                order.entering(s, Phase.CHECKPOINT).withoutFailure(TaskKind.CHECKPOINT));
        return switch (order.purpose().checkpoint()) {
            case REQUIRED, ATTEMPTED -> start.get();
            case NONE -> Optional.empty();
            case ONLY_FOR_A_DRAIN -> checkpointBeforeDrain(s, order, why, start);
        };
    }

    private static Optional<Decision> checkpointBeforeDrain(
            Situation s, Order order, String why, Supplier<Optional<Decision>> start) {
        Optional<TaskView> last = s.node().task().filter(task -> task.kind() == TaskKind.CHECKPOINT);
        if (!order.drain()
                || !Drain.isNeeded(s)
                || !s.postgres().isPrimary()
                || s.memory().drain().startedNanos().isPresent()) {
            return Optional.empty();
        }
        if (s.busy()) {
            boolean worthWaiting =
                    last.isPresent() && s.now().since(last.get().startedNanos()).compareTo(CHECKPOINT_TIMEOUT) < 0;
            return worthWaiting ? s.waitBecause(why, RunningTask.SOON) : Optional.empty();
        }
        boolean ranRecently = s.isRecent(
                last.flatMap(TaskView::endedNanos), s.settings().ttl().multipliedBy(2));
        return ranRecently ? Optional.empty() : start.get();
    }

    private static Optional<Decision> drain(Situation s, Order order) {
        if (order.purpose().drain() == Purpose.Drain.NONE || !order.drain()) {
            return Optional.empty();
        }
        return Drain.awaitClients(
                s, order.operation(), order.entering(s, Phase.DRAIN), why -> afterFailedDrain(order, why));
    }

    private static Optional<Decision> afterFailedDrain(Order order, String why) {
        if (order.purpose().drain() == Purpose.Drain.REFUSES) {
            return order.refuse().apply(why + Drain.REMEDY);
        }
        return order.stop().get().map(stop -> stop.withWarning("Stopping PostgreSQL although " + why));
    }

    /**
     * Releases the leader key once a candidate has received the shutdown checkpoint, and queries the candidates until
     * then.
     *
     * @param answersSince from when on the candidates' answers count
     * @param giveUp returns a decision if the wait is over, given how long it has lasted
     */
    static Optional<Decision> confirm(
            Situation s,
            Purpose purpose,
            String operation,
            List<NodeName> candidates,
            Control control,
            Optional<Long> answersSince,
            Function<Duration, Optional<Decision>> giveUp) {
        boolean answersAreFresh = answersSince.isPresent() && s.node().peers().areFresh(answersSince.get(), s.now());
        Optional<NodeName> successor =
                answersAreFresh ? Successor.firstWithAllWal(s, candidates, control) : Optional.empty();
        if (successor.isPresent()) {
            return s.releaseKeyAfter(
                    control,
                    "%s: %s has received all WAL up to the shutdown checkpoint at %s: releasing the leader key"
                            .formatted(operation, successor.get(), control.checkpoint()),
                    s.memory().with(s.memory().handover().doneAt(s.now().monotonicNanos())));
        }
        Optional<Long> since = confirmingSince(s);
        Memory next = since.isPresent() ? s.memory() : entering(s, purpose, Phase.CONFIRM);
        String waiting = operation + ": waiting until a member has received the shutdown checkpoint";
        Optional<Decision> givenUp = since.map(s.now()::since).flatMap(giveUp);
        if (givenUp.isPresent()) {
            return givenUp;
        }
        if (candidates.isEmpty() || s.node().peers().pending() || Successor.wereJustQueried(s)) {
            return s.thenSoon(waiting, next, SOON);
        }
        return s.then(new Action.ProbeMembers(candidates), waiting, next);
    }

    static Optional<Long> confirmingSince(Situation s) {
        return s.plannedStop().filter(stop -> stop.phase() == Phase.CONFIRM).map(PlannedStop::sinceNanos);
    }

    /** Rolls the handover back. A shutdown cannot be canceled, so PostgreSQL is first stopped completely. */
    static Optional<Decision> rollBack(Situation s, String why) {
        Memory next = entering(s, s.plannedStop().orElseThrow().purpose(), Phase.TAKE_BACK);
        String because = "rolling back the handover: " + why;
        return s.postgres().isStopped()
                ? takeBack(s, next, because)
                : s.start(new Action.StopPostgres(true), because, next);
    }

    /** Starts the primary again. This is safe because the leader key was never released. */
    static Optional<Decision> takeBack(Situation s) {
        if (!s.isInPhase(Phase.TAKE_BACK)
                || !s.iLead()
                || s.busy()
                || !s.postgres().isStopped()) {
            return Optional.empty();
        }
        String why = s.plannedStop().orElseThrow().purpose() == Purpose.NEW_GENERATION
                ? s.cluster().change().kind().description()
                : "rolling back the handover";
        return takeBack(s, s.memory(), why);
    }

    private static Optional<Decision> takeBack(Situation s, Memory next, String why) {
        PlannedStop stop = next.handover().stop().orElseThrow();
        String failure = s.lastFailure(TaskKind.START_PRIMARY);
        boolean isStillRequested = s.request()
                .filter(request -> request.version().equals(stop.request()))
                .isPresent();
        if (stop.purpose() != Purpose.NEW_GENERATION && isStillRequested) {
            return s.then(new Action.ClearFailover(stop.request()), why, next);
        } else if (s.inStandbyCluster()) {
            return s.then(new Action.Wait(), why + ": the cluster has become a standby cluster", s.abandoningStop());
        } else if (s.failures(TaskKind.START_PRIMARY) >= STARTS_MAX) {
            return s.then(new Action.Wait(), why + ": PostgreSQL does not start" + failure, s.abandoningStop());
        } else if (s.backingOff(TaskKind.START_PRIMARY)) {
            return s.thenSoon(why + ": waiting before the next attempt to start PostgreSQL" + failure, next, SOON);
        }
        // Entering the phase again gives each attempt the full time to start.
        return s.prepareStartAsPrimary(next)
                .or(() -> s.start(
                        new Action.StartPrimary(),
                        why + ": starting as primary again",
                        entering(s, stop.purpose(), Phase.TAKE_BACK)));
    }
}
