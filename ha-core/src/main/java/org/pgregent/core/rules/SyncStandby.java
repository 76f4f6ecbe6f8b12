package org.pgregent.core.rules;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.decide.Action;
import org.pgregent.core.decide.Decision;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.decide.Situation;
import org.pgregent.core.decide.StandbyMemory;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.StandbyNames;
import org.pgregent.core.model.TaskKind;

final class SyncStandby {

    private SyncStandby() {}

    /**
     * Marks a cloned standby as caught up once it reaches a WAL position that the leader had after the clone. Until
     * then it takes no part in elections: /sync may still list it, but it may lack commits that it once confirmed.
     */
    static Optional<Decision> catchUp(Situation s) {
        StandbyMemory memory = s.memory().standby();
        if (memory.cloneRunsSince().isEmpty() || !s.leaderIsUp()) {
            return Optional.empty();
        }
        if (memory.goal().isEmpty()) {
            boolean justQueried =
                    s.node().peers().pending() || s.isRecent(s.node().peers().queriedNanos(), PeerAnswers.MAX_AGE);
            return justQueried
                    ? Optional.empty()
                    : s.then(
                            new Action.ProbeMembers(
                                    List.of(s.leaderMember().orElseThrow().name())),
                            "a cloned node must catch up before it counts as a synchronous standby:"
                                    + " querying the leader's WAL position at "
                                    + s.leaderMember()
                                            .flatMap(MemberView::apiUrl)
                                            .orElse("an unknown address"));
        }
        boolean reached =
                s.walEnd().filter(mine -> !memory.goal().get().isAheadOf(mine)).isPresent();
        return reached
                ? s.attemptOrSkip(new Action.RecordCaughtUp(), "this cloned standby has caught up with the leader")
                : Optional.empty();
    }

    /**
     * In strict mode, a promotion must wait until the checkpointer has loaded a non-empty synchronous_standby_names. It
     * loads nothing while it syncs files or runs archive_cleanup_command, so the standby checks this in advance.
     */
    static Optional<Decision> checkCheckpointer(Situation s) {
        StandbyNames names = s.postgres().sync().names();
        // A running task delays an election, so a failed check is repeated only after one ttl.
        boolean failedRecently = s.memory()
                .failure(TaskKind.AWAIT_STANDBY_NAMES)
                .filter(failure -> s.now()
                                .since(failure.notBeforeNanos())
                                .compareTo(s.settings().ttl())
                        < 0)
                .isPresent();
        return s.settings().sync().strict()
                        && s.anotherLeads()
                        && s.postgres().isReplica()
                        && !s.postgres().rejectsAgent()
                        && !names.isEmpty()
                        && !s.memory().sync().commitsWait()
                        && !failedRecently
                ? s.start(
                        new Action.AwaitStandbyNames(names, true),
                        "strict mode: checking that commits would wait for a standby after a promotion",
                        s.memory().with(s.memory().sync().checking(s)))
                : Optional.empty();
    }

    /**
     * Delays a requested stop until the leader has removed this standby from the /sync key, so that commits do not wait
     * for a stopped standby. Meanwhile the member key carries the tag nosync. There is no delay while the cluster
     * starts after a restore or an upgrade, because the leader then waits for this standby.
     */
    static Optional<Decision> awaitRelease(Situation s, Memory next) {
        boolean needed = s.sync().filter(sync -> sync.isVoter(s.me())).isPresent()
                && s.leaderIsUp()
                && s.postgres().isStreaming()
                && !s.cluster().change().isStarting();
        Duration waited =
                s.memory().standby().leavingSince().map(s.now()::since).orElse(Duration.ZERO);
        return needed && waited.compareTo(s.settings().loopWait().multipliedBy(2)) < 0
                ? s.thenSoon(
                        "waiting until the leader has released this synchronous standby",
                        next,
                        waited.isZero() ? Duration.ZERO : RunningTask.SOON)
                : Optional.empty();
    }
}
