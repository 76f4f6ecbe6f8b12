package org.pgregent.admin.protocol;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.OutcomeUnknownException;
import org.pgregent.admin.model.Problem;
import org.pgregent.admin.model.Result;
import org.pgregent.host.Deadline;

/** Waits for an operation and reports its progress, for clients and agents alike. */
public final class Follower {
    private static final Duration FIRST_INTERVAL = Duration.ofMillis(50);
    private static final Duration INTERVAL_MAX = Duration.ofMillis(500);

    /** How long to keep polling while no agent answers. It is longer than a failover or the restart of an agent. */
    private static final Duration SILENCE_MAX = Duration.ofMinutes(1);

    public interface Source {
        OperationStatus read() throws AdminException, InterruptedException;
    }

    private final Source source;
    private final Consumer<String> progress;

    public Follower(Source source, Consumer<String> progress) {
        this.source = source;
        this.progress = progress;
    }

    /** Waits for the operation to finish, and returns its result. If it has failed, throws the matching exception. */
    public <R extends Result> R await(OperationStatus first, Class<R> type, Deadline deadline)
            throws AdminException, InterruptedException {
        OperationStatus status = first;
        status.progress().forEach(progress);
        Duration interval = FIRST_INTERVAL;
        while (status.isRunning()) {
            if (!deadline.awaitNextAttempt(interval)) {
                throw unknown(status, "is still running after the time limit");
            }
            interval = Collections.min(List.of(interval.multipliedBy(2), INTERVAL_MAX));
            List<String> shown = status.progress();
            status = read(status, deadline.atMost(SILENCE_MAX));
            status.progress().stream().filter(line -> !shown.contains(line)).forEach(progress);
        }
        if (status.problem().isPresent()) {
            throw status.problem().get().toException();
        }
        return status.result()
                .filter(type::isInstance)
                .map(type::cast)
                .orElseThrow(() -> unknown(first, "has a state that only a later version of this client knows"));
    }

    private OperationStatus read(OperationStatus last, Deadline deadline)
            throws OutcomeUnknownException, InterruptedException {
        while (true) {
            try {
                return source.read();
            } catch (AdminException e) {
                boolean mayPass = e.reason() == Problem.Reason.UNAVAILABLE;
                if (!mayPass || !deadline.awaitNextAttempt(INTERVAL_MAX)) {
                    throw unknown(last, "can no longer be followed: " + e.getMessage());
                }
            }
        }
    }

    private static OutcomeUnknownException unknown(OperationStatus operation, String what) {
        return new OutcomeUnknownException(
                "the " + operation.kind().description() + " " + what, Optional.of(operation.id()));
    }
}
