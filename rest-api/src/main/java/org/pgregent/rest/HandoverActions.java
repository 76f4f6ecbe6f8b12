package org.pgregent.rest;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.NewLeader;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.OutcomeUnknownException;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Settings;
import org.pgregent.host.Deadline;
import org.pgregent.operations.dispatch.Dispatcher;
import org.pgregent.operations.dispatch.Origin;

/** Serves switchovers and failovers as operations, with the checks of Patroni's endpoints. */
public record HandoverActions(Dispatcher dispatcher, HandoverApi handovers) {
    private static final Duration POLL = Duration.ofMillis(200);

    public void serve() {
        // Only the leader knows why it has given up a switchover.
        dispatcher.operate(Endpoints.SWITCHOVER, dispatcher.onLeader(), (request, origin) -> {
            String leader = request.leader().orElse(dispatcher.cluster().me().value());
            return start(
                    OperationKind.SWITCHOVER,
                    new FailoverRequest(
                            Optional.of(leader), request.candidate(), Optional.empty(), !request.noDrain(), false),
                    origin);
        });
        dispatcher.operate(
                Endpoints.FAILOVER,
                dispatcher.here(),
                (request, origin) -> start(
                        OperationKind.FAILOVER,
                        new FailoverRequest(
                                Optional.empty(),
                                Optional.of(request.candidate()),
                                Optional.empty(),
                                true,
                                request.acceptDataLoss()),
                        origin));
    }

    private OperationStatus start(OperationKind kind, FailoverRequest request, Origin origin) throws AdminException {
        HandoverApi.Admitted admitted =
                handovers.admit(request, dispatcher.cluster().read());
        return dispatcher.registry().start(kind, origin, progress -> {
            progress.pointOfNoReturn();
            progress.accept("Waiting for the new leader");
            NewLeader leader = handovers.carryOut(admitted);
            progress.accept("Waiting for the promotion of " + leader.name());
            awaitPromotion(new NodeName(leader.name()), admitted.settings());
            return leader;
        });
    }

    /** A member holds the leader key shortly before it accepts writes. */
    private void awaitPromotion(NodeName name, Settings settings) throws AdminException, InterruptedException {
        Deadline deadline = Deadline.in(settings.ttl().plus(settings.startTimeout()));
        while (dispatcher
                .cluster()
                .bestKnown()
                .member(name)
                .filter(member -> member.reportsPrimary() || member.reportsStandbyLeader())
                .isEmpty()) {
            if (!deadline.awaitNextAttempt(POLL)) {
                throw new OutcomeUnknownException(
                        name + " has taken the leader key, but is not promoted yet: see 'regentctl health'",
                        Optional.empty());
            }
        }
    }
}
