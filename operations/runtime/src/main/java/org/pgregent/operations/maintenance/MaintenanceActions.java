package org.pgregent.operations.maintenance;

import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.ClusterMembers;
import org.pgregent.admin.model.Completed;
import org.pgregent.admin.model.ConfigChange;
import org.pgregent.admin.model.ConfigChanged;
import org.pgregent.admin.model.FailedException;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationList;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.Problem.Reason;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.RestartRequest;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.admin.protocol.PeerEndpoints.ConfigFindings;
import org.pgregent.admin.protocol.PeerEndpoints.ConfigProposal;
import org.pgregent.config.HarmlessSettings;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.CrossSite;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.DynamicPatch;
import org.pgregent.core.model.MaintenanceMarks;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.Settings;
import org.pgregent.host.Deadline;
import org.pgregent.operations.dispatch.ClusterAccess;
import org.pgregent.operations.dispatch.Dispatcher;
import org.pgregent.operations.dispatch.Exclusions;
import org.pgregent.operations.dispatch.MemberCalls;
import org.pgregent.operations.dispatch.Origin;

/** Serves the list of members, the pause, configuration changes and rolling restarts. */
public record MaintenanceActions(Dispatcher dispatcher) {
    private static final Duration POLL = Duration.ofMillis(250);

    public void serve() {
        dispatcher.register(Endpoints.MEMBERS, call -> members());
        dispatcher.register(Endpoints.CHANGE_CONFIG, call -> change(call.request(), call.caller()));
        dispatcher.registerOperation(Endpoints.PAUSE, dispatcher.here(), (request, origin) -> setPause(true, origin));
        dispatcher.registerOperation(Endpoints.RESUME, dispatcher.here(), (request, origin) -> setPause(false, origin));
        dispatcher.registerOperation(Endpoints.ROLLING_RESTART, dispatcher.onLeader(), this::restart);
    }

    public ClusterMembers members() throws RefusedException {
        return MemberListing.of(cluster().read(), cluster().local().scope());
    }

    private ClusterAccess cluster() {
        return dispatcher.cluster();
    }

    private ConfigChanged change(ConfigChange change, Optional<String> caller) throws AdminException {
        ClusterView seen = cluster().read();
        DynamicConfig before = ClusterAccess.configOf(seen);
        DynamicConfig after = DynamicPatch.applied(before, change.patch());
        admit(before, after, dispatcher.security().authenticatesCallers().getAsBoolean());
        ConfigReview review = review(seen, ConfigReview.proposal(before, after));
        if (!review.errors().isEmpty()) {
            throw new RefusedException(Reason.INVALID, String.join("\n", review.errors()) + "\nNothing was changed");
        }
        boolean writes = !change.dryRun() && !after.equals(before);
        if (writes) {
            cluster().patchConfig(seen, change.patch(), caller);
        }
        List<String> warnings = new ArrayList<>(review.warnings());
        warnings.addAll(Settings.from(after, cluster().local().shortestTtl()).warnings());
        return new ConfigChanged(writes, after.document(), warnings);
    }

    /** Without authentication, every local account can send the request, so only harmless settings may change. */
    private static void admit(DynamicConfig before, DynamicConfig after, boolean authenticated)
            throws RefusedException {
        Optional<List<String>> privileged =
                HarmlessSettings.privilegedChanges(before.document(), after.document()).stream()
                        .findFirst();
        if (privileged.isPresent() && !authenticated) {
            throw new RefusedException(
                    Reason.FORBIDDEN,
                    "changing " + String.join(".", privileged.get())
                            + " needs a password: set restapi.authentication on this node first");
        }
        Optional<String> invalid = Settings.rejectionReason(after)
                .or(() -> CrossSite.introducedBy(before, after).map(CrossSite::problemAndRemedy));
        if (invalid.isPresent()) {
            throw new RefusedException(Reason.INVALID, invalid.get());
        }
    }

    private ConfigReview review(ClusterView view, ConfigProposal proposal) {
        ConfigReview review = new ConfigReview();
        if (proposal.isEmpty()) {
            return review;
        }
        for (MemberCalls.Answer<ConfigFindings> answer : dispatcher
                .members()
                .askAll(view.members(), PeerEndpoints.CHECK_CONFIG, proposal, ConfigReview.TIMEOUT)) {
            review.add(
                    answer.member().name().value(),
                    answer.response()
                            .orElseGet(() ->
                                    ConfigReview.unchecked(answer.problem().orElseThrow())));
        }
        return review;
    }

    private OperationStatus setPause(boolean paused, Origin origin) throws AdminException {
        ClusterView seen = cluster().read();
        Duration limit = cluster().settingsOf(seen).ttl();
        return dispatcher.registry().start(OperationKind.PAUSE, origin, progress -> {
            progress.pointOfNoReturn();
            cluster()
                    .patchConfig(
                            seen,
                            paused ? Map.of("pause", true) : Collections.singletonMap("pause", null),
                            origin.caller());
            String state = "Maintenance mode is " + (paused ? "on" : "off");
            Deadline deadline = Deadline.in(limit);
            for (List<MemberView> unaware = unawareOfPause(paused);
                    !unaware.isEmpty();
                    unaware = unawareOfPause(paused)) {
                progress.accept("Waiting for " + ClusterAccess.names(unaware));
                if (!deadline.awaitNextAttempt(POLL)) {
                    throw new FailedException(state + ", but " + ClusterAccess.names(unaware) + " has not seen that");
                }
            }
            return new Completed(state + ".");
        });
    }

    private List<MemberView> unawareOfPause(boolean paused) {
        return cluster().bestKnown().members().stream()
                .filter(member -> Boolean.TRUE.equals(member.fields().get("pause")) != paused)
                .toList();
    }

    private OperationStatus restart(RestartRequest request, Origin origin) throws AdminException {
        requireNoMarks(cluster().read());
        requireAlone(OperationKind.ROLLING_RESTART);
        return dispatcher.registry().start(OperationKind.ROLLING_RESTART, origin, servers(request)::restart);
    }

    public RestartedServers servers(RestartRequest request) throws AdminException {
        return new RestartedServers(this::members, dispatcher.members().transport(), request);
    }

    /**
     * Throws unless all members accept this agent's requests, and no other member runs a conflicting operation. All
     * members are asked, because a rolling restart keeps running on the former leader after its switchover, and the new
     * leader does not know about it.
     */
    public void requireAlone(OperationKind kind) throws AdminException {
        OperationList all = dispatcher.directory().list();
        if (!all.omissions().isEmpty()) {
            throw all.omissions().get(0).toException();
        }
        Optional<String> me = Optional.of(cluster().me().value());
        Exclusions.requireFree(
                kind,
                all.operations().stream()
                        .filter(other -> !other.member().equals(me))
                        .toList());
    }

    static void requireNoMarks(ClusterView cluster) throws RefusedException {
        Optional<String> obstacle = MaintenanceMarks.in(cluster).obstacle();
        if (obstacle.isPresent()) {
            throw new RefusedException(obstacle.get());
        }
    }
}
