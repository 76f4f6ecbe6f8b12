package org.pgregent.operations.generation;

import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.operations.backup.Backups;
import org.pgregent.operations.dispatch.ClusterAccess;
import org.pgregent.operations.dispatch.Dispatcher;
import org.pgregent.operations.dispatch.GenerationReport;

/** Serves the endpoints for restores and upgrades of the whole cluster. */
public record GenerationActions(Dispatcher dispatcher, PgGenerations node, Backups backups) {
    public void serve() {
        ClusterAccess cluster = dispatcher.cluster();
        dispatcher.answer(
                Endpoints.GENERATION,
                call -> new GenerationReport(cluster.read(), cluster.clock().wall()).status());

        ChangePlans changes = new ChangePlans(dispatcher, node, backups);
        dispatcher.plan(
                Endpoints.PLAN_REPLACE_CLUSTER,
                request -> cluster.memberOrLeader(request.member()),
                changes::ofRestore);
        dispatcher.plan(Endpoints.PLAN_UPGRADE, dispatcher.onLeader(), changes::ofUpgrade);
        dispatcher.plan(Endpoints.PLAN_UPGRADE_BACK, request -> changes.heldStandby(), changes::ofWayBack);

        OldDataPlans oldData = new OldDataPlans(dispatcher, node);
        dispatcher.plan(
                Endpoints.PLAN_FINISH_UPGRADE,
                dispatcher.here(),
                (request, view) -> Dispatcher.Checks.none(oldData.ofFinish(view)));
        dispatcher.plan(Endpoints.PLAN_DISCARD_OLD_DATA, dispatcher.here(), (request, view) -> oldData.ofDiscard(view));

        dispatcher.answer(PeerEndpoints.DATA_DIRECTORIES, call -> node.directories());
        dispatcher.answer(PeerEndpoints.NEW_DATA, call -> node.read(call.request()));
        dispatcher.operate(PeerEndpoints.CHECK_UPGRADE, dispatcher.here(), node::startCheck);
        dispatcher.operate(PeerEndpoints.REMOVE_OLD_DATA, dispatcher.here(), oldData::removeHere);
    }
}
