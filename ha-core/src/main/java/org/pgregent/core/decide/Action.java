package org.pgregent.core.decide;

import static java.util.Map.entry;
import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.DrainKey;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.FailsafeMap;
import org.pgregent.core.model.Floors;
import org.pgregent.core.model.Generation;
import org.pgregent.core.model.GenerationKey;
import org.pgregent.core.model.GenerationView;
import org.pgregent.core.model.HistoryEntry;
import org.pgregent.core.model.KeptCommits;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.StatusView;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;

/** The action of one HA cycle. A DCS write fails if the key no longer has the {@code seenVersion} that was read. */
public sealed interface Action {

    record Wait() implements Action {}

    /** Creates the /initialize key: empty to bootstrap a cluster, or with the system identifier of existing data. */
    record ClaimInitialize(String value) implements Action {}

    /** Writes the system identifier to the /initialize key, replacing this node's own empty value or an invalid one. */
    record RecordInitialize(SystemId systemId, Optional<String> seenVersion) implements Action {}

    /**
     * Deletes the /history, /status, /sync and /failsafe keys left by a cluster with another system identifier, and
     * registers the new one.
     */
    record ForgetFormerCluster(SystemId systemId) implements Action {}

    /** Deletes an empty /initialize key left by a dead node or by this node's own failed bootstrap. */
    record WithdrawInitialize(String seenVersion) implements Action {}

    record AcquireLeadership() implements Action {}

    /** Moves this node's leader key from an old lease, such as the previous agent's, to the current lease. */
    record TakeOverLeadership(String seenVersion) implements Action {}

    /**
     * Renews the lease unless this HA cycle already did, extends the guard's deadline, then writes the /status and
     * /history keys. Only a failed renewal makes the action fail.
     */
    record KeepLeadership(boolean armGuard, Optional<StatusUpdate> status, Optional<HistoryUpdate> history)
            implements Action {}

    /**
     * Writes two things to the /status key: the timeline that this node reserves for its promotion, and the {@link
     * Floors}.
     */
    record RecordTimeline(Timeline next, Floors floors, Optional<String> seenStatusVersion) implements Action {}

    /** Writes the last WAL position, if given, to /status. Deletes the leader key even if that write fails. */
    record ReleaseLeadership(Optional<Lsn> optime) implements Action {}

    /**
     * Writes the last WAL position to the /status key, then deletes the leader key. If the write fails, the leader key
     * is kept, because the next leader's WAL must be checked against that position.
     */
    record ReleaseAtPosition(Lsn optime, Optional<String> seenStatusVersion) implements Action {}

    /** Writes the last WAL position to the /status key, and lets the leader key expire with its lease. */
    record RecordPosition(Lsn optime, Optional<String> seenStatusVersion) implements Action {}

    record WriteSync(SyncView sync, Optional<String> seenVersion) implements Action {}

    record DeleteSync(String seenVersion) implements Action {}

    record WriteDrain(DrainKey key, Optional<String> seenVersion) implements Action {}

    record DeleteDrain(String seenVersion) implements Action {}

    /** Writes the /regent_generation key, unless it has changed since this HA cycle read it. Any node may write it. */
    record WriteGeneration(GenerationKey next) implements Action {}

    /** Makes /status, /sync, /history and /initialize describe a new generation, and then writes {@code next}. */
    record ResetKeys(Generation generation, Optional<SyncView> sync, GenerationKey next) implements Action {}

    record BeginStep(GenerationView.Step step, long change) implements Action {}

    record ClearFailover(String seenVersion) implements Action {}

    record RewriteFailover(FailoverRequest request, String seenVersion) implements Action {}

    /** Writes this node's dynamic configuration to the /config key if the DCS has none. */
    record WriteConfig(Optional<String> seenVersion) implements Action {}

    /**
     * Starts the guard process, or reconnects to a running one. If this node is the leader, the lease deadline is sent
     * at once, because the guard may have an older one and kill PostgreSQL too early.
     */
    record RestartGuard(boolean leads) implements Action {}

    /** Obtains a lease with the new ttl. The leader key stays on the old one until {@link TakeOverLeadership}. */
    record ReplaceLease() implements Action {}

    /** Sends the guard the deadline that results from the last lease renewal. */
    record ArmGuard() implements Action {}

    record DisarmGuard() implements Action {}

    /** Queries the WAL positions of these members. The responses trigger the next HA cycle. */
    record ProbeMembers(List<NodeName> names) implements Action {}

    record WriteFailsafe(FailsafeMap map, Optional<String> seenVersion) implements Action {}

    record DeleteFailsafe(String seenVersion) implements Action {}

    /** Sends {@code POST /failsafe} to all members. The completion of these requests triggers the next HA cycle. */
    record SendFailsafeRequests(FailsafeMap members, Map<String, Lsn> slots, long beganNanos) implements Action {}

    record SyncSlots(SlotPlan plan) implements Action {}

    record CancelTask() implements Action {}

    /** Responds to an operator's request, such as a restart or reinit. */
    record Respond(long requestId, boolean done, String text) implements Action {}

    /** Terminates the agent. */
    record Exit(int exitCode, String message) implements Action {}

    /** A long-running action that runs in the background while HA cycles continue. */
    sealed interface Task extends Action {
        Map<Class<? extends Task>, TaskKind> KINDS = Map.ofEntries(
                entry(ApplyConfiguration.class, TaskKind.APPLY_CONFIGURATION),
                entry(SetStandbyNames.class, TaskKind.SET_STANDBY_NAMES),
                entry(AwaitStandbyNames.class, TaskKind.AWAIT_STANDBY_NAMES),
                entry(AdmitClients.class, TaskKind.ADMIT_CLIENTS),
                entry(TerminateSenders.class, TaskKind.TERMINATE_SENDERS),
                entry(RecordCaughtUp.class, TaskKind.RECORD_CAUGHT_UP),
                entry(FetchSlots.class, TaskKind.FETCH_SLOTS),
                entry(InitDb.class, TaskKind.INITDB),
                entry(Clone.class, TaskKind.CLONE),
                entry(StartPrimary.class, TaskKind.START_PRIMARY),
                entry(StartReplica.class, TaskKind.START_REPLICA),
                entry(RestartPrimary.class, TaskKind.RESTART_PRIMARY),
                entry(RestartReplica.class, TaskKind.RESTART_REPLICA),
                entry(Reinitialize.class, TaskKind.REINITIALIZE),
                entry(Follow.class, TaskKind.FOLLOW),
                entry(StopPostgres.class, TaskKind.STOP),
                entry(PrePromote.class, TaskKind.PRE_PROMOTE),
                entry(Promote.class, TaskKind.PROMOTE),
                entry(CheckDivergence.class, TaskKind.CHECK_DIVERGENCE),
                entry(CheckCommits.class, TaskKind.CHECK_COMMITS),
                entry(ProbeUpstream.class, TaskKind.PROBE_UPSTREAM),
                entry(Rewind.class, TaskKind.REWIND),
                entry(Checkpoint.class, TaskKind.CHECKPOINT),
                entry(RecoverCrash.class, TaskKind.CRASH_RECOVERY),
                entry(RenameData.class, TaskKind.RENAME_DATA),
                entry(RemoveData.class, TaskKind.REMOVE_DATA));

        default TaskKind kind() {
            return requireNonNull(KINDS.get(getClass()));
        }
    }

    /** Writes the configuration files in the background, so that a hung disk cannot block lease renewal. */
    record ApplyConfiguration() implements Task {}

    /**
     * Sets synchronous_standby_names and reloads. With synchronous_mode_strict, a standby that is about to be promoted
     * also refuses new sessions until {@link AdmitClients}.
     */
    record SetStandbyNames(StandbyNames names) implements Task {}

    /** Waits until all PostgreSQL processes use the given value of synchronous_standby_names. */
    record AwaitStandbyNames(StandbyNames names, boolean wereEmpty) implements Task {}

    /** Lets PostgreSQL accept new sessions again after they were refused because of synchronous_mode_strict. */
    record AdmitClients() implements Task {}

    /** Terminates these WAL senders. */
    record TerminateSenders(List<Integer> pids) implements Task {}

    /** Removes the marker file that says that this newly cloned standby has not caught up yet. */
    record RecordCaughtUp() implements Task {}

    /** Reads logical slots from the primary. They come into being at the next start of this standby. */
    record FetchSlots(Upstream leader, List<String> names) implements Task {}

    record InitDb() implements Task {}

    /** Clones from a member or, without a source, from elsewhere such as a backup. The description is logged. */
    record Clone(Optional<Upstream> source, String sourceDescription) implements Task {}

    record StartPrimary() implements Task {}

    /** Starts a standby. If {@code timeline} is given, the standby follows no later timeline until it is restarted. */
    record StartReplica(Optional<Upstream> upstream, Optional<Timeline> timeline) implements Task {
        public StartReplica(Optional<Upstream> upstream) {
            this(upstream, Optional.empty());
        }
    }

    /** Restarts the primary. {@code timeout} limits the wait for it to start again; empty for the default. */
    record RestartPrimary(Optional<Duration> timeout) implements Task {}

    record RestartReplica(Optional<Upstream> upstream, Optional<Duration> timeout) implements Task {}

    /**
     * Replaces the data directory with a new clone. The operator's request is answered as soon as the task starts.
     *
     * @param baseBackupOnly whether to ignore create_replica_methods, whose backup may be what the operator distrusts
     */
    record Reinitialize(Upstream source, boolean baseBackupOnly, long requestId) implements Task {}

    record Follow(Optional<Upstream> upstream) implements Task {}

    /** Stops PostgreSQL, cancelling any running task. */
    record StopPostgres(boolean immediate) implements Task {}

    /** Runs the pre_promote script. If the script fails, this node is not promoted. */
    record PrePromote() implements Task {}

    /** Promotes to timeline {@code next}, or to a later one if PostgreSQL knows that number to be in use. */
    record Promote(Optional<Lsn> lastKnownPosition, Timeline next) implements Task {}

    record CheckDivergence(Upstream leader) implements Task {}

    /**
     * Searches the part of this node's WAL that the leader lacks for commits that must not be discarded. The result is
     * DIVERGED if there are any.
     */
    record CheckCommits(Upstream leader, KeptCommits kept) implements Task {}

    /** Tests the connection to the given server. The task fails if PostgreSQL does not respond there. */
    record ProbeUpstream(Upstream upstream) implements Task {}

    record Rewind(Upstream leader) implements Task {}

    record Checkpoint() implements Task {}

    record RecoverCrash() implements Task {}

    record RenameData() implements Task {}

    record RemoveData(Upstream survivor) implements Task {}

    /** {@code leaderFields} are the pgregent-specific fields; see {@link StatusView#LEADER_FIELDS}. */
    record StatusUpdate(
            Optional<Lsn> optime,
            Map<String, Lsn> slots,
            List<String> retainSlots,
            Map<String, Object> leaderFields,
            Optional<String> seenVersion) {}

    record HistoryUpdate(List<HistoryEntry> entries, Optional<String> seenVersion) {}
}
