package org.pgregent.operations.dispatch;

import java.io.IOException;
import java.time.Instant;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.function.Predicate;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.OperationStatus.Phase;
import org.pgregent.admin.model.OutcomeUnknownException;
import org.pgregent.admin.model.Problem;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.Result;
import org.pgregent.admin.protocol.Call;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** One operation of this agent, from its start to its end. Thread-safe, and no method waits for I/O. */
final class LocalOperation implements Progress {
    private static final Logger LOG = LoggerFactory.getLogger(LocalOperation.class);
    private static final int STEPS_KEPT = 20;
    private static final int JOINED_MAX = 1000;
    private static final int MESSAGE_MAX = 8000;

    private final Deque<String> steps = new ArrayDeque<>();
    private final Set<String> otherIds = new TreeSet<>();
    private final CountDownLatch ended = new CountDownLatch(1);
    private OperationStatus status;
    private boolean cancelable = true;
    private Optional<Thread> thread = Optional.empty();

    /**
     * The request that started the operation. It is cleared when the operation ends, because it may contain secrets.
     */
    private Optional<Origin> origin = Optional.empty();

    private Optional<Problem> stopReason = Optional.empty();

    LocalOperation(String member, OperationKind kind, Origin origin) {
        this.origin = Optional.of(origin);
        this.status = new OperationStatus(
                origin.id().orElseGet(Call::newId),
                kind,
                Optional.of(member),
                origin.fields(),
                Phase.RUNNING,
                true,
                Instant.now(),
                Optional.empty(),
                List.of(),
                Optional.empty(),
                Optional.empty());
    }

    /** Recreates an operation that was saved before the agent restarted. */
    LocalOperation(OperationRegistry.Saved saved) {
        this.status = saved.status();
        otherIds.addAll(saved.otherIds());
    }

    /** Ends an operation that the previous agent did not finish. */
    void abandon() {
        end(Phase.UNKNOWN, Optional.empty(), Optional.of(interruption()));
        ended.countDown();
    }

    Problem interruption() {
        OperationStatus now = status();
        return new Problem(
                Reason.OUTCOME_UNKNOWN,
                "the agent of " + now.member().orElseThrow() + " was stopped during the "
                        + now.kind().description() + ": see 'regentctl health', and repeat the request if needed",
                Optional.of(now.id()));
    }

    synchronized OperationStatus status() {
        return status.isRunning() ? in(Phase.RUNNING, Optional.empty(), Optional.empty()) : status;
    }

    synchronized OperationRegistry.Saved saved() {
        return new OperationRegistry.Saved(status(), List.copyOf(otherIds));
    }

    synchronized boolean hasId(String id) {
        return status.id().equals(id) || otherIds.contains(id);
    }

    /**
     * Lets a further request share this operation, and returns whether it may. The operation must still be running, and
     * {@code fits} must accept the request that started it.
     */
    synchronized boolean join(Origin further, Predicate<Origin> fits) {
        if (stopReason.isPresent() || origin.filter(fits).isEmpty() || otherIds.size() >= JOINED_MAX) {
            return false;
        }
        further.id().ifPresent(otherIds::add);
        return true;
    }

    @Override
    public synchronized void accept(String step) {
        if (!steps.contains(step)) {
            steps.add(step);
        }
        if (steps.size() > STEPS_KEPT) {
            steps.remove();
        }
    }

    @Override
    public synchronized void pointOfNoReturn() throws InterruptedException {
        requireNotStopped();
        cancelable = false;
    }

    @Override
    public synchronized Optional<String> caller() {
        return origin.flatMap(Origin::caller);
    }

    /** Cancels the work for an operator. */
    synchronized void cancel() throws RefusedException {
        if (status.phase() == Phase.CANCELED) {
            return;
        }
        if (!status.isRunning() || !cancelable) {
            String why = status.isRunning() ? "has passed its point of no return" : "has already ended";
            throw new RefusedException(
                    Reason.TOO_LATE, "the " + status.kind().description() + " " + why + ", so it cannot be canceled");
        }
        stop(cancellation("an operator has requested that"));
    }

    Problem cancellation(String why) {
        return new Problem(
                Reason.CANCELED,
                "the " + status().kind().description() + " was canceled, because " + why,
                Optional.empty());
    }

    /**
     * Interrupts the work, even after its point of no return. Only the first call has an effect, because a second
     * interrupt would abort the work's cleanup.
     */
    synchronized void stop(Problem why) {
        if (stopReason.isEmpty()) {
            stopReason = Optional.of(why);
            thread.ifPresent(Thread::interrupt);
        }
    }

    boolean awaitEnd(Deadline deadline) throws InterruptedException {
        return ended.await(deadline.leftMillis(), TimeUnit.MILLISECONDS);
    }

    /** Runs the work in the calling thread, which has no pending interrupt afterwards. */
    void run(OperationBody body) {
        OperationStatus first = status();
        LOG.info("Starting the {} (operation {})", first.kind().description(), first.id());
        try {
            begin();
            Result result = body.run(this);
            end(Phase.SUCCEEDED, Optional.of(result), Optional.empty());
            LOG.info("Operation {} has succeeded: {}", first.id(), result.summary());
        } catch (AdminException | PostgresException | IOException | InterruptedException e) {
            fail(e);
            boolean continues = first.kind() == OperationKind.AGENT_RESTART && e instanceof InterruptedException;
            if (continues) {
                LOG.info("The next agent continues operation {}", first.id());
            } else {
                LOG.warn("Operation {} has ended: {}", first.id(), status().summary());
            }
        } catch (RuntimeException | Error e) {
            fail(e);
            LOG.error("Operation {} has failed because of a defect of the agent", first.id(), e);
        } finally {
            Thread.interrupted();
            ended.countDown();
        }
    }

    private synchronized void begin() throws InterruptedException {
        requireNotStopped();
        thread = Optional.of(Thread.currentThread());
    }

    private void requireNotStopped() throws InterruptedException {
        if (stopReason.isPresent()) {
            Thread.interrupted();
            throw new InterruptedException();
        }
    }

    private synchronized void fail(Throwable failure) {
        Problem problem = stopReason.orElseGet(() -> problemOf(failure));
        Phase phase =
                switch (problem.reason()) {
                    case FAILED -> Phase.FAILED;
                    case CANCELED -> Phase.CANCELED;
                    case OUTCOME_UNKNOWN -> Phase.UNKNOWN;
                    default -> Phase.REFUSED;
                };
        String message = problem.message();
        end(
                phase,
                Optional.empty(),
                Optional.of(problem.withMessage(message.substring(0, Math.min(message.length(), MESSAGE_MAX)))));
    }

    private Problem problemOf(Throwable failure) {
        if (failure instanceof RefusedException refusal && cancelable) {
            return refusal.problem();
        }
        if (failure instanceof OutcomeUnknownException unknown) {
            return unknown.problem();
        }
        boolean hasOwnMessage = failure instanceof AdminException || failure instanceof PostgresException;
        return new Problem(
                Reason.FAILED,
                "the " + status.kind().description() + " has failed: "
                        + (hasOwnMessage ? failure.getMessage() : failure),
                Optional.empty());
    }

    private synchronized void end(Phase phase, Optional<Result> result, Optional<Problem> problem) {
        status = in(phase, result, problem);
        thread = Optional.empty();
        origin = Optional.empty();
    }

    private OperationStatus in(Phase phase, Optional<Result> result, Optional<Problem> problem) {
        boolean running = phase == Phase.RUNNING;
        return new OperationStatus(
                status.id(),
                status.kind(),
                status.member(),
                status.request(),
                phase,
                running && cancelable,
                status.started(),
                running ? Optional.empty() : Optional.of(Instant.now()),
                List.copyOf(steps),
                result,
                problem);
    }
}
