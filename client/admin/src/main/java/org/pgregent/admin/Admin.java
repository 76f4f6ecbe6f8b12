package org.pgregent.admin;

import java.io.IOException;
import java.net.URI;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import javax.net.ssl.SSLContext;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.BackupList;
import org.pgregent.admin.model.BackupRequest;
import org.pgregent.admin.model.BackupTaken;
import org.pgregent.admin.model.ClusterMembers;
import org.pgregent.admin.model.Completed;
import org.pgregent.admin.model.ConfigChange;
import org.pgregent.admin.model.ConfigChanged;
import org.pgregent.admin.model.Copy;
import org.pgregent.admin.model.CopyRequest;
import org.pgregent.admin.model.DrillRequest;
import org.pgregent.admin.model.EnableBackups;
import org.pgregent.admin.model.EventList;
import org.pgregent.admin.model.GenerationStatus;
import org.pgregent.admin.model.HealthReport;
import org.pgregent.admin.model.InPlaceRequest;
import org.pgregent.admin.model.MaintenanceEnd;
import org.pgregent.admin.model.MaintenanceStart;
import org.pgregent.admin.model.ManualFailover;
import org.pgregent.admin.model.NewLeader;
import org.pgregent.admin.model.OperationList;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.OutcomeUnknownException;
import org.pgregent.admin.model.Plan;
import org.pgregent.admin.model.RefusedException;
import org.pgregent.admin.model.ReplaceRequest;
import org.pgregent.admin.model.ReportWritten;
import org.pgregent.admin.model.RepositoryStatus;
import org.pgregent.admin.model.RestartRequest;
import org.pgregent.admin.model.RestoreTarget;
import org.pgregent.admin.model.Result;
import org.pgregent.admin.model.SwitchoverRequest;
import org.pgregent.admin.model.UpgradeRequest;
import org.pgregent.admin.model.WayBackRequest;
import org.pgregent.admin.protocol.Call;
import org.pgregent.admin.protocol.Endpoint;
import org.pgregent.admin.protocol.Endpoint.Empty;
import org.pgregent.admin.protocol.Endpoints;
import org.pgregent.admin.protocol.Endpoints.MemberRef;
import org.pgregent.admin.protocol.Endpoints.OperationRef;
import org.pgregent.admin.protocol.Transport;
import org.pgregent.host.net.RestRequests;
import org.pgregent.host.tls.ReloadingTls;
import org.pgregent.host.tls.TlsFiles;

/**
 * Administers a running cluster. Any agent accepts every request, so the next one is tried if one is down.
 *
 * <pre>{@code
 * Admin admin = Admin.builder(agents).ca(caFile).credentials("regent", password).build();
 * admin.backup().onProgress(System.out::println).await(Duration.ofHours(1));
 * }</pre>
 *
 * <p>A method that starts long work returns an {@link Operation} as soon as an agent has admitted it. Work that
 * destroys something has two steps: a method whose name begins with "plan", and {@link #confirm}.
 *
 * <p>After a {@link RefusedException}, nothing was changed. After an {@link OutcomeUnknownException}, the work may have
 * been done. An instance is thread-safe, and need not be closed.
 */
public final class Admin {
    private final Agents agents;
    private final Optional<String> id;

    private Admin(Agents agents, Optional<String> id) {
        this.agents = agents;
        this.id = id;
    }

    /** @param agents the REST APIs of one or more members, such as https://10.0.0.1:8008 */
    public static Builder builder(List<URI> agents) {
        return new Builder(agents);
    }

    /**
     * Returns a client that uses this ID for the operation that it starts. Repeating a request with the same ID, even
     * from another process, returns the existing operation. However, only the member that runs the operation remembers
     * the ID. If that member is lost, a repeated request may run the work again.
     */
    public Admin withId(String operationId) {
        Call.requireValidId(operationId);
        return new Admin(agents, Optional.of(operationId));
    }

    /** Lists the members, as the DCS has them. */
    public ClusterMembers members() throws AdminException, InterruptedException {
        return agents.send(Endpoints.MEMBERS, Call.of(new Empty()));
    }

    /** Checks the cluster. This also works without a quorum. */
    public HealthReport health() throws AdminException, InterruptedException {
        return agents.send(Endpoints.HEALTH, Call.of(new Empty()));
    }

    /** Lists the running and the recent operations of all members. */
    public OperationList operations() throws AdminException, InterruptedException {
        return agents.send(Endpoints.OPERATIONS, Call.of(new Empty()));
    }

    /**
     * Lists the recent leader changes, changes of health and of the configuration, operations, and accesses to secrets.
     * This also works without a quorum.
     */
    public EventList events() throws AdminException, InterruptedException {
        return agents.send(Endpoints.EVENTS, Call.of(new Empty()));
    }

    /**
     * Writes a ZIP archive for a bug report, from all members that answer. It has names and addresses, but neither
     * secrets nor SQL text. This also works without a quorum.
     *
     * @param file a new file, which only its owner may read
     */
    public ReportWritten writeReport(Path file) throws AdminException, IOException, InterruptedException {
        return ReportArchive.collect(agents).writeTo(file);
    }

    /** Makes every member send a message to its webhook, and throws unless all have succeeded. */
    public Completed testWebhook() throws AdminException, InterruptedException {
        return agents.send(Endpoints.TEST_WEBHOOK, Call.of(new Empty()));
    }

    /** Looks up an operation by its ID, even if another client has started it. */
    public Operation<Result> operation(String operationId) throws AdminException, InterruptedException {
        return new Operation<>(
                agents,
                agents.send(Endpoints.OPERATION, Call.of(new OperationRef(operationId, Optional.empty()))),
                Result.class);
    }

    /** Makes this standby the primary, after a drain and without losing a commit. */
    public Operation<NewLeader> switchover(String candidate) throws AdminException, InterruptedException {
        return switchover(new SwitchoverRequest(Optional.empty(), Optional.of(candidate), false));
    }

    /** Makes a standby the primary, without losing a commit. */
    public Operation<NewLeader> switchover(SwitchoverRequest request) throws AdminException, InterruptedException {
        return start(Endpoints.SWITCHOVER, request, NewLeader.class);
    }

    /** Promotes a standby, even if the cluster has no leader. */
    public Operation<NewLeader> failover(ManualFailover request) throws AdminException, InterruptedException {
        return start(Endpoints.FAILOVER, request, NewLeader.class);
    }

    /** Turns maintenance mode on, in which there is no automatic failover. */
    public Operation<Completed> pause() throws AdminException, InterruptedException {
        return start(Endpoints.PAUSE, new Empty(), Completed.class);
    }

    /** Turns maintenance mode off. */
    public Operation<Completed> resume() throws AdminException, InterruptedException {
        return start(Endpoints.RESUME, new Empty(), Completed.class);
    }

    /** Changes the dynamic configuration, unless a member finds that the change would not work. */
    public ConfigChanged changeConfig(ConfigChange change) throws AdminException, InterruptedException {
        return agents.send(Endpoints.CHANGE_CONFIG, Call.of(change));
    }

    /** Restarts the standbys one at a time, and then switches over. */
    public Operation<Completed> rollingRestart(RestartRequest request) throws AdminException, InterruptedException {
        return start(Endpoints.ROLLING_RESTART, request, Completed.class);
    }

    /** Restarts the agents one at a time, which activates a newly installed version. PostgreSQL keeps running. */
    public Operation<Completed> restartAgents() throws AdminException, InterruptedException {
        return start(Endpoints.RESTART_AGENTS, new Empty(), Completed.class);
    }

    /**
     * Moves the leader role and the reads away from a machine. When the operation has succeeded, the machine may be
     * rebooted.
     */
    public Operation<Completed> startMaintenance(String node) throws AdminException, InterruptedException {
        return startMaintenance(new MaintenanceStart(node, false, false));
    }

    /** Prepares a machine for a reboot, with these options. */
    public Operation<Completed> startMaintenance(MaintenanceStart request) throws AdminException, InterruptedException {
        return start(Endpoints.START_MAINTENANCE, request, Completed.class);
    }

    /** Waits until a machine has caught up, and returns it to service. */
    public Operation<Completed> endMaintenance(String node) throws AdminException, InterruptedException {
        return endMaintenance(new MaintenanceEnd(node, false));
    }

    /** Returns a machine to service, with these options. */
    public Operation<Completed> endMaintenance(MaintenanceEnd request) throws AdminException, InterruptedException {
        return start(Endpoints.END_MAINTENANCE, request, Completed.class);
    }

    /** Says where the backups go, and whether that repository is trusted. */
    public RepositoryStatus repository() throws AdminException, InterruptedException {
        return agents.send(Endpoints.REPOSITORY, Call.of(new Empty()));
    }

    /** Lists the backups and the times that can be restored. */
    public BackupList backups() throws AdminException, InterruptedException {
        return agents.send(Endpoints.BACKUPS, Call.of(new Empty()));
    }

    /** Takes a backup, or returns the one that is running. */
    public Operation<BackupTaken> backup() throws AdminException, InterruptedException {
        return backup(new BackupRequest(false));
    }

    /** Takes a backup with these options. */
    public Operation<BackupTaken> backup(BackupRequest request) throws AdminException, InterruptedException {
        return start(Endpoints.BACKUP, request, BackupTaken.class);
    }

    /** Proves that the latest backup can be restored up to the present. */
    public Operation<Completed> drill(DrillRequest request) throws AdminException, InterruptedException {
        return start(Endpoints.DRILL, request, Completed.class);
    }

    /** Restores a copy of the database on the leader's machine. The cluster stays as it is. */
    public Operation<Copy> restoreCopy(RestoreTarget target) throws AdminException, InterruptedException {
        return restoreCopy(new CopyRequest(target, Optional.empty(), Optional.empty(), false));
    }

    /** Restores a copy of the database beside the cluster, which stays as it is. */
    public Operation<Copy> restoreCopy(CopyRequest request) throws AdminException, InterruptedException {
        return start(Endpoints.RESTORE_COPY, request, Copy.class);
    }

    /** Describes a member's restored copy. */
    public Copy copy(String member) throws AdminException, InterruptedException {
        return agents.send(Endpoints.COPY, Call.of(new MemberRef(Optional.of(member))));
    }

    /** Cancels a member's restore or drill, and removes its copy. */
    public Operation<Completed> discardCopy(String member) throws AdminException, InterruptedException {
        return start(Endpoints.DISCARD_COPY, new MemberRef(Optional.of(member)), Completed.class);
    }

    /** Describes the running or the last restore or upgrade of the cluster. */
    public GenerationStatus generation() throws AdminException, InterruptedException {
        return agents.send(Endpoints.GENERATION, Call.of(new Empty()));
    }

    /** Tests that all members can use the repository, and returns a plan to enable daily backups and WAL archiving. */
    public Operation<Plan> planEnableBackups(EnableBackups request) throws AdminException, InterruptedException {
        if (request.repository().hasSecrets() && !agents.useTls()) {
            throw new RefusedException("the repository's keys are sent only with TLS: use the agents' https URLs");
        }
        return start(Endpoints.PLAN_ENABLE_BACKUPS, request, Plan.class);
    }

    /** Plans the end of backups and archiving. The repository stays as it is. */
    public Operation<Plan> planDisableBackups() throws AdminException, InterruptedException {
        return start(Endpoints.PLAN_DISABLE_BACKUPS, new Empty(), Plan.class);
    }

    /**
     * Plans to mark the backup repository as trusted again after a rotation of the cluster's secrets. Confirm the plan
     * only if no outsider has had the repository's keys.
     */
    public Operation<Plan> planTrustRepository() throws AdminException, InterruptedException {
        return start(Endpoints.PLAN_TRUST_REPOSITORY, new Empty(), Plan.class);
    }

    /** Plans to replace the data of all nodes with a restored copy. */
    public Operation<Plan> planReplaceCluster(ReplaceRequest request) throws AdminException, InterruptedException {
        return start(Endpoints.PLAN_REPLACE_CLUSTER, request, Plan.class);
    }

    /** Plans to restore a backup over one member's data. {@link #planReplaceCluster} then switches to the result. */
    public Operation<Plan> planRestoreInPlace(InPlaceRequest request) throws AdminException, InterruptedException {
        return start(Endpoints.PLAN_RESTORE_IN_PLACE, request, Plan.class);
    }

    /** Checks all members, rehearses a major upgrade, and plans it. */
    public Operation<Plan> planUpgrade(UpgradeRequest request) throws AdminException, InterruptedException {
        return start(Endpoints.PLAN_UPGRADE, request, Plan.class);
    }

    /** Checks the held standby, and plans the return to its old version. */
    public Operation<Plan> planUpgradeBack(WayBackRequest request) throws AdminException, InterruptedException {
        return start(Endpoints.PLAN_UPGRADE_BACK, request, Plan.class);
    }

    /** Plans to upgrade the held standby too, which gives up the way back. */
    public Operation<Plan> planFinishUpgrade() throws AdminException, InterruptedException {
        return start(Endpoints.PLAN_FINISH_UPGRADE, new Empty(), Plan.class);
    }

    /** Plans to delete the data directories that restores and upgrades have set aside. */
    public Operation<Plan> planDiscardOldData() throws AdminException, InterruptedException {
        return start(Endpoints.PLAN_DISCARD_OLD_DATA, new Empty(), Plan.class);
    }

    /** Accepts the {@link Plan#losses} and carries the plan out. A repeated call returns the same operation. */
    public Operation<Result> confirm(Plan plan) throws AdminException, InterruptedException {
        return withId(plan.confirmation().id()).start(Endpoints.CONFIRM, plan.confirmation(), Result.class);
    }

    private <Q extends Record, R extends Result> Operation<R> start(
            Endpoint<Q, OperationStatus> endpoint, Q request, Class<R> result)
            throws AdminException, InterruptedException {
        Call<Q> call = new Call<>(request, Optional.of(id.orElseGet(Call::newId)), Optional.empty(), Optional.empty());
        return new Operation<>(agents, agents.send(endpoint, call), result);
    }

    /** The addresses and the credentials of an {@link Admin}. */
    public static final class Builder {
        private final List<String> urls = new ArrayList<>();
        private Optional<SSLContext> tls = Optional.empty();
        private Optional<String> credentials = Optional.empty();

        private Builder(List<URI> agents) {
            if (agents.isEmpty()) {
                throw new IllegalArgumentException("specify the REST API of at least one member");
            }
            for (URI agent : agents) {
                urls.add(RestRequests.baseOf(agent.toString())
                        .orElseThrow(() -> new IllegalArgumentException(
                                "an agent's URI must have the form https://host:port, without credentials")));
            }
        }

        /**
         * Trusts only the CAs in this PEM file, such as the cluster's ca.crt. The file is read again when it changes.
         */
        public Builder ca(Path file) throws IOException {
            TlsFiles files =
                    new TlsFiles(Optional.of(file), Optional.empty(), Optional.empty(), Optional.empty(), true);
            return sslContext(ReloadingTls.of(files).context());
        }

        /** Sets the TLS context. Use this instead of {@link #ca} if the agents require a client certificate. */
        public Builder sslContext(SSLContext context) {
            tls = Optional.of(context);
            return this;
        }

        /** Sets the user and the password of the agents' restapi.authentication. */
        public Builder credentials(String user, String password) {
            credentials = Optional.of(user + ":" + password);
            return this;
        }

        /** Returns the client. It connects only when it sends a request. */
        public Admin build() {
            if (tls.isPresent() && !urls.stream().allMatch(url -> url.startsWith("https:"))) {
                throw new IllegalStateException("a CA is set, but not all of " + urls + " use https");
            }
            return build(new HttpTransport(tls, credentials));
        }

        /**
         * Returns a client that leaves TLS and authentication to the transport.
         *
         * @hidden because the transport is an internal API
         */
        @SuppressWarnings("InvalidBlockTag") // Error Prone does not know this standard tag.
        public Admin build(Transport transport) {
            return new Admin(new Agents(urls, transport), Optional.empty());
        }
    }
}
