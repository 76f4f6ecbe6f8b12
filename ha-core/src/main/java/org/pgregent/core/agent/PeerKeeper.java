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
    private static final Duration DECISION_TIME = PeerAnswers.MAX_AGE.dividedBy(2);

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
        boolean timedOut = answers.queriedNanos()
                .map(t -> clock.monotonicNanos() - t > timeout.multipliedBy(4).toNanos())
                .orElse(false);
        return answers.pending() && timedOut ? new PeerAnswers(answers.queriedNanos(), false, List.of()) : answers;
    }

    void query(List<Peers.Peer> members, Duration within) {
        long queryRound;
        synchronized (this) {
            queryRound = ++round;
            timeout = within;
            answers = new PeerAnswers(Optional.of(clock.monotonicNanos()), true, List.of());
        }
        peers.query(members, within, responses -> answered(queryRound, responses));
    }

    private void answered(long queryRound, List<PeerAnswer> responses) {
        synchronized (this) {
            if (queryRound != round) {
                return;
            }
            // A response's age counts from the start of the query, so allow for the query's duration. Cap that at the
            // timeout, because a longer duration means that this process was suspended.
            long took = Math.min(clock.monotonicNanos() - answers.queriedNanos().orElseThrow(), timeout.toNanos());
            Duration maxAge = DECISION_TIME.plusNanos(Math.max(took, DECISION_TIME.toNanos()));
            answers = new PeerAnswers(answers.queriedNanos(), false, responses, maxAge);
        }
        waker.run();
    }
}
