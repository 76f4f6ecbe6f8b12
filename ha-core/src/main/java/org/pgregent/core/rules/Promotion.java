package org.pgregent.core.rules;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.FailoverRequest;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.model.TaskView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.model.Versioned;
import org.pgregent.core.race.PromotionCheck;

/** The rules that promote the holder of the leader key and then write any missing cluster keys to the DCS. */
final class Promotion {

    private Promotion() {}

    static Optional<Decision> promote(Situation s) {
        if (!s.postgres().isReplica() || s.isInLeadersRole()) {
            return Optional.empty();
        }
        boolean failed = s.memory().failure(TaskKind.PROMOTE).isPresent();
        if (s.paused() && s.node().promotionRequested() && !failed) {
            return s.waitBecause(
                    "the requested promotion has not completed yet;"
                            + " if it never does, restart PostgreSQL or run 'regentctl resume'",
                    Duration.ofSeconds(1));
        }
        if (s.node().promotionRequested()) {
            // A promotion cannot be canceled and may still complete, so stop PostgreSQL before releasing the key.
            return s.start(
                    new Action.StopPostgres(true),
                    "promotion failed and may still happen: stopping PostgreSQL" + s.lastFailure(TaskKind.PROMOTE));
        }
        // A node that stands in for an unreachable candidate was elected automatically, which maintenance mode forbids.
        boolean requested = s.isRequestedCandidate()
                || ownRequest(s)
                        .filter(own -> own.value().candidate().isEmpty())
                        .isPresent();
        if (s.paused() && !requested) {
            return s.releaseKey("removed leader lock because postgres is not running as primary");
        }
        if (failed) {
            Optional<Decision> withdrawal = withdrawFromRequest(s);
            if (withdrawal.isPresent()) {
                return withdrawal;
            }
            return s.releaseKey(
                    Optional.empty(),
                    "released the leader key: promotion failed" + s.lastFailure(TaskKind.PROMOTE),
                    s.lettingOthersRace().withoutFailure(TaskKind.PROMOTE));
        }
        if (s.memory().failure(TaskKind.PRE_PROMOTE).isPresent()) {
            String why = "Promotion cancelled because the pre-promote script failed";
            return undoRequest(s, why).or(() -> s.releaseKey(Optional.empty(), why, s.lettingOthersRace()));
        }
        Optional<Decision> recheck = ElectionRecheck.releaseUnlessStillWinner(s);
        if (recheck.isPresent()) {
            return recheck;
        }
        if (!s.guardCovers()) {
            return s.waitBecause(
                    s.paused()
                            ? "waiting to become primary after promote..."
                            : "not promoting until the guard has confirmed the lease deadline",
                    Duration.ofMillis(200));
        }
        // Announce the promotion in the member key first. Otherwise, if this agent died and an operator deleted the
        // leader key, the next leader would not know of this primary.
        if (!s.isPublishedAsPrimary()) {
            return s.waitBecause(
                    "not promoting until this node's member key announces the promotion", Duration.ofMillis(50));
        }
        if (s.settings().postgres().command("pre_promote").isPresent()
                && !s.memory().promotion().allowed()) {
            return s.start(new Action.PrePromote(), "running the pre_promote script");
        }
        Optional<Decision> preparing = SyncLeader.beforePromotion(s).or(() -> reserveNextTimeline(s));
        if (preparing.isPresent()) {
            return preparing;
        }
        Optional<org.pgregent.core.model.Lsn> last = s.cluster().optime();
        String behind = last.flatMap(l -> s.postgres().wal().position().map(mine -> mine.behind(l)))
                .map(bytes -> ", %d bytes behind the last known position of the former leader".formatted(bytes))
                .orElse("");
        List<String> unsafe = s.logicalSlots().names().stream()
                .filter(slot -> !s.memory().slots().ready().contains(slot))
                .toList();
        return s.start(
                        new Action.Promote(
                                last, s.memory().promotion().nextTimeline().orElseThrow()),
                        "promoted self to leader by acquiring session lock" + behind,
                        s.memory().with(s.memory().promotion().checked(ElectionRecheck.promotionCheck(s))))
                .map(decision -> unsafe.isEmpty()
                        ? decision
                        : decision.withWarning(
                                "Logical replication slots that might be unsafe to use after promote: " + unsafe));
    }

    /**
     * Reserves the next timeline number in the DCS before a promotion. Otherwise, if this node failed before others saw
     * its new timeline, the next primary would reuse the number, and pg_rewind could not tell the two apart.
     */
    private static Optional<Decision> reserveNextTimeline(Situation s) {
        Optional<Timeline> reserved =
                s.cluster().status().flatMap(status -> status.value().timeline());
        if (s.memory().promotion().nextTimeline().isPresent()
                && s.memory().promotion().nextTimeline().equals(reserved)) {
            return Optional.empty();
        }
        long last = Math.max(
                s.memory().dcs().highestTimeline(),
                s.postgres().wal().timeline().map(Timeline::number).orElse(1L));
        long archived =
                s.node().membership().recovery().usedTimeline(s.postgres().systemId());
        Timeline next = new Timeline(Math.max(last, archived) + 1);
        return s.then(
                new Action.RecordTimeline(next, PromotionCheck.floorsFor(s, next), Successor.statusVersion(s)),
                "reserving timeline " + next + " in the DCS before the promotion",
                s.memory().with(s.memory().promotion().beginning(next)));
    }

    /**
     * Stops other nodes from waiting for this one after its promotion failed. A failover request is deleted. A
     * switchover request is kept without its candidate, so that the next leader still needs the old leader's WAL.
     */
    static Optional<Decision> withdrawFromRequest(Situation s) {
        Optional<Versioned<FailoverRequest>> pending = ownRequest(s);
        if (pending.isEmpty()) {
            return Optional.empty();
        }
        FailoverRequest request = pending.get().value();
        String version = pending.get().version();
        if (!request.isSwitchover() || s.paused()) {
            return s.then(
                    new Action.ClearFailover(version),
                    "promotion failed: canceling the requested " + request.description()
                            + s.lastFailure(TaskKind.PROMOTE));
        }
        return request.candidate().isEmpty()
                ? Optional.empty()
                : s.then(
                        new Action.RewriteFailover(
                                new FailoverRequest(request.leader(), Optional.empty(), Optional.empty()), version),
                        "promotion failed: opening the switchover to any other member that has all WAL"
                                + s.lastFailure(TaskKind.PROMOTE));
    }

    /**
     * Reverses the switchover or cancels the failover that made this node the leader, because it cannot be promoted.
     */
    static Optional<Decision> undoRequest(Situation s, String why) {
        return ownRequest(s).flatMap(pending -> {
            FailoverRequest request = pending.value();
            return request.isSwitchover() && !request.isFrom(s.me()) && !s.paused()
                    ? s.then(
                            new Action.RewriteFailover(
                                    new FailoverRequest(
                                            Optional.of(s.me().value()), request.leader(), Optional.empty()),
                                    pending.version()),
                            why + ": switching back to the former leader")
                    : s.then(
                            new Action.ClearFailover(pending.version()),
                            why + ": canceling the " + request.description());
        });
    }

    private static Optional<Versioned<FailoverRequest>> ownRequest(Situation s) {
        return s.dueRequest().filter(o -> s.leadsByRequest());
    }

    static Optional<Decision> writeMissingKeys(Situation s) {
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
        return s.postgres().isPrimary() ? checkpoint(s) : Optional.empty();
    }

    /** Runs a checkpoint after the promotion, because pg_rewind reads the timeline from the last checkpoint. */
    private static Optional<Decision> checkpoint(Situation s) {
        boolean checkpointed = s.postgres()
                .control()
                .map(c ->
                        s.postgres().wal().timeline().map(c.timeline()::equals).orElse(true))
                .orElse(true);
        // If the agent cannot connect to PostgreSQL, the checkpoint task finishes without running CHECKPOINT. So repeat
        // the task at most once per ttl, not in every HA cycle.
        boolean justTried = s.isRecent(
                s.node()
                        .task()
                        .filter(t -> t.kind() == TaskKind.CHECKPOINT && t.phase() == TaskView.Phase.DONE)
                        .flatMap(TaskView::endedNanos),
                s.settings().ttl());
        if (!checkpointed && !justTried && !s.busy()) {
            return s.attemptOrSkip(
                    new Action.Checkpoint(),
                    "running a checkpoint after the promotion, so that pg_rewind on other nodes sees the new timeline");
        }
        return Optional.empty();
    }
}
