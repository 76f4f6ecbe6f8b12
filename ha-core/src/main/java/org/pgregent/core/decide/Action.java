package org.pgregent.core.decide;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.FailsafeMap;
import org.pgregent.core.model.HistoryEntry;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.SlotPlan;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.SyncView;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;

/** What one pass does. Each carries the versions it was decided on, so that it cannot hit a world that has moved. */
public sealed interface Action {

    /** Nothing. */
    record Wait() implements Action {}

    /** Creates the initialize key: empty to make a new cluster, or with the identifier of the data this node has. */
    record ClaimInitialize(String value) implements Action {}

    /** Writes the system identifier over this node's own empty initialize key, or over an invalid value. */
    record RecordInitialize(SystemId systemId, Optional<String> seenVersion) implements Action {}

    /** Deletes history, status, sync and failsafe: they tell of a cluster with another system identifier. */
    record ForgetFormerCluster() implements Action {}

    /** Deletes an empty initialize key: of a node that is gone, or this node's own after a failure. */
    record WithdrawInitialize(String seenVersion) implements Action {}

    /** Creates the leader key on this node's lease. */
    record AcquireLeadership() implements Action {}

    /** The leader key names this node but hangs on a lease of its former process: moves it to the present lease. */
    record TakeOverLeadership(String seenVersion) implements Action {}

    /** Renews the lease unless this pass has, tells the guard, then writes status and history. Only the renewal may fail it. */
    record KeepLeadership(boolean armGuard, Optional<StatusUpdate> status, Optional<HistoryUpdate> history)
            implements Action {}

    /** Writes down in the status key which timeline this node is about to begin, and in which state it saw that key. */
    record RecordTimeline(Timeline next, Optional<String> seenStatusVersion) implements Action {}

    /** Publishes a last position if there is one, and deletes the leader key in any case. */
    record ReleaseLeadership(Optional<Lsn> optime) implements Action {}

    /**
     * Publishes the last position, then deletes the leader key. If the first fails the key stays, because the next leader's WAL
     * is compared with that position.
     */
    record HandOver(Lsn optime, Optional<String> seenStatusVersion) implements Action {}

    /** Publishes the last position, and leaves the leader key to its lease. */
    record RecordPosition(Lsn optime, Optional<String> seenStatusVersion) implements Action {}

    /** Writes the key sync. */
    record WriteSync(SyncView sync, Optional<String> seenVersion) implements Action {}

    record DeleteSync(String seenVersion) implements Action {}

    /** Empties the failover key: what it asked for is done, or will not be done. */
    record ClearFailover(String seenVersion) implements Action {}

    /** Replaces what is asked for. */
    record RewriteFailover(FailoverRequest request, String seenVersion) implements Action {}

    /** Writes this node's dynamic configuration where there is none. */
    record WriteConfig(Optional<String> seenVersion) implements Action {}

    /**
     * Starts the guard, or takes over the one that is there.
     *
     * @param leads then it is told at once until when the lease lasts: it may know an older deadline, and kill PostgreSQL too early
     */
    record RestartGuard(boolean leads) implements Action {}

    /** Gets a lease with the configured ttl. The leader key stays on the former lease until {@link TakeOverLeadership}. */
    record ReplaceLease() implements Action {}

    /** Tells the guard the deadline of the lease as it was last renewed. */
    record ArmGuard() implements Action {}

    record DisarmGuard() implements Action {}

    /** Asks the members how far they are; the answers wake the loop. */
    record AskPeers(List<NodeName> names) implements Action {}

    record WriteFailsafe(FailsafeMap map, Optional<String> seenVersion) implements Action {}

    record DeleteFailsafe(String seenVersion) implements Action {}

    /** Begins a round of {@code POST /failsafe}; its end wakes the loop. */
    record AskFailsafe(FailsafeMap members, java.util.Map<String, Lsn> slots, long beganNanos) implements Action {}

    record SyncSlots(SlotPlan plan) implements Action {}

    record CancelTask() implements Action {}

    /** Answers an order by hand. */
    record Answer(long order, boolean done, String text) implements Action {}

    /** Ends the agent. */
    record End(int exitCode, String message) implements Action {}

    /** Long work, done beside the loop and seen as a task. */
    sealed interface Task extends Action {
        TaskKind kind();
    }

    /** Writes files to the disk, which may hang while the lease has to be renewed. */
    record ApplyConfiguration() implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.APPLY_CONFIGURATION;
        }
    }

    /** Writes them to the file and reloads. In strict mode a standby also begins to refuse new sessions. */
    record SetStandbyNames(StandbyNames names) implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.SET_STANDBY_NAMES;
        }
    }

    /** @param wereEmpty commits may not wait at all yet */
    record AwaitStandbyNames(StandbyNames names, boolean wereEmpty) implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.AWAIT_STANDBY_NAMES;
        }
    }

    /** Strict mode: accepts new sessions again. */
    record AdmitClients() implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.ADMIT_CLIENTS;
        }
    }

    /** Terminates these WAL senders. */
    record EndSenders(List<Integer> pids) implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.END_SENDERS;
        }
    }

    /** Removes the mark of a fresh copy. */
    record NoteCaughtUp() implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.NOTE_CAUGHT_UP;
        }
    }

    record InitDb() implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.INITDB;
        }
    }

    /**
     * @param source whom to copy from; without one, the copy comes from elsewhere, such as a backup
     * @param words the same as an operator reads it, such as {@code from leader 'n1'}
     */
    record Clone(Optional<Upstream> source, String words) implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.CLONE;
        }
    }

    record StartPrimary() implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.START_PRIMARY;
        }
    }

    record StartReplica(Optional<Upstream> upstream) implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.START_REPLICA;
        }
    }

    /** @param timeout for coming up again; empty for the usual one */
    record RestartPrimary(Optional<Duration> timeout) implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.RESTART_PRIMARY;
        }
    }

    /** @param timeout as above */
    record RestartReplica(Optional<Upstream> upstream, Optional<Duration> timeout) implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.RESTART_REPLICA;
        }
    }

    /** Replaces the data folder by a copy, and answers the order when it has begun. */
    record Reinitialize(Upstream source, long order) implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.REINITIALIZE;
        }
    }

    record Follow(Optional<Upstream> upstream) implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.FOLLOW;
        }
    }

    /** Stops PostgreSQL, taking the place of whatever task runs. */
    record StopPostgres(boolean immediate) implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.STOP;
        }
    }

    /** Asks what the users run before a promotion; if it fails, there is none. */
    record PrePromote() implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.PRE_PROMOTE;
        }
    }

    /** @param next the timeline it begins, or a later one if PostgreSQL knows that this was taken */
    record Promote(Optional<Lsn> lastKnownPosition, Timeline next) implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.PROMOTE;
        }
    }

    record CheckDivergence(Upstream leader) implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.CHECK_DIVERGENCE;
        }
    }

    /** Fails if no PostgreSQL answers there. */
    record AskUpstream(Upstream upstream) implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.ASK_UPSTREAM;
        }
    }

    record Rewind(Upstream leader) implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.REWIND;
        }
    }

    record Checkpoint() implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.CHECKPOINT;
        }
    }

    record RecoverCrash() implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.CRASH_RECOVERY;
        }
    }

    record SetAside() implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.SET_ASIDE;
        }
    }

    record RemoveData(Upstream survivor) implements Task {
        @Override
        public TaskKind kind() {
            return TaskKind.REMOVE_DATA;
        }
    }

    /** The status key as it should be, and the state it was in when that was decided. */
    record StatusUpdate(
            Optional<Lsn> optime,
            java.util.Map<String, Lsn> slots,
            List<String> retainSlots,
            Optional<String> seenVersion) {}

    /** The history key as it should be, and the state it was in when that was decided. */
    record HistoryUpdate(List<HistoryEntry> entries, Optional<String> seenVersion) {}
}
