package org.pgregent.core.model;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * What came of {@code POST /failsafe}, sent and received.
 *
 * @param round the last round that this node began as primary, once it has ended
 * @param acceptances those that bind this node now, one for each primary that asked
 */
public record FailsafeView(Optional<Round> round, List<Acceptance> acceptances) {

    public static final FailsafeView NONE = new FailsafeView(Optional.empty(), List.of());

    public FailsafeView {
        acceptances = List.copyOf(acceptances);
    }

    /**
     * One request to every other member in the failsafe key.
     *
     * @param beganNanos before the first request was sent
     * @param accepted for each member that accepted, for how long it is bound
     */
    public record Round(long beganNanos, Map<String, Duration> accepted) {}

    /**
     * This node answered "Accepted", and does not become primary before {@code untilNanos}.
     *
     * @param atNanos when it last answered so
     * @param slots the positions of that primary's replication slots
     */
    public record Acceptance(NodeName primary, long atNanos, long untilNanos, Map<String, Lsn> slots) {}
}
