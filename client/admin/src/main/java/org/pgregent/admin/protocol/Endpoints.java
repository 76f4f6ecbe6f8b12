package org.pgregent.admin.protocol;

import static org.pgregent.admin.protocol.Endpoint.Access.ADMINISTRATOR;
import static org.pgregent.admin.protocol.Endpoint.Access.AUTHENTICATED;
import static org.pgregent.admin.protocol.Endpoint.Access.VIEWER;
import static org.pgregent.admin.protocol.Endpoint.get;
import static org.pgregent.admin.protocol.Endpoint.post;
import static org.pgregent.admin.protocol.Endpoint.start;

import java.util.Optional;
import org.pgregent.admin.model.BackupList;
import org.pgregent.admin.model.BackupRequest;
import org.pgregent.admin.model.BackupTaken;
import org.pgregent.admin.model.ClusterMembers;
import org.pgregent.admin.model.Completed;
import org.pgregent.admin.model.ConfigChange;
import org.pgregent.admin.model.ConfigChanged;
import org.pgregent.admin.model.Confirmation;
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
import org.pgregent.admin.model.Plan;
import org.pgregent.admin.model.ReplaceRequest;
import org.pgregent.admin.model.ReportPart;
import org.pgregent.admin.model.RepositoryStatus;
import org.pgregent.admin.model.RestartRequest;
import org.pgregent.admin.model.Result;
import org.pgregent.admin.model.SwitchoverRequest;
import org.pgregent.admin.model.UpgradeRequest;
import org.pgregent.admin.model.WayBackRequest;
import org.pgregent.admin.protocol.Endpoint.Empty;

/**
 * The public endpoints of the administration API. The OpenAPI description is generated from these constants and their
 * comments.
 */
public final class Endpoints {
    /**
     * Names an operation.
     *
     * @param member the member that runs it. This saves asking all members
     */
    public record OperationRef(String id, Optional<String> member) {
        public OperationRef {
            Call.requireValidId(id);
        }

        public static OperationRef of(OperationStatus operation) {
            return new OperationRef(operation.id(), operation.member());
        }
    }

    /**
     * Names a member.
     *
     * @param member by default the leader
     */
    public record MemberRef(Optional<String> member) {}

    /** Checks the cluster. This also works without a quorum. */
    public static final Endpoint<Empty, HealthReport> HEALTH = new Endpoint<>(
            Endpoint.Method.GET, "/regent/health", VIEWER, Empty.class, HealthReport.class, Optional.empty());

    /** Lists the members. */
    public static final Endpoint<Empty, ClusterMembers> MEMBERS =
            get("members", ADMINISTRATOR, Empty.class, ClusterMembers.class);

    /** Lists the running and the recent operations of all members. */
    public static final Endpoint<Empty, OperationList> OPERATIONS =
            get("operations", ADMINISTRATOR, Empty.class, OperationList.class);

    /** Returns the state of an operation. */
    public static final Endpoint<OperationRef, OperationStatus> OPERATION =
            get("operations/{id}", ADMINISTRATOR, OperationRef.class, OperationStatus.class);

    /** Cancels an operation that has not passed its point of no return. It may run for a moment longer. */
    public static final Endpoint<OperationRef, OperationStatus> CANCEL =
            post("operations/{id}/cancel", ADMINISTRATOR, OperationRef.class, OperationStatus.class);

    /** Lists the recent events of all members. This also works without a quorum. */
    public static final Endpoint<Empty, EventList> EVENTS = get("events", ADMINISTRATOR, Empty.class, EventList.class);

    /**
     * Returns a member's part of a bug report; here the default is the member that is asked. This also works without a
     * quorum.
     */
    public static final Endpoint<MemberRef, ReportPart> REPORT =
            get("report", AUTHENTICATED, MemberRef.class, ReportPart.class);

    /** Makes every member send a message to its webhook. */
    public static final Endpoint<Empty, Completed> TEST_WEBHOOK =
            post("webhook-test", ADMINISTRATOR, Empty.class, Completed.class);

    /** Makes a standby the primary, without losing a commit. */
    public static final Endpoint<SwitchoverRequest, OperationStatus> SWITCHOVER =
            start("switchover", ADMINISTRATOR, SwitchoverRequest.class, NewLeader.class);

    /** Promotes a standby, even if the cluster has no leader. */
    public static final Endpoint<ManualFailover, OperationStatus> FAILOVER =
            start("failover", ADMINISTRATOR, ManualFailover.class, NewLeader.class);

    /** Turns maintenance mode on, and waits until all members have seen that. */
    public static final Endpoint<Empty, OperationStatus> PAUSE =
            start("pause", ADMINISTRATOR, Empty.class, Completed.class);

    /** Turns maintenance mode off, and waits until all members have seen that. */
    public static final Endpoint<Empty, OperationStatus> RESUME =
            start("resume", ADMINISTRATOR, Empty.class, Completed.class);

    /** Changes the dynamic configuration, after all members have checked the change. */
    public static final Endpoint<ConfigChange, ConfigChanged> CHANGE_CONFIG =
            post("config", ADMINISTRATOR, ConfigChange.class, ConfigChanged.class);

    /** Restarts the standbys one at a time, and then switches over. */
    public static final Endpoint<RestartRequest, OperationStatus> ROLLING_RESTART =
            start("rolling-restart", ADMINISTRATOR, RestartRequest.class, Completed.class);

    /** Restarts the agents one at a time, which activates a newly installed version. PostgreSQL keeps running. */
    public static final Endpoint<Empty, OperationStatus> RESTART_AGENTS =
            start("agent-restart", ADMINISTRATOR, Empty.class, Completed.class);

    /** Moves the leader role and the reads away from a machine, and ends when that machine may be rebooted. */
    public static final Endpoint<MaintenanceStart, OperationStatus> START_MAINTENANCE =
            start("maintenance/start", ADMINISTRATOR, MaintenanceStart.class, Completed.class);

    /** Waits until a machine has caught up, and returns it to service. */
    public static final Endpoint<MaintenanceEnd, OperationStatus> END_MAINTENANCE =
            start("maintenance/end", ADMINISTRATOR, MaintenanceEnd.class, Completed.class);

    /** Says which repository this agent uses, and whether it is trusted. */
    public static final Endpoint<Empty, RepositoryStatus> REPOSITORY =
            get("repository", AUTHENTICATED, Empty.class, RepositoryStatus.class);

    /** Lists the backups and the times that can be restored. */
    public static final Endpoint<Empty, BackupList> BACKUPS =
            get("backups", AUTHENTICATED, Empty.class, BackupList.class);

    /** Takes a backup on the primary. */
    public static final Endpoint<BackupRequest, OperationStatus> BACKUP =
            start("backups", AUTHENTICATED, BackupRequest.class, BackupTaken.class);

    /** Proves that the latest backup can be restored up to the present. Without room, it only verifies checksums. */
    public static final Endpoint<DrillRequest, OperationStatus> DRILL =
            start("drills", AUTHENTICATED, DrillRequest.class, Completed.class);

    /** Describes a member's restored copy. */
    public static final Endpoint<MemberRef, Copy> COPY = get("copy", AUTHENTICATED, MemberRef.class, Copy.class);

    /** Restores a copy of the database beside the cluster. */
    public static final Endpoint<CopyRequest, OperationStatus> RESTORE_COPY =
            start("copy", AUTHENTICATED, CopyRequest.class, Copy.class);

    /** Cancels a member's restore or drill, and removes its copy. */
    public static final Endpoint<MemberRef, OperationStatus> DISCARD_COPY =
            start("copy/discard", AUTHENTICATED, MemberRef.class, Completed.class);

    /** Describes the running or the last restore or upgrade of the cluster. */
    public static final Endpoint<Empty, GenerationStatus> GENERATION =
            get("generation", AUTHENTICATED, Empty.class, GenerationStatus.class);

    /** Tests a backup repository on all members, and creates a plan to enable backups to it. */
    public static final Endpoint<EnableBackups, OperationStatus> PLAN_ENABLE_BACKUPS =
            start("plans/enable-backups", AUTHENTICATED, EnableBackups.class, Plan.class);

    /** Creates a plan to disable backups and WAL archiving. Nothing is deleted from the repository. */
    public static final Endpoint<Empty, OperationStatus> PLAN_DISABLE_BACKUPS =
            start("plans/disable-backups", AUTHENTICATED, Empty.class, Plan.class);

    /** Creates a plan to mark the repository as trusted. Confirm it only if the repository's keys were not stolen. */
    public static final Endpoint<Empty, OperationStatus> PLAN_TRUST_REPOSITORY =
            start("plans/trust-repository", AUTHENTICATED, Empty.class, Plan.class);

    /** Plans to replace the data of all nodes with a restored copy. */
    public static final Endpoint<ReplaceRequest, OperationStatus> PLAN_REPLACE_CLUSTER =
            start("plans/replace-cluster", AUTHENTICATED, ReplaceRequest.class, Plan.class);

    /** Plans to restore a backup over one member's data. The plan replace-cluster then switches to the result. */
    public static final Endpoint<InPlaceRequest, OperationStatus> PLAN_RESTORE_IN_PLACE =
            start("plans/restore-in-place", AUTHENTICATED, InPlaceRequest.class, Plan.class);

    /** Checks all members, rehearses a major upgrade, and plans it. */
    public static final Endpoint<UpgradeRequest, OperationStatus> PLAN_UPGRADE =
            start("plans/upgrade", AUTHENTICATED, UpgradeRequest.class, Plan.class);

    /**
     * Checks the standby that was held on the old version, and creates a plan to return the cluster to that version.
     */
    public static final Endpoint<WayBackRequest, OperationStatus> PLAN_UPGRADE_BACK =
            start("plans/upgrade-back", AUTHENTICATED, WayBackRequest.class, Plan.class);

    /** Creates a plan to upgrade the standby that was held on the old version. The upgrade then cannot be undone. */
    public static final Endpoint<Empty, OperationStatus> PLAN_FINISH_UPGRADE =
            start("plans/finish-upgrade", AUTHENTICATED, Empty.class, Plan.class);

    /** Plans to delete the data directories that restores and upgrades have set aside. */
    public static final Endpoint<Empty, OperationStatus> PLAN_DISCARD_OLD_DATA =
            start("plans/discard-old-data", AUTHENTICATED, Empty.class, Plan.class);

    /** Carries out a plan. */
    public static final Endpoint<Confirmation, OperationStatus> CONFIRM =
            start("confirmations", AUTHENTICATED, Confirmation.class, Result.class);

    private Endpoints() {}
}
