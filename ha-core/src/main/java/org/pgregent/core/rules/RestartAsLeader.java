package org.pgregent.core.rules;

import java.time.Duration;
import java.util.Optional;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.LeaderMemory;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.TaskKind;

/**
 * This node has the leader key, and its PostgreSQL is down, starting or silent: it is started again, or another node gets the
 * key.
 */
final class RestartAsLeader {

    private RestartAsLeader() {}

    static Optional<Decision> comeBack(Situation s) {
        if (!s.iLead()) {
            return Optional.empty();
        }
        Optional<Decision> dead = doesNotEnd(s);
        if (dead.isPresent()) {
            return dead;
        }
        if (s.postgres().process() == Process.RUNNING) {
            return silent(s);
        }
        Duration down =
                s.now().since(s.memory().leader().brokenSince().orElse(s.now().monotonicNanos()));
        Duration limit = s.settings().primaryStartTimeout();

        if (s.postgres().process() == Process.STARTING) {
            return leaderStarting(s, limit.minus(down));
        }
        // Without pg_control no start is even tried, so primary_start_timeout would only prolong the outage.
        boolean unreadable =
                s.postgres().control().isEmpty() && down.compareTo(s.settings().ttl()) > 0;
        boolean late = limit.isZero() || down.compareTo(limit) > 0 || unreadable;
        if (!late && endedByItself(s, TaskKind.PROMOTE) && mayBePromotedOnceMore(s)) {
            return promotedOnceMore(s);
        }
        Optional<TaskKind> failed = Stream.of(
                        TaskKind.START_PRIMARY, TaskKind.RESTART_PRIMARY, TaskKind.PROMOTE, TaskKind.START_REPLICA)
                .filter(kind -> s.memory().failure(kind).isPresent())
                .filter(kind -> kind != TaskKind.RESTART_PRIMARY || !endedByItself(s, kind))
                // The promotion failed in the end, but PostgreSQL had become primary: other members may lack what it
                // took since.
                .filter(kind -> kind != TaskKind.PROMOTE || !wasPrimary(s))
                .findFirst();
        if (failed.isEmpty() && !late) {
            return startAgain(s);
        }
        return Successor.ifOneCanLead(
                        s,
                        () -> s.then(
                                new Action.ReleaseLeadership(Fencing.lastPosition(s)),
                                failed.map(kind -> leftBecause(s, kind)).orElse("Primary crashed. Failing over."),
                                giveUp(s)))
                .or(() -> startAgain(s));
    }

    /**
     * On a dead disk processes stay although they were killed, and PostgreSQL can never be seen to be down. So the leader key is not
     * deleted: the lease ends as if this agent were dead, and the guard acts in time.
     */
    private static Optional<Decision> doesNotEnd(Situation s) {
        boolean killed = s.postgres().process() != Process.STOPPED
                && s.memory().failure(TaskKind.STOP).isPresent()
                && isSilentForLong(s);
        Supplier<Optional<Decision>> letLeaseEnd = () -> s.thenSoon(
                "PostgreSQL does not answer and does not end, as with a dead disk: not renewing the lease, so that another member can lead"
                        + s.lastFailure(TaskKind.STOP),
                s.memory().with(s.memory().leader().lettingLeaseEnd()),
                Duration.ofSeconds(1));
        if (s.memory().leader().letsLeaseEnd()) {
            return letLeaseEnd.get();
        }
        return killed ? Successor.ifOneCanLead(s, letLeaseEnd) : Optional.empty();
    }

    private static Duration silence(Situation s) {
        return s.now().since(s.memory().leader().brokenSince().orElse(s.now().monotonicNanos()));
    }

    private static boolean isSilentForLong(Situation s) {
        return silence(s).compareTo(s.settings().primaryStartTimeout()) > 0
                && silence(s).compareTo(s.settings().ttl()) > 0;
    }

    /** PostgreSQL runs, but shows no sign of life: see {@link LeaderMemory#brokenSince}. */
    private static Optional<Decision> silent(Situation s) {
        boolean neverWrote = s.postgres().standbySignal() && !s.node().promotionAsked();
        if (neverWrote && silence(s).compareTo(s.settings().retryTimeout()) > 0) {
            return Successor.ifOneCanLead(
                    s,
                    () -> s.then(
                            new Action.ReleaseLeadership(Optional.empty()),
                            "released the leader key: PostgreSQL does not answer, and was not yet asked to promote",
                            giveUp(s)));
        }
        return isSilentForLong(s)
                ? Successor.ifOneCanLead(
                        s,
                        () -> s.start(
                                new Action.StopPostgres(true),
                                "PostgreSQL has not answered or sent WAL for %d s, longer than primary_start_timeout, and another member can lead: stopping it"
                                        .formatted(silence(s).toSeconds())))
                : Optional.empty();
    }

    /**
     * The last task was this one, and PostgreSQL ended by itself. Example: after a restart it does not start with the changed
     * configuration. It has all acknowledged writes, so the next try uses the former configuration.
     */
    private static boolean endedByItself(Situation s, TaskKind failed) {
        return s.memory().failure(failed).isPresent()
                && s.node().task().map(last -> last.kind() == failed).orElse(false);
    }

    private static boolean wasPrimary(Situation s) {
        return s.postgres().control().map(Control::wasPrimary).orElse(false);
    }

    private static boolean mayBePromotedOnceMore(Situation s) {
        return s.postgres().control().isPresent()
                && !wasPrimary(s)
                && s.memory().promotion().check().map(d -> !d.onceMore()).orElse(false);
    }

    /**
     * PostgreSQL ends during its promotion if it replays that the former primary had a larger max_connections or the like. It
     * knows now what it needs, and it won the race because other members may have less WAL: so it gets one more try.
     */
    private static Optional<Decision> promotedOnceMore(Situation s) {
        return s.start(
                new Action.StartReplica(Optional.empty()),
                "PostgreSQL ended while it was being promoted: starting it for one more try, with the lock"
                        + s.lastFailure(TaskKind.PROMOTE),
                s.memory()
                        .withoutFailure(TaskKind.PROMOTE)
                        .with(s.memory().promotion().onceMore()));
    }

    private static Optional<Decision> leaderStarting(Situation s, Duration left) {
        // A restart that was ordered has its own timeout, and failed when that was over.
        boolean late = left.isNegative()
                || s.memory().failure(TaskKind.RESTART_PRIMARY).isPresent();
        if (!late) {
            return s.waitBecause(
                    "PostgreSQL is still starting up, %d seconds until timeout".formatted(left.toSeconds()),
                    RunningTask.SOON);
        }
        if (s.postgres().standbySignal() && !s.node().promotionAsked()) {
            // It may need WAL that only the former primary can write, and that node does not start while another leads.
            return s.then(
                    new Action.ReleaseLeadership(Optional.empty()),
                    "released the leader key: PostgreSQL has not opened as a standby within primary_start_timeout",
                    giveUp(s));
        }
        return Successor.ifOneCanLead( s, () -> s.start(new Action.StopPostgres(true), "stopped PostgreSQL because of startup timeout"))
                .or(() -> s.waitBecause(
                        "primary start has timed out, but continuing to wait because failover is not possible",
                        RunningTask.SOON));
    }

    private static String leftBecause(Situation s, TaskKind failed) {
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

    private static boolean behindTheRecord(Situation s, Control control) {
        return s.cluster().timeline().map(control.latestTimeline()::isBefore).orElse(false);
    }

    private static Optional<Decision> startAgain(Situation s) {
        Control control = s.postgres().control().orElse(null);
        if (control == null) {
            return Recovery.controlUnread(s);
        }
        boolean asPrimary = control.wasPrimary() && !s.postgres().standbySignal();
        if (asPrimary && s.anotherBeganThePresentTimeline() && behindTheRecord(s, control)) {
            // Another node has led since, and what it wrote is not here: see docs/adr/0005.
            return s.then(
                    new Action.ReleaseLeadership(Optional.empty()),
                    "released the leader key: this was a primary on timeline %s, and the cluster is on %s"
                            .formatted(
                                    control.latestTimeline(),
                                    s.cluster().timeline().orElseThrow()),
                    giveUp(s));
        }
        TaskKind kind = asPrimary ? TaskKind.START_PRIMARY : TaskKind.START_REPLICA;
        if (s.backingOff(kind)) {
            return s.waitBecause("waiting before the next try to start" + s.lastFailure(kind), Duration.ofSeconds(1));
        }
        if (!asPrimary) {
            return s.start(
                    new Action.StartReplica(Optional.empty()),
                    "starting as readonly because i had the session lock" + s.lastFailure(kind));
        }
        if (!s.guardCovers()) {
            return s.waitBecause("not starting as primary before the guard has the deadline", Duration.ofMillis(200));
        }
        Optional<Decision> announcing = s.announceStart(s.memory());
        return announcing.isPresent()
                ? announcing
                : s.start(
                        new Action.StartPrimary(),
                        (control.crashedAsPrimary()
                                        ? "starting primary after failure"
                                        : "starting as primary with the lock")
                                + s.lastFailure(kind));
    }
}
