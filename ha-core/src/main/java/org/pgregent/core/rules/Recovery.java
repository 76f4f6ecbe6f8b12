package org.pgregent.core.rules;

import java.time.Duration;
import java.util.Optional;
import java.util.Set;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.RecoveryMemory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Upstream;

/** PostgreSQL is down or starting, and this node does not lead. */
final class Recovery {

    /** After each of these tasks PostgreSQL is down, and this agent starts it again. */
    private static final Set<TaskKind> WAY_BACK = Set.of(
            TaskKind.STOP, TaskKind.CRASH_RECOVERY, TaskKind.CHECK_DIVERGENCE, TaskKind.REWIND, TaskKind.REINITIALIZE);

    private Recovery() {}

    static Optional<Decision> storeAway(Situation s) {
        Duration soon = Duration.ofSeconds(1);
        if (s.paused()) {
            return s.waitBecause("DCS is not accessible", soon);
        }
        if (s.postgres().isPrimary() && s.leaseHasTime()) {
            return s.waitBecause(
                    "DCS is not accessible; the lease runs for %d s more, then PostgreSQL is stopped"
                            .formatted(s.lease()
                                    .writeRight()
                                    .leftAt(s.now().monotonicNanos())
                                    .toSeconds()),
                    soon);
        }
        if (s.postgres().isStopped()
                && s.hasData()
                && s.memory().fencing().outageStopped()
                && !s.node().guard().isArmed()
                && !s.backingOff(TaskKind.START_REPLICA)) {
            return recoverCrash(s)
                    .or(() -> s.start(
                            new Action.StartReplica(Optional.empty()),
                            "DCS is not accessible: starting read-only, without a leader to follow"
                                    + s.lastFailure(TaskKind.START_REPLICA)));
        }
        return s.waitBecause("DCS is not accessible", soon);
    }

    static Optional<Decision> stoppedInPause(Situation s) {
        if (!s.paused() || !s.postgres().isStopped()) {
            return Optional.empty();
        }
        if (s.anotherLeads() && (s.memory().handover().doneNanos().isPresent() || isHalfWayBack(s))) {
            return Optional.empty();
        }
        return s.iLead()
                ? s.then(
                        new Action.ReleaseLeadership(Fencing.lastPosition(s)),
                        "removed leader lock because postgres is not running")
                : s.waitBecause("postgres is not running");
    }

    /** This agent stopped PostgreSQL to bring it back as a replica, and ends what it began in pause, too. */
    private static boolean isHalfWayBack(Situation s) {
        return s.node()
                .task()
                .filter(t -> t.phase() == TaskView.Phase.DONE)
                .map(t -> WAY_BACK.contains(t.kind()))
                .orElse(false);
    }

    static Optional<Decision> starting(Situation s) {
        return s.postgres().process() == Process.STARTING
                ? s.waitBecause("Still starting up as a standby.", Duration.ofSeconds(1))
                        .map(wait -> s.nobodyLeads() ? wait.withRemedy(Remedies.NO_WAL_TO_OPEN) : wait)
                : Optional.empty();
    }

    static Optional<Decision> rejoin(Situation s) {
        if (!s.postgres().isStopped() || !s.hasData() || !s.anotherLeads()) {
            return Optional.empty();
        }
        Optional<Upstream> leader = s.leaderMember().flatMap(m -> m.asUpstream());
        if (leader.isEmpty() || s.rival().isEmpty()) {
            return s.waitBecause("waiting for the leader to say where to connect to", Duration.ofSeconds(1));
        }
        Optional<Divergence> verdict = Following.verdict(s).map(RecoveryMemory.Verdict::divergence);
        Control control = s.postgres().control().orElse(null);
        if (control == null) {
            return controlUnread(s);
        }
        boolean wasPrimary = control.wasPrimary() && !s.postgres().standbySignal();
        if (verdict.equals(Optional.of(Divergence.DIVERGED))) {
            return (mayBeTwin(s, control) ? twin(s, control) : diverged(s, leader.get(), control))
                    .map(decision -> decision.withRemedy(Remedies.DIVERGED));
        }
        boolean doubtful = wasPrimary || verdict.isEmpty() && mayHaveLeftThePath(s, control);
        if (!doubtful || verdict.equals(Optional.of(Divergence.NONE))) {
            return startFollowing(s);
        }
        return compareFirst(s, leader.get());
    }

    /**
     * As a rule a replica is compared while it runs. But it may have been stopped because of what an earlier comparison found, or
     * by a former process of this agent, and a replica whose timeline has diverged cannot start.
     */
    private static boolean mayHaveLeftThePath(Situation s, Control control) {
        if (s.memory().failure(TaskKind.CHECK_DIVERGENCE).isPresent()) {
            return false;
        }
        if (control.state().equals("shut down") && s.postgres().standbySignal()) {
            // It was recovered in single-user mode before a pg_rewind that failed, and so has WAL of its own.
            return true;
        }
        boolean comparable = control.wasPrimary() || control.minRecoveryEnd().isPresent();
        boolean foundBefore = s.memory()
                .recovery()
                .verdict()
                .filter(v -> v.divergence() == Divergence.DIVERGED)
                .isPresent();
        return comparable
                && (foundBefore || s.memory().failure(TaskKind.START_REPLICA).isPresent());
    }

    /** pg_control tells whether this was a primary, which may have WAL that others lack. */
    static Optional<Decision> controlUnread(Situation s) {
        return s.waitBecause(
                "not starting PostgreSQL before pg_control is read"
                        + s.postgres().trouble().map(t -> ": " + t).orElse(""),
                Duration.ofSeconds(1));
    }

    private static Optional<Decision> startFollowing(Situation s) {
        return s.backingOff(TaskKind.START_REPLICA)
                ? s.waitBecause(
                        "waiting before the next try to start" + s.lastFailure(TaskKind.START_REPLICA),
                        Duration.ofSeconds(1))
                : s.start(
                        new Action.StartReplica(s.wantedUpstream()),
                        "starting as a secondary" + s.lastFailure(TaskKind.START_REPLICA));
    }

    /**
     * A former primary may have WAL that no other node has. A crashed one is compared as it is: crash recovery would write a
     * checkpoint, and so cause the divergence that the comparison looks for.
     */
    private static Optional<Decision> compareFirst(Situation s, Upstream leader) {
        if (!s.leaderIsUp()) {
            return s.waitBecause(
                    "waiting for leader %s to be up before comparing timelines".formatted(leader.name()),
                    Duration.ofSeconds(1));
        }
        if (s.backingOff(TaskKind.CHECK_DIVERGENCE)) {
            return s.waitBecause(
                    "waiting before comparing timelines again" + s.lastFailure(TaskKind.CHECK_DIVERGENCE),
                    Duration.ofSeconds(1));
        }
        return s.start(
                new Action.CheckDivergence(leader),
                "comparing timelines with leader %s before following it".formatted(leader.name())
                        + s.lastFailure(TaskKind.CHECK_DIVERGENCE),
                s.memory().with(s.memory().recovery().comparing(s.rival())));
    }

    private static Optional<Decision> diverged(Situation s, Upstream leader, Control control) {
        String diverged = "this node's WAL left the path of leader %s".formatted(leader.name());
        boolean rewindable = s.settings().usePgRewind() && control.rewindable();
        boolean failedBefore = s.memory().failure(TaskKind.REWIND).isPresent();
        // remove_data_directory_on_diverged_timelines counts if pg_rewind is impossible, and also if it failed.
        boolean mayRemove = s.settings().removeDataOnDivergence() && (!rewindable || failedBefore)
                || s.settings().removeDataOnRewindFailure() && rewindable && failedBefore;
        if (mayRemove && !s.paused()) {
            if (s.backingOff(TaskKind.REMOVE_DATA)) {
                return s.waitBecause(diverged + s.lastFailure(TaskKind.REMOVE_DATA), Duration.ofSeconds(1));
            }
            return s.start(new Action.RemoveData(leader), "reinitializing due to diverged timelines: " + diverged);
        }
        if (!rewindable) {
            String cause = s.settings().usePgRewind()
                    ? "pg_rewind needs wal_log_hints or data checksums, and this folder had neither"
                    : "postgresql.use_pg_rewind is not switched on";
            return s.waitBecause(
                    "%s; %s. The data folder is kept as it is: reinitialise this node, or allow pg_rewind or the removal of the"
                                    .formatted(diverged, cause)
                            + " data folder in the dynamic configuration");
        }
        if (!s.leaderIsUp()
                || !s.leaderMember().map(m -> m.checkpointedAfterPromotion()).orElse(false)) {
            return s.waitBecause(
                    "Waiting for checkpoint on %s before rewind".formatted(leader.name()), Duration.ofSeconds(1));
        }
        if (s.backingOff(TaskKind.REWIND)) {
            return s.waitBecause(
                    diverged + "; pg_rewind is tried again soon" + s.lastFailure(TaskKind.REWIND),
                    Duration.ofSeconds(1));
        }
        return s.start(
                new Action.Rewind(leader),
                "running pg_rewind from %s".formatted(leader.name()) + s.lastFailure(TaskKind.REWIND));
    }

    /**
     * This node was promoted and died before it was on record. Another one was promoted from the same point, and PostgreSQL gave
     * both timelines the same number: pg_rewind cannot tell them apart.
     */
    private static Optional<Decision> twin(Situation s, Control control) {
        Optional<Upstream> leader = s.leaderMember().flatMap(MemberView::asUpstream);
        if (s.backingOff(TaskKind.REMOVE_DATA)) {
            return s.waitBecause(twinOf(control) + s.lastFailure(TaskKind.REMOVE_DATA), Duration.ofSeconds(1));
        }
        return s.settings().removeDataOnDivergence() && !s.paused() && leader.isPresent()
                ? s.start(
                        new Action.RemoveData(leader.get()),
                        "reinitializing due to diverged timelines: " + twinOf(control))
                : s.waitBecause(twinOf(control)
                        + ", which pg_rewind cannot mend. The data directory is kept as it is: reinitialise this node, or allow"
                        + " the removal of the data directory in the dynamic configuration. If the other one was this node under a former"
                        + " name, delete the history key instead");
    }

    private static String twinOf(Control control) {
        return "this node and another one both began timeline %d, and the cluster went on with the other's"
                .formatted(control.latestTimeline().number());
    }

    /** This was a primary on a timeline that another node began, according to the history key. It may also be a copy of that node. */
    private static boolean mayBeTwin(Situation s, Control control) {
        return control.wasPrimary()
                && !s.postgres().standbySignal()
                && s.timelineBegunByAnother(control.latestTimeline());
    }

    /**
     * A crashed primary is about to start as a standby without an upstream. If a transaction with more than 64 subtransactions was
     * open, it would never accept connections, and neither might the other standbys. Only then does the task recover it in
     * single-user mode, because the checkpoint makes it diverge if another node is promoted first.
     */
    private static Optional<Decision> recoverCrash(Situation s) {
        boolean crashed =
                s.postgres().control().filter(Control::crashedAsPrimary).isPresent()
                        && !s.postgres().standbySignal();
        // A failed task is repeated until it succeeds or another node leads: a start as a standby cannot be undone.
        boolean checked = s.node()
                .task()
                .filter(last -> last.kind() == TaskKind.CRASH_RECOVERY && last.phase() == TaskView.Phase.DONE)
                .isPresent();
        if (!crashed || checked) {
            return Optional.empty();
        }
        return s.backingOff(TaskKind.CRASH_RECOVERY)
                ? s.waitBecause(
                        "waiting before the next try of crash recovery" + s.lastFailure(TaskKind.CRASH_RECOVERY),
                        Duration.ofSeconds(1))
                : s.start(
                        new Action.RecoverCrash(),
                        "doing crash recovery in a single user mode, unless PostgreSQL can open as a standby without it"
                                + s.lastFailure(TaskKind.CRASH_RECOVERY));
    }

    static Optional<Decision> startForTheRace(Situation s) {
        if (!s.postgres().isStopped() || !s.hasData() || !s.nobodyLeads()) {
            return Optional.empty();
        }
        Control control = s.postgres().control().orElse(null);
        if (control == null) {
            return controlUnread(s);
        }
        Optional<Decision> recovery = recoverCrash(s);
        if (recovery.isPresent()) {
            return recovery;
        }
        if (s.anotherBeganThePresentTimeline() && mayBeTwin(s, control)) {
            // As a standby it could no longer be recognized, and might win the election. No data is deleted while no
            // node leads.
            return s.waitBecause(
                    ("this data directory was a primary on timeline %s, which another node began. It is a copy of that node, or"
                                    + " two nodes both began timeline %<s; it is not started before it can be compared with a leader."
                                    + " If it has the only copy of the data, delete the history key")
                            .formatted(control.latestTimeline()));
        }
        return s.backingOff(TaskKind.START_REPLICA)
                ? s.waitBecause(
                        "failed to start postgres" + s.lastFailure(TaskKind.START_REPLICA), Duration.ofSeconds(1))
                : s.start(
                        // In failsafe mode the primary goes on without the leader key, and its commits may wait for
                        // this node.
                        new Action.StartReplica(s.postgres()
                                .upstream()
                                .filter(former ->
                                        !s.node().failsafe().acceptances().isEmpty())),
                        "starting as a secondary" + s.lastFailure(TaskKind.START_REPLICA));
    }
}
