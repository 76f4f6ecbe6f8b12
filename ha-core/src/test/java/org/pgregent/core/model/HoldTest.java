package org.pgregent.core.model;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import org.junit.jupiter.api.Test;

/** A quarter of a disk of 28 GB is allowed, and archive_timeout begins a segment of 16 MB every minute. */
class HoldTest {
    private static final Instant START = Instant.parse("2030-01-01T00:00:00Z");
    private static final Hold HOLD =
            new Hold(START, START.plus(Duration.ofDays(1)), Lsn.ZERO, 7L << 30, (16 << 20) / 60);

    @Test
    void thePredictedRateCountsAtFirst() {
        assertThat(HOLD.describeEnd(START, Lsn.ZERO)).startsWith("until about 2030-01-01T07:28");
    }

    @Test
    void theMeasuredRateCountsLater() {
        Instant later = START.plus(Duration.ofHours(1));
        assertThat(HOLD.describeEnd(later, new Lsn(7L << 29))).startsWith("until about 2030-01-01T02:00");
        assertThat(HOLD.describeEnd(later, Lsn.ZERO)).startsWith("until 2030-01-02T00:00:00Z");
    }
}
