package org.pgregent.core.rules;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.RecoveryMemory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.AgentRestart;
import org.pgregent.core.model.KeptCommits;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;

/** The rules for a non-leader whose PostgreSQL is down or starting, and for waiting out a DCS outage. */
final class Recovery {

    /** The tasks that leave PostgreSQL stopped and after which the agent must start it again. */
    private static final Set<TaskKind> REJOIN_TASKS = Set.of(
            TaskKind.STOP,
            TaskKind.CRASH_RECOVERY,
            TaskKind.CHECK_DIVERGENCE,
            TaskKind.CHECK_COMMITS,
            TaskKind.REWIND,
            TaskKind.REINITIALIZE);

    /** The number of attempts at crash recovery in a standby cluster. */
    private static final int RECOVERIES_MAX = 3;

    private Recovery() {}

    static Optional<Decision> waitForDcs(Situation s) {
        Duration soon = Duration.ofSeconds(1);
        if (s.paused()) {
            return s.waitBecause("DCS is not accessible", soon);
        }
        if (s.postgres().isPrimary() && s.leaseHasTime()) {
            return s.waitBecause(
                    "DCS is not accessible; PostgreSQL will be stopped in %d s unless the lease can be renewed"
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
        if (s.anotherLeads() && (s.memory().handover().doneNanos().isPresent() || isRejoining(s))) {
            return Optional.empty();
        }
        if (s.iLead() && AgentRestart.ownsPause(s.cluster().dynamicConfig())) {
            // No operator has stopped it. Unlike a failover, a start in place after the pause loses nothing.
            return s.waitBecause("postgres is not running:"
                    + " keeping the leader key until the restart of the agents has ended its pause");
        }
        return s.iLead()
                ? s.releaseKey(
                        s.postgres().shutdownCheckpoint(),
                        "removed leader lock because postgres is not running",
                        s.memory())
                : s.waitBecause("postgres is not running");
    }

    /** Returns whether the agent stopped PostgreSQL to rejoin as a standby, which it completes even if paused. */
    private static boolean isRejoining(Situation s) {
        return s.node()
                .task()
                .filter(t -> t.phase() == TaskView.Phase.DONE)
                .map(t -> REJOIN_TASKS.contains(t.kind()))
                .orElse(false);
    }

    static Optional<Decision> starting(Situation s) {
        return s.postgres().process() == Process.STARTING
                ? s.waitBecause("Still starting up as a standby.", Duration.ofSeconds(1))
                        .map(wait -> s.nobodyLeads() ? wait.withRemedy(Remedies.NEEDS_WAL_TO_START) : wait)
                : Optional.empty();
    }

    static Optional<Decision> rejoin(Situation s) {
        boolean hasUpstream = s.anotherLeads() || (s.nobodyLeads() && s.source().isPresent());
        return s.postgres().isStopped() && s.hasData() && hasUpstream ? startAsStandby(s) : Optional.empty();
    }

    /** Starts PostgreSQL as a standby of the leader or of the source. If its WAL has diverged, it is rewound first. */
    static Optional<Decision> startAsStandby(Situation s) {
        Optional<Upstream> leader = s.rewindSource();
        if (leader.isEmpty() || s.comparedLeader().isEmpty()) {
            return s.followsSource()
                    ? startFollowing(s)
                    : s.waitBecause("waiting for the leader to publish its connection address", Duration.ofSeconds(1));
        }
        Optional<Divergence> verdict = Following.lastComparison(s).map(RecoveryMemory.DivergenceResult::divergence);
        Control control = s.postgres().control().orElse(null);
        if (control == null) {
            return waitForControlFile(s);
        }
        boolean wasPrimary = control.wasPrimary() && !s.postgres().standbySignal();
        if (verdict.equals(Optional.of(Divergence.DIVERGED))) {
            return keepCommits(s, leader.get(), control)
                    .or(() -> mayHaveDuplicateTimeline(s, control)
                            ? handleDuplicateTimeline(s, control)
                            : diverged(s, leader.get(), control))
                    .map(decision -> decision.withRemedy(Remedies.DIVERGED));
        }
        boolean needsComparison = wasPrimary || (verdict.isEmpty() && mayHaveDiverged(s, control));
        // The source of a standby cluster may be down for good, so start without a comparison if none is possible.
        // Crash recovery runs only after such an attempt.
        boolean cannotCompare = s.inStandbyCluster()
                && (s.backingOff(TaskKind.CHECK_DIVERGENCE)
                        || s.node()
                                .task()
                                .map(TaskView::kind)
                                .filter(last -> last == TaskKind.CHECK_DIVERGENCE || last == TaskKind.CRASH_RECOVERY)
                                .isPresent());
        if (!needsComparison || cannotCompare || verdict.equals(Optional.of(Divergence.NONE))) {
            return startFollowing(s);
        }
        return compareFirst(s, leader.get());
    }

    /**
     * Whether a stopped standby must compare its timeline with the leader's before it starts. The comparison normally
     * needs a running standby, but one that failed to start or is known to have diverged is compared while stopped.
     */
    private static boolean mayHaveDiverged(Situation s, Control control) {
        // After a failed comparison, try a start. The two alternate, because either may be the one that succeeds later.
        boolean justFailed = s.node()
                .task()
                .filter(last -> last.kind() == TaskKind.CHECK_DIVERGENCE && last.phase() == TaskView.Phase.FAILED)
                .isPresent();
        if ((justFailed || s.backingOff(TaskKind.CHECK_DIVERGENCE)) && !s.inStandbyCluster()) {
            return false;
        }
        if (control.state().equals("shut down") && s.postgres().standbySignal()) {
            // A failed pg_rewind leaves this state after its single-user crash recovery, so the WAL may have diverged.
            return true;
        }
        boolean comparable = control.wasPrimary() || control.minRecoveryEnd().isPresent();
        boolean foundBefore = s.memory()
                .recovery()
                .verdict()
                .filter(v -> v.divergence() == Divergence.DIVERGED)
                .isPresent();
        return comparable
                && (foundBefore
                        || s.cluster().outdated()
                        || s.memory().failure(TaskKind.START_REPLICA).isPresent());
    }

    /** Waits for pg_control, which shows whether this node was a primary and may have WAL that others lack. */
    static Optional<Decision> waitForControlFile(Situation s) {
        return s.waitBecause(
                "not starting PostgreSQL until pg_control can be read"
                        + s.postgres().error().map(t -> ": " + t).orElse(""),
                Duration.ofSeconds(1));
    }

    private static Optional<Decision> startFollowing(Situation s) {
        // After a crash during the demotion to a standby cluster, the source has no newer WAL until it is promoted. If
        // crash recovery keeps failing, start all the same, because that promotion also lets the standby open.
        boolean givenUp = s.memory()
                .failure(TaskKind.CRASH_RECOVERY)
                .filter(failure -> failure.times() >= RECOVERIES_MAX)
                .isPresent();
        Optional<Decision> recovery = s.followsSource() && !givenUp ? recoverCrash(s) : Optional.empty();
        if (recovery.isPresent()) {
            return recovery;
        }
        return s.attempt(
                new Action.StartReplica(s.wantedUpstream(), lastTimeline(s)),
                s.iLead() ? "starting as a standby leader because i had the session lock" : "starting as a secondary");
    }

    /**
     * Compares timelines before starting a former primary, which may have WAL that no other node has. A crashed primary
     * is not recovered first, because crash recovery writes a checkpoint and would itself cause a divergence.
     */
    private static Optional<Decision> compareFirst(Situation s, Upstream leader) {
        if (!s.leaderIsUp() && !s.inStandbyCluster()) {
            return s.waitBecause(
                    "waiting for leader %s to be up before comparing timelines".formatted(leader.name()),
                    Duration.ofSeconds(1));
        }
        return s.attempt(
                new Action.CheckDivergence(leader),
                "comparing timelines with leader %s before following it".formatted(leader.name()),
                s.memory().with(s.memory().recovery().comparing(s.comparedLeader())));
    }

    /**
     * Prevents a rewind or a removal of the data directory that would destroy commits which a failover should have
     * preserved. Returns empty if it may go ahead. If the wrong node was elected, this standby thus stays stopped, but
     * keeps its data.
     */
    private static Optional<Decision> keepCommits(Situation s, Upstream leader, Control control) {
        // A standby cluster does not know which commits its source cluster had to preserve. It assumes that a failover
        // there loses only the commits of a short period: twice this cluster's ttl.
        KeptCommits kept = s.inStandbyCluster()
                ? new KeptCommits(List.of(), Optional.of(s.settings().ttl().multipliedBy(2)))
                : new KeptCommits(s.cluster().evidence().floors().upTo(control.latestTimeline()), Optional.empty());
        Optional<Boolean> found = Following.lastComparison(s).flatMap(RecoveryMemory.DivergenceResult::hasCommits);
        boolean accepted = s.settings()
                .standbyCluster()
                .filter(section -> section.discards(control.latestTimeline()))
                .isPresent();
        if (kept.isEmpty() || accepted || found.equals(Optional.of(false))) {
            return Optional.empty();
        }
        if (found.isEmpty()) {
            return s.attempt(
                    new Action.CheckCommits(leader, kept),
                    "looking for commits that %s lacks, before any WAL is discarded".formatted(leader.name()));
        }
        if (s.isForcedCandidate() && !s.backingOff(TaskKind.START_REPLICA)) {
            return s.start(
                    new Action.StartReplica(Optional.empty(), Optional.of(control.latestTimeline())),
                    "manual failover: starting on this node's own timeline" + s.lastFailure(TaskKind.START_REPLICA));
        }
        String why = ("this node has commits that should have survived and that %s lacks,"
                        + " so its data is kept and PostgreSQL stays stopped")
                .formatted(leader.name());
        String remedy =
                s.inStandbyCluster() ? Remedies.KEEPS_COMMITS_OF_SOURCE : Remedies.KEEPS_COMMITS.formatted(s.me());
        return s.waitBecause(why).map(decision -> decision.withRemedy(remedy).withWarning(why + ". " + remedy));
    }

    /**
     * After a failed start, returns the leader's timeline as the last one that this standby may follow. The archive may
     * have a later timeline, from a restore drill for example, that does not continue this node's WAL.
     */
    private static Optional<Timeline> lastTimeline(Situation s) {
        return s.leaderMember()
                .filter(leader -> s.leaderIsUp()
                        && !s.inStandbyCluster()
                        && s.memory().failure(TaskKind.START_REPLICA).isPresent())
                .flatMap(MemberView::timeline);
    }

    /**
     * Returns this node's own timeline if the node must stay on it for an election, because it may have WAL that a
     * later timeline lacks.
     */
    static Optional<Timeline> ownTimeline(Situation s, Control control) {
        return Optional.of(control.latestTimeline())
                .filter(own -> s.memory().recovery().keepsCommits()
                        || (s.isFailoverCandidate()
                                && s.memory().failure(TaskKind.START_REPLICA).isPresent()));
    }

    private static Optional<Decision> diverged(Situation s, Upstream leader, Control control) {
        String diverged = "this node's WAL has diverged from leader %s".formatted(leader.name());
        boolean rewindable = s.settings().usePgRewind() && control.rewindable();
        boolean failedBefore = s.memory().failure(TaskKind.REWIND).isPresent();
        // remove_data_directory_on_diverged_timelines applies both if pg_rewind is impossible and if it has failed.
        boolean removeForDivergence = s.settings().removeDataOnDivergence() && (!rewindable || failedBefore);
        boolean removeForFailedRewind = s.settings().removeDataOnRewindFailure() && rewindable && failedBefore;
        boolean mayRemove = removeForDivergence || removeForFailedRewind;
        if (mayRemove && !s.paused()) {
            return s.attempt(new Action.RemoveData(leader), "reinitializing due to diverged timelines: " + diverged);
        }
        if (!rewindable) {
            String cause = s.settings().usePgRewind()
                    ? "pg_rewind needs wal_log_hints or data checksums, and this data directory has neither"
                    : "postgresql.use_pg_rewind is not enabled";
            return s.waitBecause(("%s; %s. The data directory is kept:"
                                    + " run 'regentctl reinit', or allow pg_rewind or the removal of the")
                            .formatted(diverged, cause)
                    + " data directory in the dynamic configuration");
        }
        // The source of a standby cluster has no member key; the rewind task itself waits for its checkpoint.
        boolean checkpointed = s.leaderIsUp() && s.leaderMember().orElseThrow().checkpointedAfterPromotion();
        if (!checkpointed && !s.inStandbyCluster()) {
            return s.waitBecause(
                    "Waiting for checkpoint on %s before rewind".formatted(leader.name()), Duration.ofSeconds(1));
        }
        return s.attempt(new Action.Rewind(leader), "running pg_rewind from " + leader.name());
    }

    /**
     * Handles a timeline number that two nodes used, because this node failed before the DCS recorded its promotion.
     * pg_rewind cannot repair that, so the node is reinitialized if that is allowed, and otherwise stays stopped.
     */
    private static Optional<Decision> handleDuplicateTimeline(Situation s, Control control) {
        Optional<Upstream> leader = s.rewindSource();

        return s.settings().removeDataOnDivergence() && !s.paused() && leader.isPresent()
                ? s.attempt(
                        new Action.RemoveData(leader.get()),
                        "reinitializing due to diverged timelines: " + describeDuplicateTimeline(control))
                : s.waitBecause(describeDuplicateTimeline(control)
                        + ", which pg_rewind cannot repair. The data directory is kept:"
                        + " run 'regentctl reinit', or allow"
                        + " the removal of the data directory in the dynamic configuration");
    }

    private static String describeDuplicateTimeline(Control control) {
        return ("this node and another node both began timeline %d,"
                        + " and the cluster continued on the other node's version")
                .formatted(control.latestTimeline().number());
    }

    /**
     * Returns whether this node was a primary on a timeline that the /history key attributes to another node. Either
     * the timeline number was used twice, or the data directory is a copy of that node's.
     */
    private static boolean mayHaveDuplicateTimeline(Situation s, Control control) {
        return control.wasPrimary()
                && !s.postgres().standbySignal()
                && s.timelineBegunByAnother(control.latestTimeline());
    }

    /**
     * Runs crash recovery before a crashed primary starts as a standby while no other member leads. The task acts only
     * if an open transaction had over 64 subtransactions, because the standby might then never accept connections.
     * Crash recovery is a last resort: its checkpoint makes this node diverge if another node is promoted first.
     */
    private static Optional<Decision> recoverCrash(Situation s) {
        boolean crashed =
                s.postgres().control().filter(Control::crashedAsPrimary).isPresent()
                        && !s.postgres().standbySignal();
        // Retry a failed crash recovery until another node becomes the leader. Once PostgreSQL has started as a
        // standby, crash recovery as a primary is no longer possible.
        boolean checked = s.node()
                .task()
                .filter(last -> last.kind() == TaskKind.CRASH_RECOVERY && last.phase() == TaskView.Phase.DONE)
                .isPresent();
        if (!crashed || checked) {
            return Optional.empty();
        }
        return s.attempt(
                new Action.RecoverCrash(),
                "doing crash recovery in a single user mode,"
                        + " if PostgreSQL needs it to accept connections as a standby");
    }

    static Optional<Decision> startForElection(Situation s) {
        if (!s.postgres().isStopped() || !s.hasData() || !s.nobodyLeads()) {
            return Optional.empty();
        }
        Control control = s.postgres().control().orElse(null);
        if (control == null) {
            return waitForControlFile(s);
        }
        Optional<Decision> recovery = recoverCrash(s);
        if (recovery.isPresent()) {
            return recovery;
        }
        if (!s.isFailoverCandidate() && s.anotherBeganThePresentTimeline() && mayHaveDuplicateTimeline(s, control)) {
            // Keep PostgreSQL stopped until there is a leader. Two different timelines may have this number, and as a
            // running standby this node might win the election with the wrong one.
            return s.waitBecause(("this data directory was a primary on timeline %s,"
                            + " which another node began. Either it is a copy of that node, or"
                            + " two nodes both began timeline %<s; PostgreSQL stays"
                            + " stopped until there is a leader to compare timelines with."
                            + " If this node has the only copy of the data,"
                            + " run 'regentctl failover --accept-data-loss'")
                    .formatted(control.latestTimeline()));
        }
        return s.backingOff(TaskKind.START_REPLICA)
                ? s.waitBecause(
                        "failed to start postgres" + s.lastFailure(TaskKind.START_REPLICA), Duration.ofSeconds(1))
                : s.start(
                        // In failsafe mode keep the upstream, because its commits may wait for this standby.
                        new Action.StartReplica(
                                s.postgres().upstream().filter(former -> !s.node()
                                        .failsafe()
                                        .acceptances()
                                        .isEmpty()),
                                ownTimeline(s, control)),
                        "starting as a secondary" + s.lastFailure(TaskKind.START_REPLICA));
    }
}
