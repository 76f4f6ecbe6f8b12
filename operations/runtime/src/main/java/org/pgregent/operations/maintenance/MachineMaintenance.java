package org.pgregent.operations.maintenance;

import static org.pgregent.operations.maintenance.Waiting.require;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.Completed;
import org.pgregent.admin.model.FailedException;
import org.pgregent.admin.model.MaintenanceEnd;
import org.pgregent.admin.model.MaintenanceStart;
import org.pgregent.admin.model.NewLeader;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.SwitchoverRequest;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint.Empty;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MaintenanceMarks;
import org.pgregent.core.model.MaintenanceMarks.Machine;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.pgregent.operations.dispatch.ClusterAccess;
import org.pgregent.operations.dispatch.Dispatcher;
import org.pgregent.operations.dispatch.MemberCalls;
import org.pgregent.operations.dispatch.Origin;
import org.pgregent.operations.dispatch.Progress;

/** Serves {@code regentctl maintenance}, which takes one machine out of service and returns it. */
public record MachineMaintenance(Dispatcher dispatcher) {
    private static final Duration STEP_LIMIT = Duration.ofMinutes(2);

    /** A server with much memory needs several minutes to boot. */
    private static final Duration RETURN_LIMIT = Duration.ofMinutes(15);

    public void serve() {
        dispatcher.registerOperation(Endpoints.START_MAINTENANCE, dispatcher.onLeader(), this::start);
        dispatcher.registerOperation(Endpoints.END_MAINTENANCE, dispatcher.here(), this::end);
    }

    private OperationStatus start(MaintenanceStart request, Origin origin) throws AdminException {
        String node = request.node();
        ClusterView seen = cluster().read();
        DcsServers servers = DcsServers.probe(cluster(), seen);
        Machine machine = identify(node, servers);
        check(request, seen).requireDispensable(servers);
        new MaintenanceActions(dispatcher).requireAlone(OperationKind.MAINTENANCE_START);
        return dispatcher.registry().start(OperationKind.MAINTENANCE_START, origin, progress -> {
            progress.pointOfNoReturn();
            cluster().patchConfig(seen, MaintenanceMarks.marking(node, machine), progress.caller());
            try {
                release(request, progress);
            } catch (AdminException e) {
                throw new FailedException(e.getMessage() + ". Do not reboot " + node
                        + ". Repeat the command, or run 'regentctl maintenance end " + node + "'");
            }
            return new Completed(
                    node + " is in maintenance, and may be rebooted. Afterwards, run 'regentctl maintenance end " + node
                            + "'.");
        });
    }

    private Machine identify(String node, DcsServers servers) throws RefusedException {
        Machine marked = MaintenanceMarks.in(servers.cluster()).machines().get(node);
        if (marked != null) {
            return marked;
        }
        if (servers.isServingWitness(node)) {
            return Machine.WITNESS;
        }
        cluster().member(node);
        return Machine.MEMBER;
    }

    private void release(MaintenanceStart request, Progress progress) throws AdminException, InterruptedException {
        NodeName node = NodeName.describing(request.node());
        Waiting waiting = new Waiting(progress, STEP_LIMIT);
        MemberView leader = cluster().leader();
        if (leader.name().equals(node)) {
            progress.accept("Switching over from " + node);
            Call<SwitchoverRequest> call = Call.of(
                            new SwitchoverRequest(Optional.of(node.value()), Optional.empty(), false))
                    .by(progress.caller());
            OperationStatus switchover =
                    dispatcher.members().send(leader, Endpoints.SWITCHOVER, call, MemberCalls.SLOW);
            progress.accept(dispatcher
                    .members()
                    .await(leader, switchover, NewLeader.class, step -> {})
                    .summary());
            // Until it follows the new leader, it may still be archiving its last WAL.
            waiting.until(() -> require(
                    cluster()
                            .read()
                            .member(node)
                            .filter(member ->
                                    RebootCheck.streams(member) || member.tags().noStream())
                            .isPresent(),
                    node + " does not follow the new leader yet"));
        }
        waiting.until(() -> {
            ClusterView now = cluster().read();
            check(request, now).requireReleased();
            check(request, now).requireDispensable(DcsServers.probe(cluster(), now));
        });
    }

    private RebootCheck check(MaintenanceStart request, ClusterView view) throws RefusedException {
        return new RebootCheck(view, cluster().settingsOf(view), request);
    }

    private OperationStatus end(MaintenanceEnd request, Origin origin) throws AdminException {
        String node = request.node();
        Machine machine = identify(node, DcsServers.probe(cluster(), cluster().read()));
        return dispatcher.registry().start(OperationKind.MAINTENANCE_END, origin, progress -> {
            if (request.noWait()) {
                unmark(node, progress);
                return new Completed(node + " is no longer marked.");
            }
            Waiting waiting = new Waiting(progress, RETURN_LIMIT);
            if (machine == Machine.WITNESS) {
                waiting.until(() -> require(
                        DcsServers.probe(cluster(), cluster().read()).isServingWitness(node),
                        node + " is not in the quorum"));
                unmark(node, progress);
            } else {
                returnMember(NodeName.describing(node), waiting, progress);
            }
            return new Completed(node + " has caught up, and is in service.");
        });
    }

    private void returnMember(NodeName node, Waiting waiting, Progress progress)
            throws AdminException, InterruptedException {
        awaitCatchUp(node, waiting);
        waiting.until(() -> require(
                !DcsServers.probe(cluster(), cluster().read()).isDownOn(node.value()),
                "the DCS server on " + node + " is not in the quorum"));
        unmark(node.value(), progress);
        new Waiting(progress, STEP_LIMIT).until(() -> requireInService(node));
    }

    private void awaitCatchUp(NodeName node, Waiting waiting) throws AdminException, InterruptedException {
        CatchUp catchUp = new CatchUp(node);
        waiting.until(
                () -> {
                    ClusterView now = cluster().read();
                    catchUp.check(now, cluster().settingsOf(now).ttl());
                    // A member key outlives a machine that was reset.
                    require(
                            dispatcher
                                    .members()
                                    .ask(
                                            now.member(node).orElseThrow(),
                                            PeerEndpoints.AGENT,
                                            new Empty(),
                                            MemberCalls.QUICK)
                                    .ready(),
                            node + " is starting");
                },
                catchUp::hasAdvanced);
    }

    /** Throws until the member can take over, so that the maintenance of the next machine can begin at once. */
    private void requireInService(NodeName node) throws RefusedException {
        ClusterView now = cluster().read();

        MemberView member = now.member(node)
                .filter(key -> !key.tags().inMaintenance())
                .orElseThrow(() -> new RefusedException(node + " has not seen the end of its maintenance"));
        RebootCheck.requireSynchronousIfWanted(member, now, cluster().settingsOf(now));
    }

    private void unmark(String node, Progress progress) throws AdminException, InterruptedException {
        progress.pointOfNoReturn();
        ClusterView now = cluster().read();
        MaintenanceMarks marks = MaintenanceMarks.in(now);
        if (marks.has(node)) {
            cluster().patchConfig(now, marks.unmarking(node), progress.caller());
        }
    }

    private ClusterAccess cluster() {
        return dispatcher.cluster();
    }
}
