package org.pgregent.core.rules;

import java.time.Duration;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.TaskKind;
import org.pgregent.core.race.PromotionCheck;
import org.pgregent.core.race.Verdict;
import org.pgregent.core.stop.Phase;

/** The rule for a leader whose PostgreSQL is down, starting or unresponsive: restart it or release the leader key. */
final class RestartAsLeader {

    private static final String RESTORED = "; it may have been restored from a snapshot";

    /**
     * The minimum time that a disk must hang before a failover. Shorter hangs are common on network volumes, and a
     * failover would not be faster than waiting.
     */
    private static final Duration STUCK_MIN = Duration.ofSeconds(15);

    private RestartAsLeader() {}

    static Optional<Decision> restartOrStepDown(Situation s) {
        if (!s.iLead()) {
            return Optional.empty();
        }
        Optional<Decision> unkillable = handleUnkillable(s);
        if (unkillable.isPresent()) {
            return unkillable;
        }
        if (s.postgres().process() == Process.RUNNING) {
            return s.postgres().isPrimary() ? Optional.empty() : handleUnresponsive(s);
        }
        if (s.postgres().process() == Process.STARTING) {
            return releaseIfStandbyStillStarting(s).or(() -> leaderStarting(s));
        }
        Duration down = unresponsiveFor(s);
        Duration limit = s.settings().primaryStartTimeout();
        // PostgreSQL cannot start while pg_control is unreadable, so give up after ttl, not primary_start_timeout.
        boolean unreadable =
                s.postgres().control().isEmpty() && down.compareTo(s.settings().ttl()) > 0;
        boolean failsOverAtOnce = limit.isZero() && !s.repairsAsStandbyLeader();
        boolean timedOut = failsOverAtOnce || down.compareTo(limit) > 0 || unreadable;
        if (!timedOut && !s.inStandbyCluster() && lastTaskFailed(s, TaskKind.PROMOTE) && mayBePromotedOnceMore(s)) {
            return retryPromotion(s);
        }
        Optional<TaskKind> failed = Stream.of(
                        TaskKind.START_PRIMARY, TaskKind.RESTART_PRIMARY, TaskKind.PROMOTE, TaskKind.START_REPLICA)
                .filter(kind -> s.memory().failure(kind).isPresent())
                .filter(kind -> kind != TaskKind.RESTART_PRIMARY || !lastTaskFailed(s, kind))
                // A failed promotion is no reason to step down if PostgreSQL became primary and may have commits.
                .filter(kind -> kind != TaskKind.PROMOTE || !wasPrimary(s))
                .findFirst();
        // In a standby cluster, a former primary is down because it was demoted, which is no reason for a failover.
        if (failed.isEmpty() && (!timedOut || (s.inStandbyCluster() && wasPrimary(s) && !Following.hasDiverged(s)))) {
            return startAgain(s);
        }
        Supplier<Optional<Decision>> release = () -> s.releaseKey(
                s.postgres().shutdownCheckpoint(),
                failed.map(kind -> describeStepDown(s, kind)).orElse("Primary crashed. Failing over."),
                giveUp(s));
        // An elected standby needs no successor: a stopped former primary becomes a candidate only after the release.
        if (s.memory().failure(TaskKind.START_REPLICA).isPresent() && !wasPrimary(s) && !s.inStandbyCluster()) {
            return release.get();
        }
        // If HA cycles are slow, every answer is stale when it is read. Querying again must not prevent the next start.
        if (PromotionCheck.forSuccessor(s) instanceof Verdict.QueryMembers
                && !s.node()
                        .peers()
                        .since(
                                s.now().monotonicNanos() - down.toNanos(),
                                s.now(),
                                s.settings().ttl())
                        .isEmpty()) {
            Optional<Decision> start = startAgain(s).filter(decision -> decision.action() instanceof Action.Task);
            if (start.isPresent()) {
                return start;
            }
        }
        return Successor.ifSuccessorExists(s, release).or(() -> startAgain(s));
    }

    /**
     * Stops renewing the lease if PostgreSQL cannot be killed, as with a failed disk. Deleting the leader key would
     * allow a promotion while PostgreSQL may be running; with an expiring lease, the guard fences this node first.
     */
    private static Optional<Decision> handleUnkillable(Situation s) {
        boolean killFailed = s.postgres().process() != Process.STOPPED
                && s.memory().failure(TaskKind.STOP).isPresent()
                && isUnresponsiveForLong(s);
        Supplier<Optional<Decision>> letLeaseExpire = () -> s.thenSoon(
                "PostgreSQL does not respond and cannot be killed, which suggests a disk failure:"
                        + " letting the lease expire, so that another member can take over"
                        + s.lastFailure(TaskKind.STOP),
                s.memory().with(s.memory().leader().lettingLeaseExpire()),
                Duration.ofSeconds(1));
        if (s.memory().leader().letsLeaseExpire()) {
            return letLeaseExpire.get();
        }
        return killFailed ? Successor.ifSuccessorExists(s, letLeaseExpire) : Optional.empty();
    }

    private static Duration unresponsiveFor(Situation s) {
        return s.now().since(s.memory().leader().brokenSince().orElse(s.now().monotonicNanos()));
    }

    /**
     * Returns how much longer the leader waits for its PostgreSQL before another member may take over. The rollback of
     * a handover has its own time, even if primary_start_timeout is zero, because only this node is known to have all
     * WAL.
     */
    static Duration timeLeftToStart(Situation s) {
        return s.plannedStop()
                .filter(progress -> progress.phase() == Phase.TAKE_BACK)
                .map(rollback -> s.settings().startTimeout().minus(s.now().since(rollback.sinceNanos())))
                .orElseGet(() -> s.settings().primaryStartTimeout().minus(unresponsiveFor(s)));
    }

    private static boolean isUnresponsiveForLong(Situation s) {
        return unresponsiveFor(s).compareTo(s.settings().primaryStartTimeout()) > 0
                && unresponsiveFor(s).compareTo(s.settings().ttl()) > 0;
    }

    private static Optional<Decision> handleUnresponsive(Situation s) {
        boolean neverWrote = s.postgres().standbySignal() && !s.node().promotionRequested();
        if (neverWrote && unresponsiveFor(s).compareTo(s.settings().retryTimeout()) > 0) {
            // No successor is needed: a stopped former primary becomes a candidate only after the key is released. A
            // standby leader is different, because it does its work without a promotion.
            Supplier<Optional<Decision>> release = () -> s.releaseKey(
                    Optional.empty(),
                    "released the leader key: PostgreSQL does not respond, and its promotion has not begun",
                    giveUp(s));
            return s.inStandbyCluster() ? Successor.ifSuccessorExists(s, release) : release.get();
        }
        return isUnresponsiveForLong(s) && timeLeftToStart(s).isNegative()
                ? Successor.ifSuccessorExists(
                        s,
                        () -> s.start(
                                new Action.StopPostgres(true),
                                ("PostgreSQL has not responded or sent WAL for %d s, longer than"
                                                + " primary_start_timeout: stopping it,"
                                                + " so that another member can take over")
                                        .formatted(unresponsiveFor(s).toSeconds()),
                                s.abandoningStop()))
                : Optional.empty();
    }

    /**
     * Returns whether the most recent task was of this kind and failed. No stop task has run since, so PostgreSQL
     * exited by itself and was not stopped by the agent after a timeout.
     */
    private static boolean lastTaskFailed(Situation s, TaskKind failed) {
        return s.memory().failure(failed).isPresent()
                && s.node().task().map(last -> last.kind() == failed).orElse(false);
    }

    private static boolean wasPrimary(Situation s) {
        return s.postgres().control().map(Control::wasPrimary).orElse(false);
    }

    private static boolean mayBePromotedOnceMore(Situation s) {
        return s.postgres().control().isPresent()
                && !wasPrimary(s)
                && s.memory().promotion().check().map(d -> !d.secondAttempt()).orElse(false);
    }

    /**
     * Retries the promotion once, because other members may have less WAL. PostgreSQL exits during a promotion if it
     * replays a record that raises max_connections or a similar parameter; the required value is now known.
     */
    private static Optional<Decision> retryPromotion(Situation s) {
        return s.start(
                new Action.StartReplica(Optional.empty()),
                "PostgreSQL exited during the promotion: keeping the leader key and starting it for one more attempt"
                        + s.lastFailure(TaskKind.PROMOTE),
                s.memory()
                        .withoutFailure(TaskKind.PROMOTE)
                        .with(s.memory().promotion().retryingOnce()));
    }

    /**
     * Releases the leader key, even without a successor, if this standby is still starting after the timeout. It may
     * need WAL that only the former primary can write, and that node does not start while this one holds the key.
     */
    static Optional<Decision> releaseIfStandbyStillStarting(Situation s) {
        boolean timedOut = s.memory()
                .leader()
                .brokenSince()
                .filter(since -> s.now().since(since).compareTo(s.settings().startTimeout()) > 0)
                .isPresent();
        return timedOut
                        && s.iLead()
                        && s.postgres().isStartingStandby()
                        && !s.node().promotionRequested()
                ? s.releaseKey(
                        Optional.empty(),
                        "released the leader key: the standby did not accept connections within primary_start_timeout",
                        giveUp(s))
                : Optional.empty();
    }

    private static Optional<Decision> leaderStarting(Situation s) {
        Duration left = timeLeftToStart(s);
        // A failed restart has already used up the request's timeout, so do not also wait primary_start_timeout.
        boolean timedOut = left.isNegative()
                || s.memory().failure(TaskKind.RESTART_PRIMARY).isPresent();
        if (!timedOut) {
            return s.waitBecause(
                    "PostgreSQL is still starting up, %d seconds until timeout".formatted(left.toSeconds()),
                    RunningTask.SOON);
        }
        return Successor.ifSuccessorExists(
                        s,
                        () -> s.start(
                                new Action.StopPostgres(true),
                                "stopped PostgreSQL because of startup timeout",
                                s.abandoningStop()))
                .or(() -> s.waitBecause(
                        "primary start has timed out, but continuing to wait because failover is not possible",
                        RunningTask.SOON));
    }

    private static String describeStepDown(Situation s, TaskKind failed) {
        String what = failed == TaskKind.PROMOTE
                ? "released the leader key: promotion failed"
                : "removed leader key after trying and failing to start postgres";
        return what + s.lastFailure(failed);
    }

    private static Memory giveUp(Situation s) {
        return s.lettingOthersRace()
                .withoutFailure(
                        TaskKind.START_PRIMARY, TaskKind.RESTART_PRIMARY, TaskKind.PROMOTE, TaskKind.START_REPLICA);
    }

    private static boolean isOnOlderTimeline(Situation s, Control control) {
        return s.cluster().timeline().map(control.latestTimeline()::isBefore).orElse(false);
    }

    /** Releases the leader key, so that an election is held, if this node's disk was reverted to an earlier state. */
    private static Optional<Decision> checkWal(Situation s) {
        Verdict verdict = PromotionCheck.beforeRestart(s);
        String why = "not starting as primary before the members have reported their WAL positions";
        if (verdict instanceof Verdict.QueryMembers query) {
            return s.then(new Action.ProbeMembers(query.members()), why);
        } else if (verdict instanceof Verdict.Wait wait) {
            return s.waitBecause(why, wait.atMost());
        }
        return verdict instanceof Verdict.Lost lost
                ? s.releaseKey(Optional.empty(), "released the leader key: " + lost.reason() + RESTORED, giveUp(s))
                : Optional.empty();
    }

    /** Stops a running primary whose disk was reverted to an earlier state, before or after the server started. */
    static Optional<Decision> stopRestoredPrimary(Situation s) {
        return PromotionCheck.checkRunningPrimary(s)
                .filter(why -> s.cluster().systemId().isPresent())
                .filter(why -> !s.node().isRunning(TaskKind.STOP) && !s.systemIdMismatch() && !s.inStandbyCluster())
                .flatMap(why -> s.start(new Action.StopPostgres(true), "demoting self: " + why + RESTORED));
    }

    /**
     * Fails over from a primary that answers queries but cannot write WAL. If the hung disk keeps its processes from
     * exiting, the leader key is not released, and the failover waits until the lease expires.
     */
    static Optional<Decision> diskHangs(Situation s) {
        Duration limit = Collections.max(List.of(s.settings().primaryStartTimeout(), STUCK_MIN));
        return s.memory()
                .leader()
                .stuckFor(s.now())
                .filter(stuck ->
                        stuck.compareTo(limit) >= 0 && s.iLead() && !s.node().isRunning(TaskKind.STOP))
                .flatMap(stuck -> Successor.ifSuccessorExists(
                        s,
                        () -> s.start(
                                new Action.StopPostgres(true),
                                ("PostgreSQL has been unable to write WAL for %d s, longer than"
                                                + " primary_start_timeout: stopping it,"
                                                + " so that another member can take over")
                                        .formatted(stuck.toSeconds()),
                                s.abandoningStop().with(s.memory().leader().lettingLeaseExpire()))));
    }

    private static Optional<Decision> startAgain(Situation s) {
        Control control = s.postgres().control().orElse(null);
        if (control == null) {
            return Recovery.waitForControlFile(s);
        }
        if (s.inStandbyCluster()) {
            return Recovery.startAsStandby(s);
        }
        boolean asPrimary = control.wasPrimary() && !s.postgres().standbySignal();
        if (asPrimary && s.anotherBeganThePresentTimeline() && isOnOlderTimeline(s, control)) {
            // Another node has been the leader since, and this node lacks its commits; see docs/adr/0005.
            return s.releaseKey(
                    Optional.empty(),
                    "released the leader key: this node was a primary on timeline %s, but the cluster is on timeline %s"
                            .formatted(
                                    control.latestTimeline(),
                                    s.cluster().timeline().orElseThrow()),
                    giveUp(s));
        }
        Optional<Decision> refusal = asPrimary ? checkWal(s) : Optional.empty();
        if (refusal.isPresent()) {
            return refusal;
        }
        if (!asPrimary) {
            return s.attempt(
                    new Action.StartReplica(Optional.empty(), Recovery.ownTimeline(s, control)),
                    "starting as readonly because i had the session lock");
        }
        if (s.backingOff(TaskKind.START_PRIMARY)) {
            return s.awaitRetry(TaskKind.START_PRIMARY);
        }
        return s.prepareStartAsPrimary(s.memory())
                .or(() -> s.attempt(
                        new Action.StartPrimary(),
                        control.crashedAsPrimary()
                                ? "starting primary after failure"
                                : "starting as primary with the lock"));
    }
}
