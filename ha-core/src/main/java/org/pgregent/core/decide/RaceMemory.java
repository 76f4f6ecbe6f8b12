package org.pgregent.core.decide;

import java.time.Duration;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.PeerAnswers;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.model.Versioned;

/**
 * The state that affects the next leader election.
 *
 * @param noRaceUntil until when this node stays out of elections, because it gave up leadership
 * @param acquiredForRequest the version of the /failover request for which this node acquired the leader key
 * @param followed the node that PostgreSQL was following when this agent started; relevant until a leader is seen
 * @param elected whether this agent has acquired the leader key, or has had the leader's role, since another node led.
 *     A key that names this node otherwise is from before a restart of the agent, or from a snapshot of the DCS
 * @param asked the last status query of the leader and of each known member without a member key
 */
public record RaceMemory(
        Optional<Long> noRaceUntil,
        Optional<String> acquiredForRequest,
        Optional<Received> received,
        Optional<NodeName> followed,
        boolean elected,
        Map<NodeName, Asked> asked)
        implements Memory.Part {

    static final RaceMemory NONE =
            new RaceMemory(Optional.empty(), Optional.empty(), Optional.empty(), Optional.empty(), false, Map.of());

    private static final Duration SHORT_TTL = Duration.ofSeconds(15);

    public record Asked(long nanos, boolean silent) {}

    /** This node's latest WAL position, and when it was first seen. */
    public record Received(Lsn position, long sinceNanos) {}

    RaceMemory updated(Situation s) {
        Optional<String> requestVersion = s.request().map(Versioned::version);
        boolean staysElected = elected && !s.anotherLeads();
        boolean isActiveLeader = s.iLead() && s.isInLeadersRole();
        return new RaceMemory(
                // Stop staying out of elections as soon as another node has become leader.
                noRaceUntil.filter(until -> !s.anotherLeads()),
                acquiredForRequest.filter(
                        version -> !s.cluster().reachable() || requestVersion.equals(Optional.of(version))),
                hasNewPosition(s)
                        ? s.postgres()
                                .wal()
                                .position()
                                .map(at -> new Received(at, s.now().monotonicNanos()))
                        : received,
                followed.or(() -> followedAtFirst(s)),
                staysElected || isActiveLeader,
                asked(s));
    }

    private Map<NodeName, Asked> asked(Situation s) {
        Map<NodeName, Asked> next = new TreeMap<>(asked);
        PeerAnswers peers = s.node().peers();
        peers.answers()
                .forEach(answer -> next.put(
                        answer.name(),
                        new Asked(peers.queriedNanos().orElseThrow(), !answer.reachable() && !answer.down())));
        boolean leaderIsAlive = s.postgres().isStreaming() && (hasNewPosition(s) || !streamOutlastsLease(s));
        next.keySet()
                .removeIf(name ->
                        s.cluster().member(name).isPresent() && (!s.cluster().isLeader(name) || leaderIsAlive));
        return next;
    }

    /** Whether a lost leader's key may expire before TCP has closed the replication connection to that leader. */
    public static boolean streamOutlastsLease(Situation s) {
        return s.settings().ttl().compareTo(SHORT_TTL) < 0;
    }

    RaceMemory elected(boolean is) {
        return new RaceMemory(noRaceUntil, acquiredForRequest, received, followed, is, asked);
    }

    boolean hasNewPosition(Situation s) {
        Optional<Lsn> position = s.postgres().wal().position();
        return position.isPresent() && !position.equals(received.map(Received::position));
    }

    /** Returns this standby's upstream at agent start, before a start without a leader clears primary_conninfo. */
    private static Optional<NodeName> followedAtFirst(Situation s) {
        return s.nobodyLeads() && s.memory().dcs().lastLeader().isEmpty()
                ? s.postgres()
                        .upstream()
                        .filter(upstream -> s.postgres().standbySignal())
                        .map(Upstream::name)
                : Optional.empty();
    }

    public RaceMemory noRaceUntil(long nanos) {
        return new RaceMemory(Optional.of(nanos), acquiredForRequest, received, followed, elected, asked);
    }

    public RaceMemory acquiredForRequest(Optional<String> version) {
        return new RaceMemory(noRaceUntil, version, received, followed, elected, asked);
    }
}
