package org.pgregent.admin;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.function.Consumer;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.FailedException;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.OutcomeUnknownException;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.Result;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.Endpoints.OperationRef;
import org.pgregent.admin.protocol.Follower;
import org.pgregent.host.Deadline;

/**
 * Work that the agents have admitted. It goes on even if this process exits; {@link Admin#operation} finds it again.
 *
 * @param <R> the type of its result
 */
public final class Operation<R extends Result> {
    private static final Duration LIMIT_MAX = Duration.ofDays(3650);

    private final Agents agents;
    private final Class<R> type;
    private volatile OperationStatus last;
    private volatile Consumer<String> listener = line -> {};

    Operation(Agents agents, OperationStatus admitted, Class<R> type) {
        this.agents = agents;
        this.last = admitted;
        this.type = type;
    }

    public String id() {
        return last.id();
    }

    /** Returns the state that was seen last, without asking an agent. */
    public OperationStatus lastStatus() {
        return last;
    }

    /** Asks for the present state. */
    public OperationStatus status() throws AdminException, InterruptedException {
        OperationStatus now = agents.send(Endpoints.OPERATION, Call.of(OperationRef.of(last)));
        last = now;
        return now;
    }

    /** Sets a listener for progress messages. It runs in the thread that calls {@link #await}. */
    public Operation<R> onProgress(Consumer<String> steps) {
        listener = steps;
        return this;
    }

    /**
     * Waits for the result. Neither the time limit nor an interrupt cancels the operation.
     *
     * @throws RefusedException if a check has failed, so that nothing was changed
     * @throws FailedException if the work has failed or was canceled
     * @throws OutcomeUnknownException if it is still running after the limit, or if its agent is lost
     */
    public R await(Duration limit) throws AdminException, InterruptedException {
        Deadline deadline = Deadline.in(Collections.min(List.of(limit, LIMIT_MAX)));
        return new Follower(this::status, listener).await(last, type, deadline);
    }

    /**
     * Asks the agents to stop the work. {@link #await} says how it has ended.
     *
     * @throws RefusedException if the operation has passed its point of no return
     */
    public void cancel() throws AdminException, InterruptedException {
        last = agents.send(Endpoints.CANCEL, Call.of(OperationRef.of(last)));
    }
}
