package org.pgregent.core.model;

import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.Optional;

/**
 * After an upgrade, one standby can keep the old PostgreSQL version so that the upgrade can be rolled back. This record
 * has the limits of time and of WAL at which that hold ends.
 *
 * @param start the position at which the new version began to write WAL
 * @param maxBytes how much WAL the standby's slot may retain
 * @param predictedRate the WAL rate in bytes per second, as predicted by the check before the upgrade
 */
public record Hold(Instant since, Instant until, Lsn start, long maxBytes, long predictedRate) {
    /**
     * For this long after an upgrade, the measured WAL rate is unreliable, so at least the predicted rate is assumed.
     */
    private static final Duration SETTLING_TIME = Duration.ofMinutes(15);

    /** Returns the hold that the key records, or empty if no standby keeps the old version. */
    public static Optional<Hold> of(GenerationKey key) {
        if (key.held().isEmpty() || key.generation().isEmpty()) {
            return Optional.empty();
        }
        GenerationKey.HeldStandby held = key.current().held().orElseThrow();
        Generation generation = key.generation().get();
        Lsn start = generation.start().position();
        return Optional.of(new Hold(
                Instant.ofEpochMilli(generation.id()),
                held.until(),
                start,
                held.untilPosition().bytes() - start.bytes(),
                key.request()
                        .hold()
                        .map(GenerationRequest.StandbyToHold::predictedRate)
                        .orElse(0L)));
    }

    public boolean hasReachedALimit(Instant now, Lsn position) {
        return now.isAfter(until) || written(position) > maxBytes;
    }

    /** Returns when the first of the two limits will be reached, if WAL is written as it has been so far. */
    public Instant expectedEnd(Instant now, Lsn position) {
        Duration age = Duration.between(since, now);
        long rate = age.compareTo(SETTLING_TIME) < 0
                ? Math.max(predictedRate, written(position) / SETTLING_TIME.toSeconds())
                : written(position) / age.toSeconds();
        Duration left = expectedDuration(Duration.between(now, until), maxBytes - written(position), rate);
        return now.plus(left).truncatedTo(ChronoUnit.SECONDS);
    }

    /** Returns for how long a hold with these limits lasts at this rate of WAL. */
    public static Duration expectedDuration(Duration maxTime, long maxBytes, long bytesPerSecond) {
        if (bytesPerSecond <= 0) {
            return maxTime;
        }
        Duration byWal = Duration.ofSeconds(Math.max(0, maxBytes) / bytesPerSecond);
        return byWal.compareTo(maxTime) < 0 ? byWal : maxTime;
    }

    /** Returns a phrase that begins with "until". */
    public String describeEnd(Instant now, Lsn position) {
        Instant expected = expectedEnd(now, position);
        return expected.isBefore(until)
                ? "until about %s, when its slot will have retained %s MB of WAL".formatted(expected, maxBytes >> 20)
                : "until %s, or for %s MB of WAL".formatted(until, maxBytes >> 20);
    }

    private long written(Lsn position) {
        return Math.max(0, position.bytes() - start.bytes());
    }
}
