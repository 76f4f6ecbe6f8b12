package org.pgregent.operations.dispatch;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.Problem;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.Result;
import org.pgregent.admin.protocol.AgentClient;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.Endpoints.OperationRef;
import org.pgregent.admin.protocol.Follower;
import org.pgregent.admin.protocol.Transport;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.host.Deadline;
import org.pgregent.host.net.OwnThreads;
import org.pgregent.host.net.RestRequests;

/**
 * Sends requests of the administration API to the members. A request to this agent itself bypasses the network.
 * Elections, failsafe mode and health checks do not use this class, because they have their own deadlines. The methods
 * block.
 */
public record MemberCalls(NodeName me, Handlers handlers, Transport transport) {
    /** The timeout for a request that the member answers from memory. */
    public static final Duration QUICK = Duration.ofSeconds(10);

    /** The timeout for a request that makes the member query the backup repository or PostgreSQL. */
    public static final Duration SLOW = Duration.ofSeconds(90);

    /** One member's response, or why there is none. */
    public record Answer<R>(MemberView member, Optional<R> response, Optional<Problem> problem) {
        public R orThrow() throws AdminException {
            return response.orElseThrow(() -> problem.orElseThrow().toException());
        }

        public boolean failedWith(Reason reason) {
            return problem.map(Problem::reason).equals(Optional.of(reason));
        }
    }

    public <Q extends Record, R extends Record> R ask(
            MemberView member, Endpoint<Q, R> endpoint, Q request, Duration timeout)
            throws AdminException, InterruptedException {
        return send(member, endpoint, Call.of(request), timeout);
    }

    /** The message of each exception names the member. */
    public <Q extends Record, R extends Record> R send(
            MemberView member, Endpoint<Q, R> endpoint, Call<Q> call, Duration timeout)
            throws AdminException, InterruptedException {
        String name = member.name().value();
        try {
            if (member.name().equals(me)) {
                return handlers.call(endpoint, call.to(name));
            }
            String url = member.apiUrl()
                    .flatMap(RestRequests::baseOf)
                    .orElseThrow(() -> new RefusedException(Reason.UNAVAILABLE, "it has no REST API"));
            if (!member.runsPgregent()) {
                throw new RefusedException(Reason.UNSUPPORTED, "it runs Patroni: replace that agent first");
            }
            return new AgentClient(transport, url, "its agent").send(endpoint, call.to(name), timeout);
        } catch (AdminException e) {
            throw e.problem().withMessage(name + ": " + e.getMessage()).toException();
        }
    }

    /** Asks all these members at the same time, and returns their answers in the same order. */
    public <Q extends Record, R extends Record> List<Answer<R>> askAll(
            List<MemberView> members, Endpoint<Q, R> endpoint, Q request, Duration timeout) {
        return OwnThreads.map("member-request", members, member -> {
            try {
                return new Answer<>(member, Optional.of(ask(member, endpoint, request, timeout)), Optional.empty());
            } catch (AdminException e) {
                return new Answer<>(member, Optional.empty(), Optional.of(e.problem()));
            } catch (InterruptedException e) {
                throw new IllegalStateException("the thread of a request to a member was unexpectedly interrupted", e);
            }
        });
    }

    /** Waits for an operation that the member runs, and reports its steps. */
    public <R extends Result> R await(
            MemberView member, OperationStatus operation, Class<R> result, Consumer<String> progress)
            throws AdminException, InterruptedException {
        Follower follower =
                new Follower(() -> ask(member, Endpoints.OPERATION, OperationRef.of(operation), QUICK), progress);
        return follower.await(operation, result, Deadline.never());
    }
}
