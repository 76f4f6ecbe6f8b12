package org.pgregent.core.model;

import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The result of this node's last POST /failsafe requests, and its own promises to primaries not to promote. */
public record FailsafeView(Optional<Round> round, List<Acceptance> acceptances) {

    public static final FailsafeView NONE = new FailsafeView(Optional.empty(), List.of());

    public FailsafeView {
        acceptances = List.copyOf(acceptances);
    }

    /**
     * The result of sending {@code POST /failsafe} to all other members. {@code beganNanos} precedes the first request,
     * and {@code accepted} has the answer of each member that accepted.
     */
    public record Round(long beganNanos, Map<String, Answer> accepted) {}

    /** How long an accepting member promises not to promote, and its WAL position if it knows one. */
    public record Answer(Duration binds, Optional<Lsn> position) {}

    /** This node's promise to a primary, made by answering "Accepted", not to promote before {@code untilNanos}. */
    public record Acceptance(NodeName primary, long atNanos, long untilNanos, Map<String, Lsn> slots) {}
}
