package org.pgregent.core.model;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assertions.assertTimeoutPreemptively;

import java.time.Duration;
import org.junit.jupiter.api.Test;

class ConversionsTest {

    @Test
    void integersAreReadAsPostgresReadsThem() {
        assertThat(Conversions.integer("10", "")).contains(10L);
        assertThat(Conversions.integer("0x1F", "")).contains(31L);
        assertThat(Conversions.integer("010", "")).contains(8L);
        assertThat(Conversions.integer("1.5", "")).contains(2L);
        assertThat(Conversions.integer("1GB", "kB")).contains(1L << 20);
        assertThat(Conversions.integer("128MB", "8kB")).contains(16384L);
        assertThat(Conversions.integer("30min", "s")).contains(1800L);
        assertThat(Conversions.integer("500ms", "s")).contains(0L);
    }

    @Test
    void unitsAreCaseSensitiveAndMustMatchTheBaseUnit() {
        assertThat(Conversions.integer("1gb", "kB")).isEmpty();
        assertThat(Conversions.integer("10MB", "")).isEmpty();
        assertThat(Conversions.integer("10s", "kB")).isEmpty();
        assertThat(Conversions.integer("many", "")).isEmpty();
    }

    /** {@code GET /replica?lag=} needs no authentication, so rejecting a huge value must not use much CPU time. */
    @Test
    void anOverlongNumberIsRejectedQuickly() {
        String endless = "1".repeat(3000) + " ".repeat(3000) + "!";
        assertTimeoutPreemptively(Duration.ofSeconds(10), () -> {
            assertThat(Conversions.integer(endless, "B")).isEmpty();
            assertThat(ScheduledTime.parse("2037-01-01T00:00" + " ".repeat(300_000) + "!"))
                    .isEmpty();
        });
    }

    @Test
    void parsesBooleanSpellings() {
        assertThat(Conversions.bool("YES")).contains(true);
        assertThat(Conversions.bool(0)).contains(false);
        assertThat(Conversions.bool("2")).isEmpty();
    }

    @Test
    void slotNamesAreWhatPostgresAllows() {
        assertThat(new NodeName("Pg-1.example").slotName()).isEqualTo("pg_1_example");
        assertThat(new NodeName("a b").slotName()).isEqualTo("au0032b");
        assertThat(new NodeName("x".repeat(70)).slotName()).hasSize(63);
    }

    @Test
    void lsnsUsePostgresFormat() {
        assertThat(Lsn.parse("1/5000060")).isEqualTo(new Lsn(0x1_0500_0060L));
        assertThat(new Lsn(83886080)).hasToString("0/5000000");
    }

    @Test
    void nofailoverOverridesFailoverPriority() {
        assertThat(new Tags(java.util.Map.of("nofailover", false, "failover_priority", 0)).noFailover())
                .isFalse();
        assertThat(new Tags(java.util.Map.of("failover_priority", 0)).noFailover())
                .isTrue();
        assertThat(new Tags(java.util.Map.of("nofailover", true, "failover_priority", 5)).failoverPriority())
                .isZero();
    }
}
