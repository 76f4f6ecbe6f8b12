package org.pgregent.operations.dispatch;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.Confirmation;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.OutcomeUnknownException;
import org.pgregent.admin.model.Plan;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.port.PostgresException;

/**
 * The plans of destructive operations that wait for their confirmation. Confirming guards against mistakes; it is not
 * access control. Plans are kept only in memory, because they may contain a repository's keys. Thread-safe.
 */
final class Plans {
    private static final Duration VALIDITY = Duration.ofHours(1);

    /**
     * Identifies the cluster's data at the time of planning. Any later request for a restore or an upgrade changes this
     * value and so invalidates the plan, even if that request is aborted.
     */
    private record Binding(Optional<SystemId> system, long generation, long lastChange) {
        static Binding of(ClusterView cluster) {
            return new Binding(
                    cluster.systemId(),
                    GenerationReport.generationOf(cluster),
                    cluster.change().change());
        }
    }

    private record Pending(Plan plan, Binding binding, Draft.Execution execution) {}

    private final ClusterAccess cluster;
    private final OperationDirectory directory;
    private final Map<String, Pending> pending = new ConcurrentHashMap<>();

    /** The IDs of the plans whose write to the DCS was not acknowledged, and may still take effect. */
    private final Set<String> uncertain = ConcurrentHashMap.newKeySet();

    Plans(ClusterAccess cluster, OperationDirectory directory) {
        this.cluster = cluster;
        this.directory = directory;
    }

    /**
     * Turns the draft into a plan that waits for its confirmation.
     *
     * @param basis the cluster's state from before the planner's checks
     */
    Plan offer(ClusterView basis, Draft draft) {
        forgetExpired();
        Binding binding = Binding.of(basis);
        Confirmation confirmation = new Confirmation(
                Call.newId(), cluster.me().value(), cluster.local().scope(), binding.generation(), draft.target());
        Plan plan = new Plan(
                draft.kind(),
                draft.summary(),
                draft.losses(),
                draft.notes(),
                cluster.clock().wall().plus(VALIDITY),
                confirmation);
        pending.put(confirmation.id(), new Pending(plan, binding, draft.execution()));
        return plan;
    }

    /**
     * Starts the confirmed plan's operation. Confirmations of the same plan run one at a time, so a duplicate returns
     * the operation that the first has started.
     */
    OperationStatus confirm(Confirmation confirmation, Optional<String> caller)
            throws AdminException, PostgresException, IOException, InterruptedException {
        String id = confirmation.id();
        Object lock = Objects.<Object>requireNonNullElse(pending.get(id), this);
        synchronized (lock) {
            try {
                return findOrStart(confirmation, caller);
            } catch (OutcomeUnknownException e) {
                uncertain.add(id);
                throw e;
            } catch (RefusedException e) {
                if (uncertain.contains(id)) {
                    // A refusal would tell the caller that nothing was changed. But the unacknowledged write of an
                    // earlier confirmation may have succeeded, and may be what has caused this refusal.
                    throw new OutcomeUnknownException(
                            "an earlier confirmation of this plan may have taken effect: see 'regentctl operations'."
                                    + " This one was refused: " + e.getMessage(),
                            Optional.of(id));
                }
                throw e;
            }
        }
    }

    private OperationStatus findOrStart(Confirmation confirmation, Optional<String> caller)
            throws AdminException, PostgresException, IOException, InterruptedException {
        forgetExpired();
        ClusterView now = cluster.read();
        String id = confirmation.id();
        Optional<OperationStatus> earlier = directory.registry().find(id).or(() -> directory.inDcs(now, id));
        if (earlier.isPresent()) {
            return earlier.get();
        }
        Pending found = pending.get(id);
        if (found == null) {
            throw new RefusedException(
                    Reason.STALE_PLAN,
                    "the plan " + id + " has expired or was used, or the agent was restarted: make a new one");
        }
        if (!found.plan().confirmation().equals(confirmation)) {
            throw new RefusedException(
                    Reason.STALE_PLAN, "the confirmation names another cluster, generation or target than its plan");
        }
        if (!found.binding().equals(Binding.of(now))) {
            throw Draft.stale("another restore or upgrade has been requested");
        }
        OperationStatus started = found.execution()
                .start(now, new Origin(Optional.of(id), Endpoints.CONFIRM.path(), confirmation, caller));
        pending.remove(id);
        cluster.audit().operation(started, caller);
        return started;
    }

    private void forgetExpired() {
        Instant now = cluster.clock().wall();
        pending.values().removeIf(each -> each.plan().expires().isBefore(now));
        uncertain.retainAll(pending.keySet());
    }
}
