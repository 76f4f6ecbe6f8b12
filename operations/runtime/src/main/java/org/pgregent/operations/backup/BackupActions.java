package org.pgregent.operations.backup;

import java.util.Comparator;
import java.util.Optional;
import org.pgregent.admin.model.DrillRequest;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.RepositoryStatus;
import org.pgregent.admin.model.Secret;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint.Empty;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.Endpoints.MemberRef;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.admin.protocol.PeerEndpoints.RepositoryKeys;
import org.pgregent.admin.protocol.PeerEndpoints.RepositoryTrial;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.operations.dispatch.ClusterAccess;
import org.pgregent.operations.dispatch.Dispatcher;

/** Serves the endpoints for backups, drills and copies. */
public record BackupActions(Dispatcher dispatcher, Backups backups) {
    public void serve() {
        ClusterAccess cluster = dispatcher.cluster();
        dispatcher.register(Endpoints.REPOSITORY, this::repository);
        // Only the primary knows how much WAL still waits for the archiver.
        dispatcher.register(
                Endpoints.BACKUPS,
                request -> cluster.bestKnown().leaderMember().orElse(cluster.self()),
                call -> backups.describe());
        dispatcher.registerOperation(Endpoints.BACKUP, dispatcher.onLeader(), backups::startBackup);
        dispatcher.registerOperation(Endpoints.DRILL, this::placeDrill, backups::startDrill);
        dispatcher.registerOperation(
                Endpoints.RESTORE_COPY, request -> cluster.memberOrLeader(request.member()), backups::startRestore);
        Dispatcher.Placement<MemberRef> named = request -> cluster.memberOrLeader(request.member());
        dispatcher.register(Endpoints.COPY, named, call -> backups.restores().describeCopy());
        dispatcher.registerOperation(Endpoints.DISCARD_COPY, named, (request, origin) -> backups.restores()
                .startRemoval(origin));

        RepositorySetup setup = new RepositorySetup(dispatcher);
        dispatcher.registerPlan(Endpoints.PLAN_ENABLE_BACKUPS, setup::placement, setup::planEnabling);
        dispatcher.registerPlan(
                Endpoints.PLAN_DISABLE_BACKUPS,
                dispatcher.here(),
                (request, view) -> Dispatcher.Checks.none(setup.planDisabling(view)));
        dispatcher.registerPlan(
                Endpoints.PLAN_TRUST_REPOSITORY,
                dispatcher.here(),
                (request, view) -> Dispatcher.Checks.none(setup.planTrust(view)));
        servePeers();
    }

    /**
     * Returns the repository settings from the DCS. If the request is addressed to one member, or the DCS is
     * unreachable, it returns the settings that this node has applied.
     */
    private RepositoryStatus repository(Call<Empty> call) throws RefusedException {
        if (call.only().isEmpty()) {
            ClusterView view = dispatcher.cluster().bestKnown();
            if (view.reachable() && view.config().isPresent()) {
                return BackupSection.of(view).status();
            }
        }
        return backups.section().status();
    }

    private void servePeers() {
        dispatcher.register(
                PeerEndpoints.RESTORE_POINT, call -> backups.restorePoints().create());
        dispatcher.register(
                PeerEndpoints.ARCHIVE_BACKLOG, call -> backups.restorePoints().backlog(call.request()));
        dispatcher.register(PeerEndpoints.REPOSITORY_KEYS, call -> {
            dispatcher.cluster().audit().access("key file of the backup repository", call.caller());
            Repository repository = backups.repository(BackupSection.unused(call.request()));
            return new RepositoryKeys(
                    repository.options().stream().map(Secret::new).toList());
        });
        dispatcher.register(PeerEndpoints.TRY_REPOSITORY, call -> {
            RepositoryTrial trial = call.request();
            new RepositorySetup(dispatcher).requireProtectedKeys(trial.access());
            if (backups.section().uses(trial.ref().id())) {
                throw new RefusedException("the repository with this ID is in use, so its keys are not replaced");
            }
            return backups.reportsOn(BackupSection.unused(trial.ref(), trial.keepDays()))
                    .prepare(RepositoryLines.of(trial.access()));
        });
        dispatcher.register(PeerEndpoints.TAKE_OVER_REPOSITORY, call -> {
            backups.reportsOn(BackupSection.unused(call.request())).takeOver();
            return new Empty();
        });
        dispatcher.register(PeerEndpoints.FORGET_REPOSITORY, call -> {
            backups.forget(BackupSection.unused(call.request()));
            return new Empty();
        });
    }

    /** By default a standby runs the drill, to spare the primary's disk. */
    private MemberView placeDrill(DrillRequest request) throws RefusedException {
        ClusterView view = dispatcher.cluster().bestKnown();
        Optional<String> standby = view.members().stream()
                .filter(member -> member.isRunning() && !view.isLeader(member.name()))
                .map(member -> member.name().value())
                .min(Comparator.naturalOrder());
        return dispatcher.cluster().memberOrLeader(request.member().or(() -> standby));
    }
}
