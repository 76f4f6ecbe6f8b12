package org.pgregent.operations.backup;

import java.time.Duration;
import java.util.ArrayList;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.function.Consumer;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.BackupRequest;
import org.pgregent.admin.model.BackupTaken;
import org.pgregent.admin.model.Completed;
import org.pgregent.admin.model.EnableBackups;
import org.pgregent.admin.model.FailedException;
import org.pgregent.admin.model.Loss;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.RepositoryAccess;
import org.pgregent.admin.model.RestartRequest;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint.Empty;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.PeerEndpoints;
import org.pgregent.admin.protocol.PeerEndpoints.RepositoryFindings;
import org.pgregent.admin.protocol.PeerEndpoints.RepositoryRef;
import org.pgregent.admin.protocol.PeerEndpoints.RepositoryTrial;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.host.Deadline;
import org.pgregent.operations.dispatch.ClusterAccess;
import org.pgregent.operations.dispatch.Dispatcher;
import org.pgregent.operations.dispatch.Draft;
import org.pgregent.operations.dispatch.MemberCalls;
import org.pgregent.operations.dispatch.OperationBody;
import org.pgregent.operations.dispatch.Origin;
import org.pgregent.operations.dispatch.Progress;
import org.pgregent.operations.maintenance.MaintenanceActions;
import org.pgregent.operations.maintenance.RestartedServers;
import org.pgregent.pg.config.BackupSettings;
import org.pgregent.pg.config.WhenDiskFull;

/** Plans and carries out the changes of the cluster's repository. The methods that ask the members block. */
record RepositorySetup(Dispatcher dispatcher) {
    private static final Duration APPLY_TIMEOUT = Duration.ofMinutes(1);
    private static final Duration POLL = Duration.ofMillis(500);

    /**
     * Returns the leader, which handles the request. A request with credentials is refused here, before it is
     * forwarded, unless the agents verify each other with TLS.
     */
    MemberView placement(EnableBackups request) throws RefusedException {
        requireProtectedKeys(request.repository());
        return cluster().leader();
    }

    void requireProtectedKeys(RepositoryAccess repository) throws RefusedException {
        if (repository.hasSecrets() && !dispatcher.security().verifiesMembers().getAsBoolean()) {
            throw new RefusedException("the agents send the repository's keys to each other:"
                    + " set up TLS with restapi.verify_members on every node first");
        }
    }

    private void admit(EnableBackups request, ClusterView view) throws RefusedException {
        requireProtectedKeys(request.repository());
        RepositoryLines.of(request.repository());
        if (view.isStandbyCluster() || cluster().settingsOf(view).paused()) {
            throw new RefusedException("backups cannot be enabled in a standby cluster or while the cluster is paused");
        }
        if (view.leaderMember().isEmpty()) {
            throw new RefusedException("the cluster has no leader: see 'regentctl health'");
        }
    }

    Dispatcher.Checks planEnabling(EnableBackups request, ClusterView view) throws RefusedException {
        admit(request, view);
        BackupSection present = BackupSection.of(view);
        RepositoryRef ref = new RepositoryRef(
                "r" + Call.newId(), present.ownerFor(request, UUID.randomUUID().toString()));
        RepositoryTrial trial = new RepositoryTrial(
                ref, request.repository(), request.keepDays().orElse(present.keepDays()));
        String location = request.repository().location();
        return progress -> {
            RepositorySwitch planned;
            try {
                planned = RepositorySwitch.of(present, request, tryOnAll(view, trial, progress));
            } finally {
                // Delete the credentials from the nodes again, because the operator may never confirm the plan.
                forget(view, ref.id(), progress);
            }
            return new Draft(
                    OperationKind.ENABLE_BACKUPS,
                    location,
                    "All nodes can back up to " + location + ".",
                    planned.losses(),
                    planned.notesAfter(present),
                    (now, origin) -> {
                        admit(request, now);
                        new MaintenanceActions(dispatcher).requireAlone(OperationKind.ENABLE_BACKUPS);
                        return start(OperationKind.ENABLE_BACKUPS, present, now, origin, steps -> {
                            switchTo(trial, request, planned, now, steps);
                            return takeFirstBackup(trial, planned, steps);
                        });
                    });
        };
    }

    /**
     * Tests the repository on every member. The primary goes first and creates the stanza. If a standby then finds the
     * stanza, both nodes reach the same repository.
     */
    private Map<String, RepositoryFindings> tryOnAll(ClusterView view, RepositoryTrial trial, Consumer<String> progress)
            throws RefusedException, InterruptedException {
        Map<String, RepositoryFindings> findings = new LinkedHashMap<>();
        for (MemberView member : ClusterAccess.leaderFirst(view)) {
            try {
                findings.put(
                        member.name().value(),
                        dispatcher.members().ask(member, PeerEndpoints.TRY_REPOSITORY, trial, MemberCalls.SLOW));
            } catch (AdminException e) {
                throw new RefusedException(e.getMessage()
                        + "\nEvery node needs pgBackRest, and must reach the same repository as the user postgres."
                        + "\nThe cluster is unchanged");
            }
            progress.accept(member.name() + " reaches the repository.");
        }
        return findings;
    }

    private void switchTo(
            RepositoryTrial trial, EnableBackups request, RepositorySwitch planned, ClusterView view, Progress progress)
            throws AdminException, InterruptedException {
        BackupSection present = BackupSection.of(view);
        try {
            progress.accept("Giving the nodes the repository's options");
            if (!RepositorySwitch.of(present, request, tryOnAll(view, trial, step -> {}))
                    .equals(planned)) {
                throw Draft.stale("the repository or the members have changed");
            }
            unchangedSince(present);
            progress.pointOfNoReturn();
            if (planned.takesOver()) {
                dispatcher
                        .members()
                        .ask(cluster().leader(), PeerEndpoints.TAKE_OVER_REPOSITORY, trial.ref(), MemberCalls.SLOW);
            }
            cluster()
                    .patchConfig(
                            unchangedSince(present), present.enabling(trial, planned.trusted()), progress.caller());
        } catch (RefusedException | FailedException | InterruptedException notWritten) {
            forget(view, trial.ref().id(), progress);
            throw notWritten;
        }
        awaitRepository(view, Optional.of(trial.ref().id()));
        if (present.isTrusted() || present.isAt(trial.access().location())) {
            present.settings().ifPresent(old -> forget(view, old.id(), progress));
        }
    }

    /**
     * Reads the cluster again, and throws if the backup settings have changed since the plan was made. Changes to other
     * settings are accepted.
     */
    private ClusterView unchangedSince(BackupSection planned) throws RefusedException {
        ClusterView now = cluster().read();
        if (!BackupSection.of(now).equals(planned)) {
            throw Draft.stale("the backup settings have changed");
        }
        return now;
    }

    private Completed takeFirstBackup(RepositoryTrial trial, RepositorySwitch planned, Progress progress)
            throws AdminException, InterruptedException {
        if (!planned.toRestart().isEmpty()) {
            MaintenanceActions maintenance = new MaintenanceActions(dispatcher);
            if (!RestartedServers.hasSuccessor(maintenance.members())) {
                throw new FailedException("no standby could take over during a restart. Run 'regentctl restart' when it"
                        + " suits you; the first backup follows by itself");
            }
            maintenance
                    .servers(new RestartRequest(planned.toRestart(), false, false))
                    .restartOnce(progress);
        }
        MemberView leader = cluster().leader();
        OperationStatus backup =
                dispatcher.members().ask(leader, Endpoints.BACKUP, new BackupRequest(false), MemberCalls.SLOW);
        BackupTaken first = dispatcher.members().await(leader, backup, BackupTaken.class, progress);
        WhenDiskFull whenFull =
                WhenDiskFull.of(ClusterAccess.configOf(cluster().bestKnown()).section("postgresql"));
        return new Completed(
                first.summary() + "\nBackups are enabled: one every day, and WAL at least every minute, kept for "
                        + trial.keepDays() + " days. 'regentctl health' watches them.\n" + whenFull.consequence());
    }

    Draft planDisabling(ClusterView view) throws RefusedException {
        BackupSection present = BackupSection.of(view);
        BackupSettings settings = present.requireEnabled();
        List<Loss> losses =
                new ArrayList<>(List.of(new Loss(Loss.Kind.ARCHIVING, "Later commits will be in no backup.")));
        if (present.isTrusted()) {
            losses.add(
                    new Loss(Loss.Kind.REPOSITORY_KEYS, "The nodes will forget the repository's keys and passphrase."));
        }
        return new Draft(
                OperationKind.DISABLE_BACKUPS,
                present.status().location().orElse(settings.id()),
                "Backups and WAL archiving will end.",
                losses,
                List.of(),
                (now, origin) -> start(OperationKind.DISABLE_BACKUPS, present, now, origin, progress -> {
                    progress.pointOfNoReturn();
                    cluster().patchConfig(now, present.disabling(), progress.caller());
                    awaitRepository(now, Optional.empty());
                    if (present.isTrusted()) {
                        forget(now, settings.id(), progress);
                    }
                    return new Completed("Backups are disabled. Nothing was deleted from the repository.");
                }));
    }

    Draft planTrust(ClusterView view) throws RefusedException {
        BackupSection present = BackupSection.of(view);
        BackupSettings settings = present.requireEnabled();
        return new Draft(
                OperationKind.TRUST_REPOSITORY,
                present.status().location().orElse(settings.id()),
                "Drills and clones will restore from the repository again.",
                List.of(new Loss(Loss.Kind.PROTECTION, BackupSettings.RISK)),
                List.of(),
                (now, origin) -> start(OperationKind.TRUST_REPOSITORY, present, now, origin, progress -> {
                    progress.pointOfNoReturn();
                    cluster().patchConfig(now, BackupSection.trusting(), progress.caller());
                    return new Completed("The repository is trusted.");
                }));
    }

    private OperationStatus start(
            OperationKind kind, BackupSection planned, ClusterView now, Origin origin, OperationBody body)
            throws AdminException {
        if (!BackupSection.of(now).equals(planned)) {
            throw Draft.stale("the backup settings have changed");
        }

        return dispatcher.registry().start(kind, origin, body);
    }

    /** Waits until all agents use the repository with this ID. If {@code id} is empty, waits until they use none. */
    private void awaitRepository(ClusterView view, Optional<String> id) throws AdminException, InterruptedException {
        Deadline deadline = Deadline.in(APPLY_TIMEOUT);
        for (MemberView member : view.members()) {
            while (!dispatcher
                    .members()
                    .ask(member, Endpoints.REPOSITORY, new Empty(), MemberCalls.QUICK)
                    .id()
                    .equals(id)) {
                if (!deadline.awaitNextAttempt(POLL)) {
                    throw new FailedException(member.name() + " has not applied the configuration: see 'regentctl logs "
                            + member.name() + "'");
                }
            }
        }
    }

    private void forget(ClusterView view, String id, Consumer<String> progress) {
        RepositoryRef unused = new RepositoryRef(id, Optional.empty());
        for (MemberCalls.Answer<Empty> answer : dispatcher
                .members()
                .askAll(view.members(), PeerEndpoints.FORGET_REPOSITORY, unused, MemberCalls.QUICK)) {
            if (answer.problem().isPresent()) {
                progress.accept("Warning: the unused file backup/" + id + ".conf may remain in the state directory of "
                        + answer.member().name() + ".");
            }
        }
    }

    private ClusterAccess cluster() {
        return dispatcher.cluster();
    }
}
