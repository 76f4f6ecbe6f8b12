package org.pgregent.dcs.zookeeper;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalLong;
import java.util.Random;
import org.junit.jupiter.api.Test;

class SessionLivenessProofTest {

    private static final Duration TICK = Duration.ofMillis(1000);

    private final SessionLivenessProof proof = new SessionLivenessProof(TICK);

    private static long ms(long millis) {
        return Duration.ofMillis(millis).toNanos();
    }

    @Test
    void provesNothingAtFirst() {
        assertThat(proof.untilProofNanos(ms(0))).isPositive();
    }

    @Test
    void provesLivenessOnceTheFirstRequestMustHaveReachedTheLeader() {
        proof.answered(ms(0), ms(10));
        proof.answered(ms(500), ms(510));
        proof.answered(ms(1000), ms(1010));
        proof.answered(ms(1500), ms(1501));
        assertThat(proof.untilProofNanos(ms(1509))).isEqualTo(ms(1));
        assertThat(proof.untilProofNanos(ms(1510))).isZero();
    }

    @Test
    void connectingProvesLivenessOnlyWithinTheSlack() {
        assertThat(proof.isProvedByConnecting(OptionalLong.empty(), ms(0))).isFalse();
        assertThat(proof.isProvedByConnecting(OptionalLong.of(ms(100)), ms(2600)))
                .isTrue();
        assertThat(proof.isProvedByConnecting(OptionalLong.of(ms(100)), ms(2601)))
                .isFalse();
    }

    @Test
    void aGapBreaksTheChain() {
        proof.answered(ms(0), ms(10));
        proof.answered(ms(900), ms(910));
        proof.answered(ms(2000), ms(2010));
        assertThat(proof.untilProofNanos(ms(2100))).isEqualTo(ms(1410));
    }

    @Test
    void aSlowResponseBreaksTheChain() {
        proof.answered(ms(0), ms(10));
        proof.answered(ms(900), ms(1001));
        assertThat(proof.untilProofNanos(ms(1600))).isPositive();
    }

    @Test
    void aPauseOfThisProcessBreaksTheChain() {
        proof.answered(ms(0), ms(10));
        proof.answered(ms(800), ms(810));
        proof.answered(ms(1600), ms(1610));
        assertThat(proof.untilProofNanos(ms(1700))).isNotPositive();
        assertThat(proof.untilProofNanos(ms(20_000))).isPositive();
    }

    @Test
    void aNewConnectionResetsTheProof() {
        proof.answered(ms(0), ms(10));
        proof.answered(ms(900), ms(910));
        proof.answered(ms(1600), ms(1610));
        proof.reset();
        assertThat(proof.untilProofNanos(ms(1700))).isPositive();
    }

    /**
     * Tests SessionLivenessProof against a randomized model in which the ZooKeeper leader, which decides when sessions
     * expire, learns of each client request up to 1.5 ticks late. Whenever SessionLivenessProof reports the session as
     * alive, the newest request known to the leader must be no older than {@code slack(TICK)}, the safety margin that
     * is subtracted from the lease's TTL.
     */
    @Test
    void aProvenRenewalHoldsOnTheZooKeeperLeader() {
        Random random = new Random(7);
        int proofs = 0;
        for (int run = 0; run < 200; run++) {
            SessionLivenessProof candidate = new SessionLivenessProof(TICK);
            ArrayDeque<long[]> inFlight = new ArrayDeque<>();
            long known = Long.MIN_VALUE;
            long now = ms(1);
            for (int step = 0; step < 300; step++) {
                now += ms(random.nextInt(random.nextInt(20) == 0 ? 3000 : 400));
                long sent = now;
                now += ms(random.nextInt(random.nextInt(20) == 0 ? 1500 : 50));
                long arrived = sent + (long) (random.nextDouble() * (now - sent));
                inFlight.add(new long[] {arrived, arrived + (long) (random.nextDouble() * ms(1500))});
                candidate.answered(sent, now);
                now += ms(random.nextInt(300));
                long checked = now;
                if (candidate.untilProofNanos(checked) <= 0) {
                    proofs++;
                    for (long[] heartbeat : inFlight) {
                        if (heartbeat[1] <= checked) {
                            known = Math.max(known, heartbeat[0]);
                        }
                    }
                    assertThat(checked - known)
                            .isLessThanOrEqualTo(
                                    SessionLivenessProof.slack(TICK).toNanos());
                }
            }
        }
        assertThat(proofs).isGreaterThan(1000);
    }

    @Test
    void everySecondHeartbeatIsLeftOutOnlyWhileAllArePrompt() {
        long beat = Duration.ofMillis(100).toNanos();
        SessionLivenessProof series = new SessionLivenessProof(Duration.ofMillis(400));
        List<Boolean> skipped = new ArrayList<>();
        for (int count = 0; count < 500; count++) {
            skipped.add(series.maySkip(count * beat));
            if (!skipped.get(count)) {
                series.answered(count * beat, count * beat + (count == 400 ? beat * 3 / 2 : 0));
            }
        }
        assertThat(skipped.subList(0, 300)).containsOnly(false);
        assertThat(skipped.subList(396, 400)).containsExactly(false, true, false, true);
        assertThat(skipped.subList(400, 500)).containsOnly(false);
        assertThat(series.untilProofNanos(500 * beat)).isNegative();
    }
}
