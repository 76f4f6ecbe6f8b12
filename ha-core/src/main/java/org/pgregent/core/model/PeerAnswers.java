package org.pgregent.core.model;

import java.time.Duration;
import java.util.List;
import java.util.Optional;

/** The other members' responses to the last status query, valid for {@code maxAge} after the query began. */
public record PeerAnswers(Optional<Long> queriedNanos, boolean pending, List<PeerAnswer> answers, Duration maxAge) {

    /** The default {@code maxAge}. It is longer only for a query that had to wait for a slow member. */
    public static final Duration MAX_AGE = Duration.ofSeconds(2);

    public static final PeerAnswers NONE = new PeerAnswers(Optional.empty(), false, List.of());

    public PeerAnswers {
        answers = List.copyOf(answers);
    }

    public PeerAnswers(Optional<Long> queriedNanos, boolean pending, List<PeerAnswer> answers) {
        this(queriedNanos, pending, answers, MAX_AGE);
    }

    public boolean areFresh(long queriedAfterNanos, Now now) {
        return !pending
                && queriedNanos.isPresent()
                && queriedNanos.get() - queriedAfterNanos >= 0
                && now.since(queriedNanos.get()).compareTo(maxAge) <= 0;
    }

    /**
     * Returns the members' responses if the query began after the given time and is not older than {@code ageLimit}. A
     * leader whose PostgreSQL hangs passes a limit above {@code maxAge}, because each of its HA cycles blocks for
     * seconds. Older responses are safe here, because the members query each other again before one becomes leader.
     */
    public List<PeerAnswer> since(long queriedAfterNanos, Now now, Duration ageLimit) {
        boolean recent = queriedNanos
                .filter(queried ->
                        queried - queriedAfterNanos >= 0 && now.since(queried).compareTo(ageLimit) <= 0)
                .isPresent();
        return recent ? answers : List.of();
    }

    /**
     * One member's response to a status query.
     *
     * @param reachable if false, nothing is known about the member's PostgreSQL except {@code down}
     * @param down whether the member's agent reports that PostgreSQL is not running
     * @param abstains the member may have confirmed commits beyond its reported LSN, so it has no vote in elections
     * @param obstacle why the member cannot be promoted, if it says so
     */
    public record PeerAnswer(
            NodeName name,
            boolean reachable,
            boolean writable,
            Optional<Lsn> position,
            Optional<Timeline> timeline,
            Tags tags,
            boolean watchdogFailed,
            boolean down,
            boolean abstains,
            Optional<String> obstacle) {

        public PeerAnswer(
                NodeName name,
                boolean reachable,
                boolean writable,
                Optional<Lsn> position,
                Optional<Timeline> timeline,
                Tags tags,
                boolean watchdogFailed,
                boolean down,
                boolean abstains) {
            this(name, reachable, writable, position, timeline, tags, watchdogFailed, down, abstains, Optional.empty());
        }

        public Optional<WalEnd> walEnd() {
            return WalEnd.of(timeline, position);
        }

        public static PeerAnswer unreachable(NodeName name) {
            return new PeerAnswer(
                    name, false, false, Optional.empty(), Optional.empty(), Tags.NONE, false, false, false);
        }

        public static PeerAnswer down(NodeName name) {
            return new PeerAnswer(
                    name, false, false, Optional.empty(), Optional.empty(), Tags.NONE, false, true, false);
        }
    }
}
