package org.pgregent.core.agent;

import java.time.Duration;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.PeerAnswers.PeerAnswer;
import org.pgregent.core.model.Settings;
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
    private boolean timedOut;
    /** For each standby, the time of the last status query that it did not answer in time. */
    private final Map<NodeName, Long> missedNanos = new HashMap<>();

    PeerKeeper(Peers peers, Clock clock, Runnable waker) {
        this.peers = peers;
        this.clock = clock;
        this.waker = waker;
    }

    synchronized PeerAnswers view() {
        boolean lost = answers.queriedNanos()
                .map(t -> clock.monotonicNanos() - t > timeout.multipliedBy(4).toNanos())
                .orElse(false);
        return answers.pending() && lost ? new PeerAnswers(answers.queriedNanos(), false, List.of()) : answers;
    }

    void query(List<Peers.Peer> members, ClusterView cluster, Settings settings) {
        long queryRound;
        Duration within;
        synchronized (this) {
            within = nextTimeout(members, cluster, settings);
            queryRound = ++round;
            timeout = within;
            answers = new PeerAnswers(Optional.of(clock.monotonicNanos()), true, List.of());
        }
        peers.query(members, within, responses -> answered(queryRound, responses));
    }

    /**
     * Returns the timeout for the next status query. It is doubled if a standby with a member key has just failed to
     * answer in time: on a busy machine, the TLS handshake alone can exceed the usual timeout on every attempt. Queries
     * of that standby keep the longer timeout for one ttl, because an election needs several answers in a row.
     */
    private Duration nextTimeout(List<Peers.Peer> members, ClusterView cluster, Settings settings) {
        List<NodeName> late = answers.answers().stream()
                .filter(answer -> timedOut && !answer.reachable() && !answer.down())
                .map(PeerAnswer::name)
                .toList();
        late.forEach(name -> missedNanos.put(name, answers.queriedNanos().orElseThrow()));
        missedNanos
                .entrySet()
                .removeIf(miss -> clock.monotonicNanos() - miss.getValue()
                                >= settings.ttl().toNanos()
                        || cluster.member(miss.getKey())
                                .filter(member -> member.isRunning() && !member.reportsPrimary())
                                .isEmpty());
        List<NodeName> slow = members.stream()
                .map(Peers.Peer::name)
                .filter(missedNanos::containsKey)
                .toList();
        Duration first = settings.memberTimeout();
        Duration limit = Collections.max(
                List.of(first.multipliedBy(2), settings.retryTimeout().dividedBy(2)));
        return slow.isEmpty()
                ? first
                : Collections.min(List.of(timeout.multipliedBy(Collections.disjoint(slow, late) ? 1 : 2), limit));
    }

    private void answered(long queryRound, List<PeerAnswer> responses) {
        synchronized (this) {
            if (queryRound != round) {
                return;
            }
            // A response's age counts from the start of the query, so allow for the query's duration. Cap that at the
            // timeout, because a longer duration means that this process was suspended.
            long took = Math.min(clock.monotonicNanos() - answers.queriedNanos().orElseThrow(), timeout.toNanos());
            timedOut = took >= timeout.toNanos() * 9 / 10;
            Duration maxAge = DECISION_TIME.plusNanos(Math.max(took, DECISION_TIME.toNanos()));
            answers = new PeerAnswers(answers.queriedNanos(), false, responses, maxAge);
        }
        waker.run();
    }
}
