package org.pgregent.core.rules;

import java.time.Duration;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Versioned;

/** This node has the leader key, and its PostgreSQL runs: it is promoted, and completes the keys in the store. */
final class Promotion {

    private Promotion() {}

    static Optional<Decision> promote(Situation s) {
        if (!s.postgres().isReplica()) {
            return Optional.empty();
        }
        boolean failed = s.memory().failure(TaskKind.PROMOTE).isPresent();
        if (s.paused() && s.node().promotionAsked() && !failed) {
            return s.waitBecause(
                    "PostgreSQL was asked to promote and has not done so yet; if it never does, restart it or resume",
                    Duration.ofSeconds(1));
        }
        if (s.node().promotionAsked()) {
            // PostgreSQL may still become primary. As that cannot be called off, it is stopped before another node may
            // lead.
            return s.start(
                    new Action.StopPostgres(true),
                    "promotion failed and may still happen: stopping PostgreSQL" + s.lastFailure(TaskKind.PROMOTE));
        }
        if (s.paused() && !s.leadsByOrder()) {
            return s.then(
                    new Action.ReleaseLeadership(Optional.empty()),
                    "removed leader lock because postgres is not running as primary");
        }
        if (failed) {
            Optional<Decision> order = orderFailed(s);
            if (order.isPresent()) {
                return order;
            }
            return s.then(
                    new Action.ReleaseLeadership(Optional.empty()),
                    "released the leader key: promotion failed" + s.lastFailure(TaskKind.PROMOTE),
                    s.lettingOthersRace().withoutFailure(TaskKind.PROMOTE));
        }
        if (s.memory().failure(TaskKind.PRE_PROMOTE).isPresent()) {
            return forbidden(s);
        }
        Optional<Decision> givenUp = BeforePromotion.giveUpUnlessStillWon(s);
        if (givenUp.isPresent()) {
            return givenUp;
        }
        if (!s.guardCovers()) {
            return s.waitBecause(
                    s.paused()
                            ? "waiting to become primary after promote..."
                            : "not promoting before the guard has the deadline",
                    Duration.ofMillis(200));
        }
        // Example: n2 is promoted and its agent dies, a person deletes the leader key, and n3 takes it. Only this
        // record tells n3 of n2.
        if (!s.isOnRecordAsPrimary()) {
            return s.waitBecause("not promoting before this node's member key says so", Duration.ofMillis(50));
        }
        if (s.settings().postgres().command("pre_promote").isPresent()
                && !s.memory().promotion().allowed()) {
            return s.start(new Action.PrePromote(), "asking the pre-promote script before the promotion");
        }
        Optional<Decision> preparing = SyncLeader.beforePromotion(s).or(() -> takeNextTimeline(s));
        if (preparing.isPresent()) {
            return preparing;
        }
        Optional<org.pgregent.core.model.Lsn> last = s.cluster().optime();
        String behind = last.flatMap(l -> s.postgres().wal().position().map(mine -> mine.behind(l)))
                .map(bytes -> ", %d bytes behind the last known position of the former leader".formatted(bytes))
                .orElse("");
        return s.start(
                new Action.Promote(last, s.memory().promotion().nextTimeline().orElseThrow()),
                "promoted self to leader by acquiring session lock" + behind,
                s.memory().with(s.memory().promotion().checked(BeforePromotion.promotionCheck(s))));
    }

    /**
     * PostgreSQL begins the next timeline that it does not know. Example: n2 is promoted to timeline 2 and dies before n1 hears of that.
     * Then n1 would begin another timeline 2, and neither pg_rewind nor a standby could tell the two apart.
     */
    private static Optional<Decision> takeNextTimeline(Situation s) {
        Optional<Timeline> onRecord =
                s.cluster().status().flatMap(status -> status.value().timeline());
        if (s.memory().promotion().nextTimeline().isPresent()
                && s.memory().promotion().nextTimeline().equals(onRecord)) {
            return Optional.empty();
        }
        // If the store has lost its data, only the members still know which timelines there were.
        long last = Stream.concat(
                        Stream.of(s.postgres().wal().timeline(), s.cluster().lastTimelineTaken()),
                        s.cluster().members().stream().map(MemberView::timeline))
                .flatMap(Optional::stream)
                .mapToLong(Timeline::number)
                .max()
                .orElse(1);
        Timeline next = new Timeline(last + 1);
        return s.then(
                new Action.RecordTimeline(next, Successor.statusVersion(s)),
                "writing down that this node is about to begin timeline " + next,
                s.memory().with(s.memory().promotion().beginning(next)));
    }

    /**
     * An order whose promotion failed must not keep other nodes from leading. Of a switchover only the candidate's name is
     * deleted: its rule that the next leader needs all WAL stays.
     */
    private static Optional<Decision> orderFailed(Situation s) {
        Optional<Versioned<FailoverRequest>> order = standingFor(s);
        if (order.isEmpty()) {
            return Optional.empty();
        }
        FailoverRequest request = order.get().value();
        String version = order.get().version();
        if (!request.isSwitchover() || s.paused()) {
            return s.then(
                    new Action.ClearFailover(version),
                    "promotion failed, and what was asked for with it" + s.lastFailure(TaskKind.PROMOTE));
        }
        return request.candidate().isEmpty()
                ? Optional.empty()
                : s.then(
                        new Action.RewriteFailover(
                                new FailoverRequest(request.leader(), Optional.empty(), Optional.empty()), version),
                        "promotion failed: any other member that has all WAL may lead instead"
                                + s.lastFailure(TaskKind.PROMOTE));
    }

    /**
     * pre_promote forbids the promotion, so the key is given up. In a switchover to this node it goes back to the old leader,
     * which has all WAL.
     */
    private static Optional<Decision> forbidden(Situation s) {
        String why = "Promotion cancelled because the pre-promote script failed";
        Optional<Versioned<FailoverRequest>> order = standingFor(s);
        if (order.isPresent()) {
            FailoverRequest request = order.get().value();
            boolean back = request.isSwitchover() && !request.isFrom(s.me()) && !s.paused();
            Action next = back
                    ? new Action.RewriteFailover(
                            new FailoverRequest(Optional.of(s.me().value()), request.leader(), Optional.empty()),
                            order.get().version())
                    : new Action.ClearFailover(order.get().version());
            return s.then(next, why + (back ? ": handing back" : ", and with it what was asked for"));
        }
        return s.then(new Action.ReleaseLeadership(Optional.empty()), why, s.lettingOthersRace());
    }

    /** The order that this node took the key for. */
    private static Optional<Versioned<FailoverRequest>> standingFor(Situation s) {
        return s.order().filter(o -> s.leadsByOrder());
    }

    static Optional<Decision> fillIn(Situation s) {
        if (!s.isInLeadersRole()) {
            return Optional.empty();
        }
        boolean recorded =
                s.cluster().initialize().map(i -> SystemId.isValid(i.value())).orElse(false);
        if (!recorded && s.postgres().systemId().isPresent()) {
            return s.then(
                    new Action.RecordInitialize(
                            s.postgres().systemId().get(),
                            s.cluster().initialize().map(Versioned::version)),
                    "the initialize key is missing or invalid: writing the system identifier");
        }
        boolean configured =
                s.cluster().config().map(c -> !c.value().document().isEmpty()).orElse(false);
        if (!configured) {
            return s.then(
                    new Action.WriteConfig(s.cluster().config().map(Versioned::version)),
                    "the config key is missing: writing the dynamic configuration");
        }
        return checkpoint(s);
    }

    /** pg_rewind on other nodes reads this node's timeline from its last checkpoint. */
    private static Optional<Decision> checkpoint(Situation s) {
        boolean told = s.postgres()
                .control()
                .map(c ->
                        s.postgres().wal().timeline().map(c.timeline()::equals).orElse(true))
                .orElse(true);
        // Without a login the task ends without a checkpoint, and must not be repeated in every cycle.
        boolean justTried = s.node()
                .task()
                .filter(t -> t.kind() == TaskKind.CHECKPOINT && t.phase() == TaskView.Phase.DONE)
                .flatMap(TaskView::endedNanos)
                .filter(at -> s.now().since(at).compareTo(s.settings().ttl()) < 0)
                .isPresent();
        if (!told && !justTried && !s.busy() && !s.backingOff(TaskKind.CHECKPOINT)) {
            return s.start(
                    new Action.Checkpoint(),
                    "promoted: writing a checkpoint, so that others can compare with this timeline"
                            + s.lastFailure(TaskKind.CHECKPOINT));
        }
        return Optional.empty();
    }
}
