package org.pgregent.core.agent;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Peers;

/** Asks the members beside the loop and keeps what they answered. */
final class PeerKeeper {

    /** After the slowest member has answered, at least this much time remains to decide on all answers. */
    private static final Duration TO_DECIDE = PeerAnswers.MAX_AGE.dividedBy(2);

    private final Peers peers;
    private final Clock clock;
    private final Runnable waker;
    private PeerAnswers answers = PeerAnswers.NONE;
    private long round;
    private Duration timeout = Duration.ZERO;

    PeerKeeper(Peers peers, Clock clock, Runnable waker) {
        this.peers = peers;
        this.clock = clock;
        this.waker = waker;
    }

    synchronized PeerAnswers view() {
        boolean given = answers.askedNanos()
                .map(t -> clock.monotonicNanos() - t > timeout.multipliedBy(4).toNanos())
                .orElse(false);
        return answers.pending() && given ? new PeerAnswers(answers.askedNanos(), false, List.of()) : answers;
    }

    void ask(List<Peers.Peer> whom, Duration within) {
        long mine;
        synchronized (this) {
            mine = ++round;
            timeout = within;
            answers = new PeerAnswers(Optional.of(clock.monotonicNanos()), true, List.of());
        }
        peers.ask(whom, within, got -> answered(mine, got));
    }

    private void answered(long asked, List<PeerAnswer> got) {
        synchronized (this) {
            if (asked != round) {
                return;
            }
            // Time beyond the timeout does not count: this process was frozen then, and the answers may be old.
            long took = Math.min(clock.monotonicNanos() - answers.askedNanos().orElseThrow(), timeout.toNanos());
            Duration maxAge = TO_DECIDE.plusNanos(Math.max(took, TO_DECIDE.toNanos()));
            answers = new PeerAnswers(answers.askedNanos(), false, got, maxAge);
        }
        waker.run();
    }
}
