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
import org.pgregent.core.model.TaskKind;

/** A standby's part in synchronous replication. */
final class SyncStandby {

    private SyncStandby() {}

    /**
     * Example: n2 confirmed a commit, and is then copied anew from the lagging n3. The key sync may still list n2. So n2 neither races
     * nor votes until it has all that the leader had at some moment after the copy.
     */
    static Optional<Decision> catchUp(Situation s) {
        StandbyMemory memory = s.memory().standby();
        if (memory.copyRunsSince().isEmpty() || !s.leaderIsUp()) {
            return Optional.empty();
        }
        if (memory.goal().isEmpty()) {
            boolean justAsked = s.node().peers().pending()
                    || s.node()
                            .peers()
                            .askedNanos()
                            .filter(at -> s.now().since(at).compareTo(PeerAnswers.MAX_AGE) < 0)
                            .isPresent();
            return justAsked
                    ? Optional.empty()
                    : s.then(
                            new Action.AskPeers(
                                    List.of(s.leaderMember().orElseThrow().name())),
                            "a fresh copy is no synchronous standby before it has caught up: asking the leader how far it is, at "
                                    + s.leaderMember()
                                            .flatMap(MemberView::apiUrl)
                                            .orElse("an unknown address"));
        }
        boolean reached =
                s.place().filter(mine -> !memory.goal().get().isAheadOf(mine)).isPresent();
        return reached && !s.backingOff(TaskKind.NOTE_CAUGHT_UP)
                ? s.start(new Action.NoteCaughtUp(), "this copy has caught up with the leader")
                : Optional.empty();
    }

    /** Before a stop on request. Meanwhile the member key says nosync, so that commits need not wait for a stopped standby. */
    static Optional<Decision> awaitRelease(Situation s, Memory next) {
        boolean needed = s.sync().filter(sync -> sync.isVoter(s.me())).isPresent()
                && s.leaderIsUp()
                && s.postgres().isStreaming();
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
