package org.pgregent.operations.dispatch;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationList;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.Problem;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint.Empty;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.Endpoints.OperationRef;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationKey.Stage;
import org.pgregent.core.model.MemberView;

/** Lists, finds and cancels the operations of the whole cluster. The methods block. */
public record OperationDirectory(
        ClusterAccess cluster, MemberCalls members, OperationRegistry registry, ApiSecurity security) {
    /**
     * The timeout for asking other members about an operation. It is short, because an unreachable member delays each
     * new operation by this long until its member key expires.
     */
    private static final Duration SEARCH_TIMEOUT = Duration.ofSeconds(3);

    /**
     * The operations that can be started without a REST API password. An agent that has no password hides all other
     * kinds.
     */
    public static final Set<OperationKind> WITHOUT_PASSWORD = Set.of(
            OperationKind.SWITCHOVER,
            OperationKind.FAILOVER,
            OperationKind.PAUSE,
            OperationKind.ROLLING_RESTART,
            OperationKind.AGENT_RESTART,
            OperationKind.MAINTENANCE_START,
            OperationKind.MAINTENANCE_END);

    void serve() {
        Handlers handlers = members.handlers();
        handlers.on(Endpoints.OPERATIONS, call -> {
            OperationList all = call.only().isPresent() ? new OperationList(registry.list(), List.of()) : list();
            return new OperationList(
                    all.operations().stream().filter(this::isVisible).toList(), all.omissions());
        });
        handlers.on(Endpoints.OPERATION, this::find);
        handlers.on(Endpoints.CANCEL, this::cancel);
    }

    public OperationList list() {
        ClusterView view = cluster.bestKnown();
        List<OperationStatus> all = new ArrayList<>(registry.list());
        List<Problem> omissions = new ArrayList<>();
        if (view.reachable()) {
            report(view).operation().ifPresent(all::add);
        } else {
            omissions.add(new Problem(Reason.UNAVAILABLE, "the DCS does not answer", Optional.empty()));
        }
        for (MemberCalls.Answer<OperationList> answer :
                members.askAll(others(view), Endpoints.OPERATIONS, new Empty(), MemberCalls.QUICK)) {
            answer.response().ifPresent(own -> all.addAll(own.operations()));
            answer.problem().ifPresent(omissions::add);
        }
        all.sort(Comparator.comparing(OperationStatus::started));
        return new OperationList(all, omissions);
    }

    /** Returns the operation with this ID, if one of the members that answer has it. */
    Optional<OperationStatus> earlier(String id) {
        return registry.find(id).or(() -> first(askOthers(cluster.lastKnown(), id)));
    }

    /** Returns the restore or upgrade of the cluster, if it has this ID. */
    Optional<OperationStatus> inDcs(ClusterView view, String id) {
        return report(view).operation().filter(operation -> operation.id().equals(id));
    }

    private OperationStatus find(Call<OperationRef> call) throws AdminException, InterruptedException {
        OperationRef wanted = call.request();
        Optional<OperationStatus> found = registry.find(wanted.id());
        // The shutdown has interrupted the operation, but the next agent may continue it.
        registry.requireOpen();
        if (found.isEmpty() && call.only().isEmpty()) {
            found = wanted.member().isPresent()
                    ? Optional.of(onMember(wanted.member().get(), wanted))
                    : search(wanted.id());
        }
        return found.filter(this::isVisible)
                .orElseThrow(() -> new RefusedException(
                        Reason.NOT_FOUND, "there is no operation " + wanted.id() + ": see 'regentctl operations'"));
    }

    private OperationStatus onMember(String name, OperationRef wanted) throws AdminException, InterruptedException {
        MemberView member;
        try {
            member = cluster.member(name);
        } catch (RefusedException e) {
            // Report an unknown member as only temporarily unavailable, because its agent may be restarting.
            throw new RefusedException(Reason.UNAVAILABLE, String.valueOf(e.getMessage()));
        }
        return members.ask(member, Endpoints.OPERATION, wanted, MemberCalls.QUICK);
    }

    /**
     * Searches the DCS and the other members for the operation. If it is not found and one of them has not answered,
     * this throws instead of returning empty.
     */
    private Optional<OperationStatus> search(String id) throws AdminException {
        ClusterView view = cluster.bestKnown();
        if (view.reachable() && inDcs(view, id).isPresent()) {
            return inDcs(view, id);
        }
        List<MemberCalls.Answer<OperationStatus>> answers = askOthers(view, id);
        Optional<OperationStatus> found = first(answers);
        boolean complete =
                view.reachable() && answers.stream().noneMatch(answer -> answer.failedWith(Reason.UNAVAILABLE));
        if (found.isEmpty() && !complete) {
            throw new RefusedException(
                    Reason.UNAVAILABLE,
                    "the operation " + id + " was not found, but the DCS or a member does not answer");
        }
        return found;
    }

    private OperationStatus cancel(Call<OperationRef> call) throws AdminException, InterruptedException {
        OperationStatus operation = find(call);
        if (operation.member().isEmpty()) {
            return cancelInDcs(operation);
        }
        if (registry.find(operation.id()).isPresent()) {
            return registry.cancel(operation.id());
        }
        return members.ask(
                cluster.member(operation.member().get()),
                Endpoints.CANCEL,
                OperationRef.of(operation),
                MemberCalls.QUICK);
    }

    /**
     * Cancels a restore or an upgrade with a compare-and-set on its DCS key. Passing the point of no return writes the
     * same key, so only one of the two can succeed.
     */
    private OperationStatus cancelInDcs(OperationStatus operation) throws AdminException {
        if (operation.phase() == OperationStatus.Phase.CANCELED) {
            return operation;
        }
        ClusterView view = cluster.read();
        if (inDcs(view, operation.id()).filter(OperationStatus::cancelable).isEmpty()) {
            throw new RefusedException(
                    Reason.TOO_LATE,
                    "the " + operation.kind().description()
                            + " can no longer be canceled, because it has ended or passed its point of no return");
        }
        boolean isOnlyDatabase =
                view.members().stream().allMatch(member -> view.change().restoresInPlaceOn(member.name()));
        if (isOnlyDatabase && view.change().stage() == Stage.WAITING) {
            throw new RefusedException("no other node has data, so there is nothing to return to: run 'regentctl"
                    + " restore --replace-cluster', or '--in-place --to TIME' for another attempt");
        }
        GenerationKey canceled = view.change().canceled();
        cluster.writeGeneration(view, canceled);
        return new GenerationReport(view, canceled, cluster.clock().wall())
                .operation()
                .orElseThrow();
    }

    private List<MemberCalls.Answer<OperationStatus>> askOthers(ClusterView view, String id) {
        return members.askAll(
                others(view), Endpoints.OPERATION, new OperationRef(id, Optional.empty()), SEARCH_TIMEOUT);
    }

    private static Optional<OperationStatus> first(List<MemberCalls.Answer<OperationStatus>> answers) {
        return answers.stream().flatMap(answer -> answer.response().stream()).findFirst();
    }

    private List<MemberView> others(ClusterView view) {
        return view.members().stream()
                .filter(member -> !member.name().equals(cluster.me()))
                .toList();
    }

    private GenerationReport report(ClusterView view) {
        return new GenerationReport(view, cluster.clock().wall());
    }

    boolean isVisible(OperationStatus operation) {
        return security.authenticatesCallers().getAsBoolean() || WITHOUT_PASSWORD.contains(operation.kind());
    }
}
