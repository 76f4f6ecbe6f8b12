package org.pgregent.core.model;

import static java.util.Objects.requireNonNull;

import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * What the other members said of themselves when last asked.
 *
 * @param askedNanos when the asking began, on the monotonic clock; empty if never
 * @param pending an asking is under way
 * @param maxAge for how long the answers are valid, counted from {@code askedNanos}
 */
public record PeerAnswers(Optional<Long> askedNanos, boolean pending, List<PeerAnswer> answers, Duration maxAge) {

    /** The usual {@code maxAge}. It is longer only by the time that a slow member needed. */
    public static final Duration MAX_AGE = Duration.ofSeconds(2);

    public static final PeerAnswers NONE = new PeerAnswers(Optional.empty(), false, List.of());

    public PeerAnswers {
        requireNonNull(askedNanos, "askedNanos");
        answers = List.copyOf(answers);
    }

    public PeerAnswers(Optional<Long> askedNanos, boolean pending, List<PeerAnswer> answers) {
        this(askedNanos, pending, answers, MAX_AGE);
    }

    /** Asked after the given moment and not older than {@code maxAge}. */
    public boolean countFor(long askedAfterNanos, Now now) {
        return !pending
                && askedNanos.isPresent()
                && askedNanos.get() - askedAfterNanos >= 0
                && now.since(askedNanos.get()).compareTo(maxAge) <= 0;
    }

    /**
     * The answers to a query that began after the given moment, of any age up to {@code most}. For a leader whose PostgreSQL hangs: each of
     * its HA cycles waits for that server, so the answers are always seconds old. The members check again before one of them leads.
     */
    public List<PeerAnswer> since(long askedAfterNanos, Now now, Duration most) {
        boolean recent = askedNanos
                .filter(asked ->
                        asked - askedAfterNanos >= 0 && now.since(asked).compareTo(most) <= 0)
                .isPresent();
        return recent ? answers : List.of();
    }

    /**
     * One member's answer.
     *
     * @param reachable false: nothing is known of its PostgreSQL, but for {@code down}
     * @param writable it is a primary, not in recovery
     * @param position the most it has received or replayed
     * @param down its agent says that its PostgreSQL does not run
     * @param abstains it may have confirmed commits beyond its position, so it gives no vote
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
            boolean abstains) {

        public static PeerAnswer unreachable(NodeName name) {
            return new PeerAnswer(
                    name, false, false, Optional.empty(), Optional.empty(), Tags.NONE, false, false, false);
        }

        /** Its agent answers, and says that no PostgreSQL runs there. */
        public static PeerAnswer down(NodeName name) {
            return new PeerAnswer(
                    name, false, false, Optional.empty(), Optional.empty(), Tags.NONE, false, true, false);
        }
    }
}
