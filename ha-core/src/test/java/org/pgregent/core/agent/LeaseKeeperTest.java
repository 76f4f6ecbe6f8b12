package org.pgregent.core.agent;

import static org.assertj.core.api.Assertions.assertThat;

import java.time.Duration;
import java.time.Instant;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Clock;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.Watch;
import org.pgregent.dcs.spi.WriteResult;
import org.pgregent.dcs.testkit.MemoryDcs;
import org.pgregent.dcs.testkit.MemoryDcsServer;

class LeaseKeeperTest {

    private long now = Duration.ofHours(1).toNanos();
    private Duration responseDelay = Duration.ZERO;
    private boolean responsesGetLost;
    private boolean renewalsGetLost;
    private boolean revocationsGetLost;
    private Duration longestTtl = Duration.ofHours(1);
    private Optional<Lease> previousLease = Optional.empty();

    private final Clock clock = new Clock() {
        @Override
        public long monotonicNanos() {
            return now;
        }

        @Override
        public Instant wall() {
            return Instant.EPOCH;
        }
    };
    private final MemoryDcsServer dcs = new MemoryDcsServer(() -> now, Duration.ofSeconds(1));
    private final LeaseKeeper keeper = new LeaseKeeper(new SlowDcs(), "/service/main", clock);
    private final Settings settings = settings(30);

    private static Settings settings(int ttl) {
        return Settings.from(new DynamicConfig(Map.of("ttl", ttl)), Duration.ofSeconds(20));
    }

    private boolean runCycle() {
        return keeper.renewIfDue(settings, false, false, () -> Duration.ofSeconds(3));
    }

    private void advanceSeconds(int seconds) {
        now += Duration.ofSeconds(seconds).toNanos();
    }

    @Test
    void theTtlCountsFromTheRequestNotFromTheResponse() {
        responseDelay = Duration.ofSeconds(2);
        long before = now;
        runCycle();

        LeaseView view = keeper.view();

        // Each DCS request takes 2 s here. The first renewal is sent after the grant has returned, so the ttl counts
        // from 2 s after the start, not from the renewal's response at 4 s.
        assertThat(view.renewedNanos()).contains(before + Duration.ofSeconds(2).toNanos());
        assertThat(view.writeRight().untilNanos())
                .isEqualTo(before + Duration.ofSeconds(2 + 30 - 1).toNanos());
    }

    @Test
    void aLostResponseDoesNotExtendTheLease() {
        runCycle();
        LeaseView before = keeper.view();
        advanceSeconds(10);
        responsesGetLost = true;

        assertThat(runCycle()).isFalse();

        assertThat(keeper.view().writeRight()).isEqualTo(before.writeRight());
        assertThat(keeper.view().lost()).isFalse();
        assertThat(keeper.view().error()).isPresent();
    }

    @Test
    void isRenewedOncePerLoopWait() {
        runCycle();
        advanceSeconds(9);
        assertThat(runCycle()).isFalse();
        advanceSeconds(1);
        assertThat(runCycle()).isTrue();
    }

    @Test
    void anExpiredLeaseIsReportedLostForOneCycleAndThenReplaced() {
        runCycle();
        String first = keeper.view().id().orElseThrow();
        advanceSeconds(31);

        runCycle();
        assertThat(keeper.view().lost()).isTrue();
        assertThat(keeper.view().isHeld()).isFalse();

        runCycle();
        assertThat(keeper.view().lost()).isFalse();
        assertThat(keeper.view().id()).isPresent().isNotEqualTo(Optional.of(first));
    }

    @Test
    void aTtlChangeReplacesTheLeaseExceptOnTheLeader() {
        runCycle();
        Optional<String> first = keeper.view().id();

        keeper.renewIfDue(settings(60), true, false, () -> Duration.ofSeconds(3));
        assertThat(keeper.view().id()).isEqualTo(first);

        keeper.renewIfDue(settings(60), false, false, () -> Duration.ofSeconds(3));
        assertThat(keeper.view().id()).isPresent().isNotEqualTo(first);
        assertThat(keeper.view().times().orElseThrow().safeTtl()).isEqualTo(Duration.ofSeconds(59));
    }

    @Test
    void aLeaseIsNotUsedWhileItsRevocationMayBePending() {
        runCycle();
        Optional<String> first = keeper.view().id();
        keeper.abandon();
        revocationsGetLost = true;
        assertThat(keeper.renewIfDue(settings(60), false, false, () -> Duration.ofSeconds(3)))
                .isFalse();
        assertThat(keeper.view().isHeld()).isFalse();

        revocationsGetLost = false;
        assertThat(keeper.renewIfDue(settings(60), false, false, () -> Duration.ofSeconds(3)))
                .isTrue();
        assertThat(keeper.view().id()).isPresent().isNotEqualTo(first);
    }

    /**
     * After an agent restart the configured ttl is 60 s, but the DCS still has the previous agent's 30 s lease. The new
     * agent must keep that lease, and count with 30 s, for as long as its PostgreSQL may be a primary.
     */
    @Test
    void anInheritedLeaseKeepsItsTtlWhileThisNodeMayBeWritable() throws DcsException {
        Lease old = dcs.grant(Duration.ofSeconds(30));
        previousLease = Optional.of(old);

        keeper.renewIfDue(settings(60), true, false, () -> Duration.ofSeconds(3));
        assertThat(keeper.view().id()).contains(old.id());
        assertThat(keeper.view().times().orElseThrow().safeTtl()).isEqualTo(Duration.ofSeconds(29));

        keeper.renewIfDue(settings(60), true, false, () -> Duration.ofSeconds(3));
        assertThat(keeper.view().id()).contains(old.id());

        keeper.renewIfDue(settings(60), false, false, () -> Duration.ofSeconds(3));
        assertThat(keeper.view().times().orElseThrow().safeTtl()).isEqualTo(Duration.ofSeconds(59));
    }

    /**
     * A restarted agent must keep the previous agent's lease even if its first renewal times out. Some DCSs allow only
     * one lease per node (a ZooKeeper session), so requesting a new lease would revoke the previous one and delete the
     * leader key that is attached to it.
     */
    @Test
    void anInheritedLeaseIsKeptIfItsFirstRenewalGetsNoResponse() throws DcsException {
        Lease old = dcs.grant(Duration.ofSeconds(30));
        previousLease = Optional.of(old);
        renewalsGetLost = true;

        assertThat(keeper.renewIfDue(settings(60), true, false, () -> Duration.ofSeconds(3)))
                .isFalse();
        assertThat(keeper.view().isHeld()).isFalse();

        renewalsGetLost = false;
        assertThat(keeper.renewIfDue(settings(60), true, false, () -> Duration.ofSeconds(3)))
                .isTrue();
        assertThat(keeper.view().id()).contains(old.id());
    }

    @Test
    void aLeaseThatExpiredBeforeItsFirstRenewalIsReplaced() {
        renewalsGetLost = true;
        runCycle();
        advanceSeconds(31);
        renewalsGetLost = false;

        assertThat(runCycle()).isFalse();
        assertThat(runCycle()).isTrue();
        assertThat(keeper.view().isHeld()).isTrue();
    }

    /**
     * An external ZooKeeper limits the session timeout, to 40 s by default. If a new ttl exceeds the limit, the agent
     * keeps the last accepted ttl, because without a lease no node could be leader.
     */
    @Test
    void keepsThePreviousTtlIfTheNewOneExceedsTheDcsLimit() {
        runCycle();
        Optional<String> taken = keeper.view().id();
        longestTtl = Duration.ofSeconds(40);

        for (int i = 0; i < 6; i++) {
            advanceSeconds(10);
            assertThat(keeper.renewIfDue(settings(60), false, false, () -> Duration.ofSeconds(3)))
                    .isTrue();
            assertThat(keeper.view().id()).isEqualTo(taken);
        }

        // A lost lease is replaced by a lease with the last accepted ttl.
        keeper.abandon();
        keeper.renewIfDue(settings(60), false, false, () -> Duration.ofSeconds(3));
        assertThat(keeper.view().error()).contains("no longer than PT40S");
        assertThat(keeper.renewIfDue(settings(60), false, false, () -> Duration.ofSeconds(3)))
                .isTrue();
        assertThat(keeper.view().times().orElseThrow().safeTtl()).isEqualTo(Duration.ofSeconds(29));

        advanceSeconds(10);
        keeper.renewIfDue(settings(35), false, false, () -> Duration.ofSeconds(3));
        assertThat(keeper.view().times().orElseThrow().safeTtl()).isEqualTo(Duration.ofSeconds(34));
    }

    /** A DCS client that can delay its responses, or fail a request with an unknown outcome. */
    private final class SlowDcs implements Dcs {
        private final Dcs memory = new MemoryDcs(dcs);

        private void answer() throws DcsException {
            now += responseDelay.toNanos();
            if (responsesGetLost) {
                throw new DcsIndeterminateException("no answer");
            }
        }

        @Override
        public Lease grant(Duration ttl, Duration timeout) throws DcsException {
            if (ttl.compareTo(longestTtl) > 0) {
                throw new DcsRefusedException("no longer than " + longestTtl);
            }
            Lease lease = previousLease.isPresent() ? previousLease.get() : memory.grant(ttl, timeout);
            previousLease = Optional.empty();
            answer();
            return lease;
        }

        @Override
        public boolean renew(Lease lease, Duration timeout) throws DcsException {
            boolean renewed = memory.renew(lease, timeout);
            answer();
            if (renewalsGetLost) {
                throw new DcsIndeterminateException("no answer");
            }
            return renewed;
        }

        @Override
        public DcsSnapshot readAll(String prefix, Duration timeout) throws DcsException {
            return memory.readAll(prefix, timeout);
        }

        @Override
        public WriteResult put(String key, byte[] value, Expect expect, Optional<Lease> lease, Duration timeout)
                throws DcsException {
            return memory.put(key, value, expect, lease, timeout);
        }

        @Override
        public WriteResult delete(String key, Expect expect, Duration timeout) throws DcsException {
            return memory.delete(key, expect, timeout);
        }

        @Override
        public void revoke(Lease lease, Duration timeout) throws DcsException {
            if (revocationsGetLost) {
                throw new DcsIndeterminateException("it may arrive later");
            }
            memory.revoke(lease, timeout);
        }

        @Override
        public Watch watch(Set<String> keys, Runnable hint) {
            return memory.watch(keys, hint);
        }

        @Override
        public void close() {
            memory.close();
        }
    }
}
