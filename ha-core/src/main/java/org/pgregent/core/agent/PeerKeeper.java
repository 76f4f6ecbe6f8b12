package org.pgregent.core.agent;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.port.Clock;
import org.pgregent.core.port.Peers;

final class PeerKeeper {

    /** The minimum time for which the members' answers stay valid after the slowest member has answered. */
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
        boolean given = answers.queriedNanos()
                .map(t -> clock.monotonicNanos() - t > timeout.multipliedBy(4).toNanos())
                .orElse(false);
        return answers.pending() && given ? new PeerAnswers(answers.queriedNanos(), false, List.of()) : answers;
    }

    void query(List<Peers.Peer> members, Duration within) {
        long mine;
        synchronized (this) {
            mine = ++round;
            timeout = within;
            answers = new PeerAnswers(Optional.of(clock.monotonicNanos()), true, List.of());
        }
        peers.query(members, within, got -> answered(mine, got));
    }

    private void answered(long asked, List<PeerAnswer> got) {
        synchronized (this) {
            if (asked != round) {
                return;
            }
            // Answers age from the start of the query, so add its duration to their maximum age. Add at most the query
            // timeout, because a longer duration means that this process was suspended.
            long took = Math.min(clock.monotonicNanos() - answers.queriedNanos().orElseThrow(), timeout.toNanos());
            Duration maxAge = TO_DECIDE.plusNanos(Math.max(took, TO_DECIDE.toNanos()));
            answers = new PeerAnswers(answers.queriedNanos(), false, got, maxAge);
        }
        waker.run();
    }
}
