package org.pgregent.core.rules;

import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.RecoveryMemory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;

/** Another node leads. */
final class Following {

    private Following() {}

    static Optional<Decision> wrongUpstream(Situation s) {
        boolean standby = s.postgres().isReplica() || s.postgres().isStartingStandby();
        return standby && s.anotherLeads() ? follow(s, s.wantedUpstream()) : Optional.empty();
    }

    /**
     * An election may need this standby, and the WAL that lets it open may be on a former primary that has recovered in single-user
     * mode. A primary in failsafe mode has no leader key, and keeps its standbys.
     */
    private static Optional<Decision> followOpenStandby(Situation s) {
        boolean leaderlessForLong = s.memory()
                .store()
                .leaderlessSince()
                .filter(since -> s.now().since(since).compareTo(s.settings().ttl()) > 0)
                .isPresent();
        if (!leaderlessForLong
                || s.paused()
                || s.node().tags().noStream()
                || !s.node().failsafe().acceptances().isEmpty()) {
            return Optional.empty();
        }
        return s.cluster().members().stream()
                .filter(m -> !m.name().equals(s.me()) && m.isRunning())
                .filter(m -> m.timeline().isPresent() && m.position().isPresent())
                .max(Comparator.comparingLong((MemberView m) -> m.timeline().orElseThrow().number())
                        .thenComparing(m -> m.position().orElseThrow()))
                .flatMap(m -> follow(s, m.asUpstream()));
    }

    private static Optional<Decision> follow(Situation s, Optional<Upstream> wanted) {
        boolean known = wanted.isPresent() || s.node().tags().noStream();
        boolean right = wanted.map(w -> s.postgres()
                        .upstream()
                        .map(u -> u.host().equals(w.host()) && u.port() == w.port())
                        .orElse(false))
                .orElse(s.postgres().upstream().isEmpty());
        // Before PostgreSQL 13, a new primary_conninfo takes a restart.
        boolean wouldResume =
                isPausedByOperator(s) && s.postgres().serverVersion().orElse(0) < 130_000;
        if (!known || right || wouldResume || s.backingOff(TaskKind.FOLLOW)) {
            return Optional.empty();
        }
        return s.start(
                new Action.Follow(wanted),
                "changing primary_conninfo: following "
                        + wanted.map(u -> u.name().value()).orElse("no node") + s.lastFailure(TaskKind.FOLLOW));
    }

    /**
     * A standby may be unable to accept connections until it receives more WAL: a base backup that was taken during a transaction
     * with more than 64 subtransactions, for example. So it must follow a new leader while it starts. It may also have diverged.
     * Its position is known only from pg_control, which lags, so the comparison is repeated.
     */
    static Optional<Decision> whileStarting(Situation s) {
        if (!s.postgres().isStartingStandby()) {
            return Optional.empty();
        }
        Optional<Decision> follow = s.nobodyLeads() ? followOpenStandby(s) : wrongUpstream(s);
        if (follow.isPresent() || !s.leaderIsUp() || s.paused()) {
            return follow;
        }
        Optional<RecoveryMemory.Verdict> verdict = verdict(s);
        if (verdict.filter(v -> v.divergence() == Divergence.DIVERGED).isPresent()) {
            return stopForRewind(s);
        }
        boolean recent = verdict.filter(v ->
                        s.now().since(v.sinceNanos()).compareTo(s.settings().ttl()) < 0)
                .isPresent();
        return recent || isOnLeadersTimeline(s, s.postgres().control().map(Control::latestTimeline))
                ? Optional.empty()
                : compare(s);
    }

    /**
     * A replica does not stream although the leader is up. It may have WAL of the former timeline that the leader never got. So
     * the timelines are compared, once for each leader and timeline. In pause no comparison begins, but what one found before is
     * mended.
     */
    static Optional<Decision> notStreaming(Situation s) {
        if (!s.postgres().isReplica() || s.postgres().isStreaming() || !s.leaderIsUp() || isPausedByOperator(s)) {
            return Optional.empty();
        }
        Optional<RecoveryMemory.Verdict> verdict = verdict(s);
        if (verdict.filter(v -> v.divergence() == Divergence.DIVERGED).isPresent()) {
            return stopForRewind(s);
        }
        if (s.paused() || isOnLeadersTimeline(s, s.postgres().wal().timeline())) {
            return Optional.empty();
        }
        return verdict.isPresent() ? restartOnce(s, verdict.get()) : compare(s);
    }

    /** A restart would resume replay. The operator may have paused it to save a table that was dropped on the primary. */
    private static boolean isPausedByOperator(Situation s) {
        return s.postgres().wal().replayPaused()
                && s.postgres().wal().shortage().isEmpty();
    }

    /** The remedy for a standby that has received no WAL for one ttl although the leader is up; empty in all other cases. */
    static Optional<String> remedy(Situation s) {
        boolean stands = s.memory()
                .race()
                .received()
                .filter(last ->
                        s.now().since(last.sinceNanos()).compareTo(s.settings().ttl()) > 0)
                .isPresent();
        if (!stands
                || !s.postgres().isReplica()
                || s.postgres().isStreaming()
                || !s.leaderIsUp()
                || s.node().tags().noStream()) {
            return Optional.empty();
        }
        return Optional.of(isPausedByOperator(s) ? Remedies.REPLAY_PAUSED : Remedies.NOT_STREAMING);
    }

    /** The result of the last comparison, if that was with the present leader and timeline. */
    static Optional<RecoveryMemory.Verdict> verdict(Situation s) {
        return s.memory().recovery().verdict().filter(v -> s.rival().equals(Optional.of(v.rival())));
    }

    private static boolean isOnLeadersTimeline(Situation s, Optional<Timeline> own) {
        return own.equals(s.rival().orElseThrow().timeline());
    }

    private static Optional<Decision> stopForRewind(Situation s) {
        return s.start(
                new Action.StopPostgres(false),
                "this replica's WAL left the path of leader %s: stopping it for pg_rewind"
                        .formatted(s.rival().orElseThrow().leader()));
    }

    private static Optional<Decision> compare(Situation s) {
        return s.leaderMember()
                .flatMap(MemberView::asUpstream)
                .filter(leader -> !s.backingOff(TaskKind.CHECK_DIVERGENCE))
                .flatMap(leader -> s.start(
                        new Action.CheckDivergence(leader),
                        "not streaming from leader %s on timeline %s: comparing timelines"
                                .formatted(
                                        leader.name(),
                                        s.rival()
                                                .orElseThrow()
                                                .timeline()
                                                .map(Object::toString)
                                                .orElse("unknown")),
                        s.memory().with(s.memory().recovery().comparing(s.rival()))));
    }

    /**
     * Why this replica cannot stream, if its timeline has the number of the leader's but began at another position. pg_rewind sees
     * equal numbers and changes nothing. The replica goes on running, so that an operator can read the commits that only it has.
     */
    static Optional<String> twinTimeline(Situation s) {
        List<HistoryLine> history = s.postgres().history();
        Optional<Timeline> timeline = s.postgres().wal().timeline();
        return s.switchPointOfTwin()
                .filter(leaders -> timeline.equals(s.rival().flatMap(RecoveryMemory.Rival::timeline)))
                .map(leaders ->
                        "cannot follow leader %s: two nodes both began timeline %s, this replica's at %s and the leader's at %s,"
                                        .formatted(
                                                s.rival().orElseThrow().leader(),
                                                timeline.orElseThrow(),
                                                history.get(history.size() - 1).switchPoint(),
                                                leaders)
                                + " which pg_rewind cannot mend. The data folder is kept, because it may have commits that the leader lacks:"
                                + " save them, then reinitialise this node");
    }

    /**
     * PostgreSQL looks for the newest timeline when it starts. Example: this replica has heard of timeline 2, whose primary died at once, and
     * the leader is on timeline 3. It would ask the leader for timeline 2 for ever.
     */
    private static Optional<Decision> restartOnce(Situation s, RecoveryMemory.Verdict verdict) {
        boolean soon =
                s.now().since(verdict.sinceNanos()).compareTo(s.settings().ttl()) < 0;
        return soon || verdict.restarted() || s.backingOff(TaskKind.RESTART_REPLICA)
                ? Optional.empty()
                : s.start(
                        new Action.RestartReplica(s.wantedUpstream(), Optional.empty()),
                        "this replica's WAL has not diverged, and yet it does not stream: restarting it once",
                        s.memory().with(s.memory().recovery().restarted()));
    }
}
