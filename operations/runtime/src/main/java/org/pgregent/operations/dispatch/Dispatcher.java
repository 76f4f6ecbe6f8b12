package org.pgregent.operations.dispatch;

import java.io.IOException;
import java.util.Optional;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.Confirmation;
import org.pgregent.admin.model.FailedException;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.OutcomeUnknownException;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.port.PostgresException;

/**
 * Lets any agent accept any request. A repeated request gets the operation that it has already started, and a new
 * request is forwarded to the member that does the work.
 */
public final class Dispatcher {
    /** Chooses the member that answers a request. */
    public interface Placement<Q> {
        MemberView of(Q request) throws RefusedException;
    }

    /** Checks that a request is allowed, and starts its operation. It runs on the member that does the work. */
    public interface Starter<Q> {
        OperationStatus start(Q request, Origin origin)
                throws AdminException, PostgresException, IOException, InterruptedException;
    }

    /** Refuses a request, or returns the checks that lead to its plan. It must not block. */
    public interface Planner<Q> {
        Checks admit(Q request, ClusterView cluster) throws AdminException;
    }

    public interface Checks {
        Draft run(Progress progress) throws AdminException, PostgresException, IOException, InterruptedException;

        /** Returns checks that do nothing but return {@code draft}, for a plan that needs no further checking. */
        static Checks none(Draft draft) {
            return progress -> draft;
        }
    }

    private final OperationDirectory directory;
    private final Plans plans;

    public Dispatcher(ClusterAccess cluster, MemberCalls members, OperationRegistry registry, ApiSecurity security) {
        this.directory = new OperationDirectory(cluster, members, registry, security);
        this.plans = new Plans(cluster, directory);
        directory.serve();
        members.handlers().on(Endpoints.CONFIRM, this::confirm);
    }

    public ClusterAccess cluster() {
        return directory.cluster();
    }

    public MemberCalls members() {
        return directory.members();
    }

    public OperationRegistry registry() {
        return directory.registry();
    }

    public OperationDirectory directory() {
        return directory;
    }

    public ApiSecurity security() {
        return directory.security();
    }

    public <Q> Placement<Q> here() {
        return request -> cluster().self();
    }

    public <Q> Placement<Q> onLeader() {
        return request -> cluster().leader();
    }

    /** Serves an endpoint on the agent that receives the request. */
    public <Q extends Record, R extends Record> void register(Endpoint<Q, R> endpoint, Handlers.Handler<Q, R> handler) {
        members().handlers().on(endpoint, handler);
    }

    /** Serves an endpoint on the chosen member. */
    public <Q extends Record, R extends Record> void register(
            Endpoint<Q, R> endpoint, Placement<Q> placement, Handlers.Handler<Q, R> handler) {
        register(endpoint, call -> call.isForwarded() ? handler.handle(call) : passOn(endpoint, placement, call));
    }

    /**
     * Serves an endpoint that starts an operation. A request with a known ID returns the existing operation. Its
     * preconditions are not checked again, because they may no longer hold.
     */
    public <Q extends Record> void registerOperation(
            Endpoint<Q, OperationStatus> endpoint, Placement<Q> placement, Starter<Q> starter) {
        register(endpoint, call -> {
            Origin origin = Origin.of(endpoint, call);
            boolean isPlaced = call.isForwarded();
            Optional<OperationStatus> earlier = call.id().flatMap(isPlaced ? registry()::find : directory::earlier);
            if (earlier.isPresent() && !directory.isVisible(earlier.get())) {
                throw new RefusedException("this operation ID is already in use: use a new one");
            }
            if (earlier.isPresent()) {
                return origin.repeating(earlier.get());
            }
            return isPlaced ? starter.start(call.request(), origin) : passOn(endpoint, placement, call);
        });
    }

    /** Serves an endpoint that plans a destructive operation. The caller must then confirm the plan to start it. */
    public <Q extends Record> void registerPlan(
            Endpoint<Q, OperationStatus> endpoint, Placement<Q> placement, Planner<Q> planner) {
        registerOperation(endpoint, placement, (request, origin) -> {
            ClusterView basis = cluster().read();
            Checks checks = planner.admit(request, basis);
            return registry()
                    .start(OperationKind.PLAN, origin, progress -> plans.offer(basis, draft(checks, progress)));
        });
    }

    /** Runs the checks. A failure is reported as a refusal, which tells the caller that nothing was changed. */
    private static Draft draft(Checks checks, Progress progress)
            throws AdminException, PostgresException, IOException, InterruptedException {
        try {
            return checks.run(progress);
        } catch (FailedException | OutcomeUnknownException | PostgresException e) {
            throw new RefusedException(String.valueOf(e.getMessage()));
        }
    }

    private OperationStatus confirm(Call<Confirmation> call)
            throws AdminException, PostgresException, IOException, InterruptedException {
        Confirmation confirmation = call.request();
        String scope = cluster().local().scope();
        if (!confirmation.cluster().equals(scope)) {
            throw new RefusedException(
                    Reason.STALE_PLAN, "this is the cluster " + scope + ", not " + confirmation.cluster());
        }
        if (call.isForwarded()) {
            return plans.confirm(confirmation, call.caller());
        }
        // If this confirmation is a repetition, its operation may already be in the DCS. Look there first, because the
        // member that made the plan may be down by now.
        Optional<OperationStatus> earlier = directory.inDcs(cluster().read(), confirmation.id());
        if (earlier.isPresent()) {
            return earlier.get();
        }
        return passOn(Endpoints.CONFIRM, request -> cluster().member(request.member()), call);
    }

    private <Q extends Record, R extends Record> R passOn(Endpoint<Q, R> endpoint, Placement<Q> placement, Call<Q> call)
            throws AdminException, InterruptedException {
        return members().send(placement.of(call.request()), endpoint, call, MemberCalls.SLOW);
    }
}
