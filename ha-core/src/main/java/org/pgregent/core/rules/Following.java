package org.pgregent.core.rules;

import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.RecoveryMemory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.HistoryEntry;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.race.Candidate;
import org.pgregent.core.race.Eligibility;
import org.pgregent.core.race.FormerPrimary;
import org.pgregent.core.race.Race;

/** The rules that keep a standby streaming from the leader. */
final class Following {

    private Following() {}

    static Optional<Decision> wrongUpstream(Situation s) {
        boolean standby = s.postgres().isReplica() || s.postgres().isStartingStandby();
        // Wait one loop_wait for an election before following the source, where only one node can use the slot.
        boolean toSource = s.inStandbyCluster()
                && (s.iLead()
                        || (!s.paused()
                                && FormerPrimary.leaderlessFor(s)
                                                .compareTo(s.settings().loopWait())
                                        > 0));
        return standby && (s.anotherLeads() || toSource) ? follow(s, s.wantedUpstream()) : Optional.empty();
    }

    /**
     * While there is no leader, makes a starting standby follow the running member with the most WAL. The standby may
     * need a checkpoint record from that member, written by its crash recovery, before it can accept connections.
     *
     * <p>Not in synchronous mode: streaming overwrites the last WAL segment, so a member that was restored from a
     * snapshot could destroy the only copy of a commit. Standbys of a primary in failsafe mode keep their upstream.
     */
    private static Optional<Decision> followMostAdvancedMember(Situation s) {
        boolean leaderlessForLong = s.memory()
                .dcs()
                .leaderlessSince()
                .filter(since -> s.now().since(since).compareTo(s.settings().ttl()) > 0)
                .isPresent();
        if (!leaderlessForLong
                || s.paused()
                || s.cluster().activeSync().isPresent()
                || s.node().tags().noStream()
                || !s.node().failsafe().acceptances().isEmpty()) {
            return Optional.empty();
        }
        Optional<Timeline> own = s.postgres().control().map(Control::latestTimeline);
        return s.cluster().members().stream()
                .filter(m -> !m.name().equals(s.me())
                        && m.isRunning()
                        && m.position().isPresent())
                .filter(m -> m.timeline().isPresent()
                        && m.timeline().equals(s.cluster().timeline().or(() -> own)))
                .filter(m -> Eligibility.checkLag(Candidate.of(m), s.cluster(), s.settings())
                        .isEmpty())
                .max(Comparator.comparing(m -> m.position().orElseThrow()))
                .flatMap(m -> follow(s, m.asUpstream()));
    }

    private static Optional<Decision> follow(Situation s, Optional<Upstream> wanted) {
        boolean known = wanted.isPresent() || s.node().tags().noStream() || s.followsSource();
        boolean alreadyFollowing = wanted.map(
                        w -> s.postgres().upstream().map(w::hasAddressOf).orElse(false))
                .orElse(s.postgres().upstream().isEmpty());
        // Keep the old upstream while replay is paused: before PostgreSQL 13, the restart would resume replay.
        boolean wouldResume =
                isPausedByOperator(s) && s.postgres().serverVersion().orElse(0) < 130_000;
        // Writing a standby's configuration would remove the synchronous_standby_names of a pending promotion.
        if (!known || alreadyFollowing || wouldResume || s.node().promotionRequested()) {
            return Optional.empty();
        }
        return s.attemptOrSkip(
                new Action.Follow(wanted),
                (s.iLead() ? "promoted self to a standby leader because i had the session lock; " : "")
                        + "changing primary_conninfo: following "
                        + wanted.map(u -> u.name().value()).orElse("no node") + describeLostElection(s));
    }

    /** Names the priority of a new leader that took the leader key before this standby had evaluated the election. */
    private static String describeLostElection(Situation s) {
        Optional<Lsn> switchPoint = s.cluster().history().stream()
                .flatMap(history -> history.value().stream())
                .map(HistoryEntry::switchPoint)
                .reduce((earlier, later) -> later);
        return s.leaderMember()
                .filter(leader -> !s.node().tags().noFailover()
                        && leader.tags().failoverPriority() > s.node().tags().failoverPriority())
                .filter(leader -> s.postgres().wal().position().isPresent()
                        && List.of(leader.position(), switchPoint)
                                .contains(s.postgres().wal().position()))
                .map(leader -> "; " + Race.describePriority(s, leader.name(), leader.tags()))
                .orElse("");
    }

    /**
     * Makes a starting standby follow a new leader. It may need more WAL to accept connections, for example if its base
     * backup was taken during a transaction with more than 64 subtransactions. The timeline comparison is repeated,
     * because the standby's position is known only from pg_control, which lags.
     */
    static Optional<Decision> whileStarting(Situation s) {
        if (!s.postgres().isStartingStandby()) {
            return Optional.empty();
        }
        Optional<Decision> follow = upstreamWhileStarting(s);
        if (follow.isPresent() || !canCompare(s) || s.paused()) {
            return follow;
        }
        Optional<RecoveryMemory.DivergenceResult> verdict = lastComparison(s);
        if (verdict.filter(v -> v.divergence() == Divergence.DIVERGED).isPresent()) {
            return stopForRewind(s);
        }
        boolean recent = verdict.filter(v ->
                        s.now().since(v.sinceNanos()).compareTo(s.settings().ttl()) < 0)
                .isPresent();
        return recent || isOnLeadersTimeline(s, s.postgres().control().map(Control::latestTimeline))
                ? Optional.empty()
                : compareTimelines(s);
    }

    static Optional<Decision> upstreamWhileStarting(Situation s) {
        return s.nobodyLeads() && !s.inStandbyCluster() ? followMostAdvancedMember(s) : wrongUpstream(s);
    }

    /**
     * Compares timelines if a standby does not stream although the leader is up, because it may have WAL that the
     * leader never received. In maintenance mode no comparison is started, but a known divergence is repaired.
     */
    static Optional<Decision> notStreaming(Situation s) {
        if (!s.postgres().isReplica() || s.postgres().isStreaming() || !canCompare(s) || isPausedByOperator(s)) {
            return Optional.empty();
        }
        Optional<RecoveryMemory.DivergenceResult> verdict = lastComparison(s);
        if (hasDiverged(s)) {
            // A standby leader that cannot be repaired keeps serving its old data.
            return s.canRepairDivergence() || !s.followsSource() ? stopForRewind(s) : Optional.empty();
        }
        // A leader that was restored together with the DCS may be behind this standby on the same timeline.
        if (s.paused()
                || (isOnLeadersTimeline(s, s.postgres().wal().timeline())
                        && !s.cluster().outdated())) {
            return Optional.empty();
        }
        return verdict.isPresent() ? restartOnce(s, verdict.get()) : compareTimelines(s);
    }

    static Optional<Decision> queryAbsentMembers(Situation s) {
        List<NodeName> due = FormerPrimary.toQueryInAdvance(s);
        boolean leadsAsPrimary = s.iLead() && s.postgres().isPrimary();
        return due.isEmpty()
                        || !(s.postgres().isReplica() || leadsAsPrimary)
                        || s.node().peers().pending()
                ? Optional.empty()
                : s.then(new Action.ProbeMembers(due), Housekeeping.describe(s));
    }

    static boolean hasDiverged(Situation s) {
        return lastComparison(s)
                .filter(v -> v.divergence() == Divergence.DIVERGED)
                .isPresent();
    }

    private static boolean canCompare(Situation s) {
        return s.leaderIsUp() || (s.followsSource() && s.source().isPresent());
    }

    /** If an operator paused replay, say to rescue a dropped table, the agent must not restart the standby. */
    private static boolean isPausedByOperator(Situation s) {
        return s.postgres().wal().replayPaused()
                && s.postgres().wal().insufficientSettings().isEmpty();
    }

    static Optional<String> remedy(Situation s) {
        if (s.followsSource() && hasDiverged(s)) {
            return Optional.of(Remedies.DIVERGED_FROM_SOURCE);
        }
        boolean stalled = s.memory()
                .race()
                .received()
                .filter(last ->
                        s.now().since(last.sinceNanos()).compareTo(s.settings().ttl()) > 0)
                .isPresent();
        if (!stalled
                || !s.postgres().isReplica()
                || s.postgres().isStreaming()
                || !canCompare(s)
                || s.wantedUpstream().isEmpty()) {
            return Optional.empty();
        }
        return Optional.of(
                isPausedByOperator(s)
                        ? Remedies.REPLAY_PAUSED
                        : s.followsSource() ? Remedies.SOURCE : Remedies.NOT_STREAMING);
    }

    static Optional<RecoveryMemory.DivergenceResult> lastComparison(Situation s) {
        return s.memory().recovery().verdict().filter(v -> s.comparedLeader().equals(Optional.of(v.comparedLeader())));
    }

    private static boolean isOnLeadersTimeline(Situation s, Optional<Timeline> own) {
        return own.equals(s.comparedLeader().orElseThrow().timeline());
    }

    private static Optional<Decision> stopForRewind(Situation s) {
        return s.isForcedCandidate()
                ? Optional.empty()
                : s.start(
                        new Action.StopPostgres(false),
                        "this standby has diverged from leader %s: stopping PostgreSQL for pg_rewind"
                                .formatted(s.comparedLeader().orElseThrow().leader()));
    }

    private static Optional<Decision> compareTimelines(Situation s) {
        return s.rewindSource()
                .flatMap(leader -> s.attemptOrSkip(
                        new Action.CheckDivergence(leader),
                        "not streaming from leader %s on timeline %s: comparing timelines"
                                .formatted(
                                        leader.name(),
                                        s.comparedLeader()
                                                .orElseThrow()
                                                .timeline()
                                                .map(Object::toString)
                                                .orElse("unknown")),
                        s.memory().with(s.memory().recovery().comparing(s.comparedLeader()))));
    }

    /**
     * Returns a log message if this standby and the leader have the same timeline number with different switch points,
     * which pg_rewind cannot repair. The standby keeps running, so that an operator can save its commits.
     */
    static Optional<String> describeDuplicateTimeline(Situation s) {
        List<HistoryLine> history = s.postgres().history();
        Optional<Timeline> timeline = s.postgres().wal().timeline();
        return s.conflictingSwitchPoint()
                .filter(leaders -> timeline.equals(s.comparedLeader().flatMap(RecoveryMemory.ComparedLeader::timeline)))
                .map(leaders -> ("cannot follow leader %s: two nodes both began timeline %s,"
                                        + " this standby's at %s and the leader's at %s,")
                                .formatted(
                                        s.comparedLeader().orElseThrow().leader(),
                                        timeline.orElseThrow(),
                                        history.get(history.size() - 1).switchPoint(),
                                        leaders)
                        + " which pg_rewind cannot repair. The data directory is kept,"
                        + " because it may have commits that the leader lacks:"
                        + " save them, then run 'regentctl reinit'");
    }

    /**
     * Restarts the standby once, because PostgreSQL looks for the latest timeline at startup. A standby that selected
     * timeline 2, whose primary failed at once, would request it forever although the leader is on timeline 3.
     */
    private static Optional<Decision> restartOnce(Situation s, RecoveryMemory.DivergenceResult verdict) {
        boolean tooEarly =
                s.now().since(verdict.sinceNanos()).compareTo(s.settings().ttl()) < 0;
        return tooEarly || verdict.restarted()
                ? Optional.empty()
                : s.attemptOrSkip(
                        new Action.RestartReplica(s.wantedUpstream(), Optional.empty()),
                        "this standby is not streaming although its WAL has not diverged: restarting PostgreSQL once",
                        s.memory().with(s.memory().recovery().restarted()));
    }
}
