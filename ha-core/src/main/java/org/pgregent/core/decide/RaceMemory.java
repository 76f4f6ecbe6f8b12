package org.pgregent.core.decide;

import java.util.Optional;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.NodeName;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.model.Versioned;

/**
 * What counts in the next race for the leader key.
 *
 * @param noRaceUntil this node gave up the lead, and lets others race first until then
 * @param tookFor the version of the order for which this node took the leader key
 * @param received the end of this node's WAL, and since when it is there
 * @param followed which node PostgreSQL followed when this agent began, until a leader is seen
 */
public record RaceMemory(
        Optional<Long> noRaceUntil, Optional<String> tookFor, Optional<Received> received, Optional<NodeName> followed)
        implements Memory.Part {

    static final RaceMemory NONE =
            new RaceMemory(Optional.empty(), Optional.empty(), Optional.empty(), Optional.empty());

    /** A position that was the latest at the last look. */
    public record Received(Lsn position, long sinceNanos) {}

    RaceMemory updated(Situation s) {
        Optional<String> order = s.request().map(Versioned::version);
        return new RaceMemory(
                // Another node has led since, which is why this one held back.
                noRaceUntil.filter(until -> !s.anotherLeads()),
                tookFor.filter(version -> !s.cluster().reachable() || order.equals(Optional.of(version))),
                hasNewPosition(s)
                        ? s.postgres()
                                .wal()
                                .position()
                                .map(at -> new Received(at, s.now().monotonicNanos()))
                        : received,
                followed.or(() -> followedAtFirst(s)));
    }

    /** This node's WAL ends elsewhere than at the last decision. */
    boolean hasNewPosition(Situation s) {
        Optional<Lsn> position = s.postgres().wal().position();
        return position.isPresent() && !position.equals(received.map(Received::position));
    }

    /** PostgreSQL's files forget which node it followed when it is started without a leader. */
    private static Optional<NodeName> followedAtFirst(Situation s) {
        return s.nobodyLeads() && s.memory().store().lastLeader().isEmpty()
                ? s.postgres()
                        .upstream()
                        .filter(upstream -> s.postgres().standbySignal())
                        .map(Upstream::name)
                : Optional.empty();
    }

    public RaceMemory noRaceUntil(long nanos) {
        return new RaceMemory(Optional.of(nanos), tookFor, received, followed);
    }

    public RaceMemory tookFor(Optional<String> version) {
        return new RaceMemory(noRaceUntil, version, received, followed);
    }
}
