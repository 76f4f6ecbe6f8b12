package org.pgregent.core.rules;

import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.RecoveryMemory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView.Divergence;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Upstream;

/** Another node leads. */
final class Following {

    private Following() {}

    static Optional<Decision> wrongUpstream(Situation s) {
        if (!s.postgres().isReplica() || s.backingOff(TaskKind.FOLLOW)) {
            return Optional.empty();
        }
        Optional<Upstream> wanted = s.wantedUpstream();
        boolean known = wanted.isPresent() || s.node().tags().noStream();
        boolean right = wanted.map(w -> s.postgres()
                        .upstream()
                        .map(u -> u.host().equals(w.host()) && u.port() == w.port())
                        .orElse(false))
                .orElse(s.postgres().upstream().isEmpty());
        if (!known || right) {
            return Optional.empty();
        }
        return s.start(
                new Action.Follow(wanted),
                "changing primary_conninfo: following "
                        + wanted.map(u -> u.name().value()).orElse("no node") + s.lastFailure(TaskKind.FOLLOW));
    }

    /**
     * A replica does not stream although the leader is up. It may have WAL of the former timeline that the leader never got. So
     * the timelines are compared, once for each leader and timeline. In pause no comparison begins, but what one found before is
     * mended.
     */
    static Optional<Decision> notStreaming(Situation s) {
        if (!s.postgres().isReplica() || s.postgres().isStreaming() || !s.leaderIsUp()) {
            return Optional.empty();
        }
        Optional<Upstream> leader = s.leaderMember().flatMap(MemberView::asUpstream);
        Optional<RecoveryMemory.Verdict> verdict = s.memory()
                .recovery()
                .verdict()
                .filter(v -> v.rival().equals(s.rival().orElseThrow()));
        if (verdict.map(RecoveryMemory.Verdict::divergence).equals(Optional.of(Divergence.DIVERGED))) {
            return s.start(
                    new Action.StopPostgres(false),
                    "this replica's WAL left the path of leader %s: stopping it for pg_rewind"
                            .formatted(s.rival().orElseThrow().leader()));
        }
        if (s.paused()) {
            return Optional.empty();
        }
        boolean sameTimeline =
                s.postgres().wal().timeline().equals(s.rival().orElseThrow().timeline());
        if (verdict.isPresent() && !sameTimeline) {
            return restartOnce(s, verdict.get());
        }
        if (verdict.isPresent() || leader.isEmpty() || sameTimeline || s.backingOff(TaskKind.CHECK_DIVERGENCE)) {
            return Optional.empty();
        }
        return s.start(
                new Action.CheckDivergence(leader.get()),
                "not streaming from leader %s on timeline %s: comparing timelines"
                        .formatted(
                                leader.get().name(),
                                s.rival().get().timeline().map(Object::toString).orElse("unknown")),
                s.memory().with(s.memory().recovery().comparing(s.rival())));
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
