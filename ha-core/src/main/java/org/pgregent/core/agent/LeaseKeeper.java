package org.pgregent.core.agent;

import java.time.Duration;
import java.util.Optional;
import java.util.function.Supplier;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.WriteRight;
import org.pgregent.core.port.Clock;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.pgregent.dcs.spi.Lease;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Obtains and renews this node's DCS lease. The lease time always counts from before the request was sent, and an
 * unanswered request does not change it. Used by the HA loop thread; only {@link #view} may be read by other threads.
 */
final class LeaseKeeper {

    private static final Logger LOG = LoggerFactory.getLogger(LeaseKeeper.class);

    private final Dcs dcs;
    private final String basePath;
    private final Clock clock;
    private volatile LeaseView view = LeaseView.NONE;
    private Optional<Lease> lease = Optional.empty();
    private Optional<Lease> abandoned = Optional.empty();

    /**
     * A granted lease that must be renewed once before use. A failed renewal is retried with the same lease: it may be
     * the previous agent's lease and hold the leader key, and requesting another lease could revoke it.
     */
    private Optional<Lease> unconfirmed = Optional.empty();

    private Duration requestedTtl = Duration.ZERO;

    /** The ttl that the DCS refused as too long, if any. The agent then requests a shorter lease instead. */
    private Optional<Duration> refusedTtl = Optional.empty();

    private Duration workingTtl = Duration.ofSeconds(30);
    private boolean renewedInThisCycle;
    private Optional<DcsSnapshot> keys = Optional.empty();

    /** The earliest time to retry a failed {@link #replace}, so that the attempt is not repeated in every HA cycle. */
    private Optional<Long> replaceNotBefore = Optional.empty();

    /** True if the lease was lost and the HA rules have not seen that yet. No new lease is requested meanwhile. */
    private boolean lossUnseen;

    LeaseKeeper(Dcs dcs, String basePath, Clock clock) {
        this.dcs = dcs;
        this.basePath = basePath;
        this.clock = clock;
    }

    LeaseView view() {
        return view;
    }

    LeaseView view(Settings settings) {
        return new LeaseView(
                view.id(), view.times(), view.renewedNanos(), view.lost(), view.error(), isOutdated(settings));
    }

    private boolean isOutdated(Settings settings) {
        return lease.isPresent()
                && !requestedTtl.equals(wantedTtl(settings))
                && replaceNotBefore.map(at -> clock.monotonicNanos() - at >= 0).orElse(true);
    }

    Optional<Lease> lease() {
        return lease;
    }

    /** Whether the lease no longer permits writes, judged by the current time and not that of the last decision. */
    boolean isExpired() {
        return view.writeRight().isOverAt(clock.monotonicNanos());
    }

    /** Returns the time until PostgreSQL must begin to stop (lease expiry minus the stop margin), at least zero. */
    Duration left() {
        return view.writeRight().leftAt(clock.monotonicNanos());
    }

    boolean renewedInThisCycle() {
        return renewedInThisCycle;
    }

    /** Returns the cluster's keys if the DCS has read them to confirm this HA cycle's renewal. */
    Optional<DcsSnapshot> keysOfRenewal() {
        return keys.filter(any -> renewedInThisCycle);
    }

    boolean isRenewalDue(Settings settings) {
        return view.isRenewalDue(settings, clock.monotonicNanos());
    }

    /**
     * Renews the lease if that is due or {@code urgent}, and returns true on success. If ttl has changed, requests a
     * new lease instead, unless {@code keep} is set because this node holds the leader key or may accept writes.
     */
    boolean renewIfDue(Settings settings, boolean keep, boolean urgent, Supplier<Duration> timeout) {
        renewedInThisCycle = false;
        if (lossUnseen) {
            lossUnseen = false;
            return false;
        }
        view = new LeaseView(view.id(), view.times(), view.renewedNanos(), false, view.error());
        if (!keep && isOutdated(settings)) {
            LOG.info(
                    "The ttl has changed to {} s; requesting a new lease",
                    wantedTtl(settings).toSeconds());
            if (replace(settings, timeout)) {
                return true;
            }
        }
        boolean renewed = (urgent || isRenewalDue(settings)) && renew(settings, timeout);
        lossUnseen = false;
        return renewed;
    }

    /**
     * Skips the renewal so that the lease expires; always returns false (not renewed). Once the lease time is over and
     * the guard has killed PostgreSQL, revokes the lease, since the ZooKeeper client would keep its session alive.
     */
    boolean letExpire(Duration timeout) {
        renewedInThisCycle = false;
        WriteRight right = view.writeRight();
        boolean expired = right.exists() && clock.monotonicNanos() - right.untilNanos() >= 0;
        if (lease.isPresent() && expired) {
            try {
                dcs.revoke(lease.get(), timeout);
                lease = Optional.empty();
                view = LeaseView.NONE;
            } catch (DcsException e) {
                return recordFailure(e.getMessage());
            }
        }
        return false;
    }

    /**
     * Renews the lease, or obtains one if there is none. Returns true if the DCS confirmed it. A new lease takes up to
     * three requests, and each gets its own timeout, so that together they cannot outlast the HA cycle.
     */
    boolean renew(Settings settings, Supplier<Duration> timeout) {
        if (timeout.get().isZero()) {
            return recordFailure("no time was left in this HA cycle to renew the lease");
        }
        long t0 = clock.monotonicNanos();
        try {
            if (lease.isEmpty()) {
                if (abandoned.isPresent()) {
                    dcs.revoke(abandoned.get(), timeout.get());
                    abandoned = Optional.empty();
                }
                if (unconfirmed.isEmpty()) {
                    unconfirmed = Optional.of(dcs.grant(wantedTtl(settings), timeout.get()));
                }
                // Record the ttl actually granted: the DCS may have returned the previous agent's lease, with its old
                // ttl.
                requestedTtl = unconfirmed.get().ttl();
                return confirmByRenewal(unconfirmed.get(), timeout);
            }
            // After a failure, send the smallest request, because the lease may be renewable although the keys cannot
            // be read.
            Dcs.Renewal renewal = view.error().isEmpty()
                    ? dcs.renewAndRead(lease.get(), basePath, timeout.get())
                    : new Dcs.Renewal(dcs.renew(lease.get(), timeout.get()), Optional.empty());
            keys = renewal.keys();
            if (renewal.renewed()) {
                view = new LeaseView(view.id(), view.times(), Optional.of(t0), false, Optional.empty());
                renewedInThisCycle = true;
                return true;
            }
            LOG.warn(
                    "Lease {} no longer exists in the DCS; a new one will be requested",
                    lease.get().id());
            markLost();
            return false;
        } catch (DcsRefusedException e) {
            boolean refusedAsWritten = lease.isEmpty() && wantedTtl(settings).equals(settings.ttl());
            refusedTtl = refusedAsWritten ? Optional.of(settings.ttl()) : Optional.empty();
            return recordRefusal(String.valueOf(e.getMessage()));
        } catch (DcsException e) {
            return recordFailure(e.getMessage());
        }
    }

    /** Logs once that the DCS refuses to grant a lease. Reads may still work, so this could go unnoticed. */
    private boolean recordRefusal(String why) {
        if (!view.error().equals(Optional.of(why))) {
            LOG.warn("The DCS refused to grant a lease, which this node needs to be the leader: {}", why);
        }
        return recordFailure(why);
    }

    private Duration wantedTtl(Settings settings) {
        Duration wanted = settings.ttl();
        return refusedTtl.equals(Optional.of(wanted)) && workingTtl.compareTo(wanted) < 0 ? workingTtl : wanted;
    }

    /** Switches to a new lease with the configured ttl if the DCS grants one. The old one expires with its keys. */
    boolean replace(Settings settings, Supplier<Duration> timeout) {
        Duration wanted = wantedTtl(settings);
        try {
            replaceNotBefore = Optional.of(clock.monotonicNanos() + workingTtl.toNanos());
            unconfirmed = Optional.of(dcs.grant(wanted, timeout.get()));
            replaceNotBefore = Optional.empty();
            lease = Optional.empty();
            view = LeaseView.NONE;
            requestedTtl = wanted;
            return confirmByRenewal(unconfirmed.get(), timeout);
        } catch (DcsException e) {
            LOG.warn(
                    "A lease with the new ttl of {} s could not be obtained; retrying later: {}",
                    wanted.toSeconds(),
                    e.getMessage());
            return false;
        }
    }

    /** Renews a granted lease before use: it may be the previous agent's lease, whose remaining time is unknown. */
    private boolean confirmByRenewal(Lease granted, Supplier<Duration> timeout) throws DcsException {
        long t0 = clock.monotonicNanos();
        boolean alive = dcs.renew(granted, timeout.get());
        unconfirmed = Optional.empty();
        if (!alive) {
            return recordFailure("the DCS granted lease " + granted.id() + ", but it was gone at the first renewal");
        }
        lease = Optional.of(granted);
        workingTtl = granted.ttl();
        keys = Optional.empty();
        renewedInThisCycle = true;
        view = new LeaseView(
                Optional.of(granted.id()),
                Optional.of(SafeTimes.of(granted.safeTtl())),
                Optional.of(t0),
                false,
                Optional.empty());
        return true;
    }

    void markLost() {
        lossUnseen = true;
        lease = Optional.empty();
        view = new LeaseView(Optional.empty(), Optional.empty(), Optional.empty(), true, Optional.empty());
    }

    /** Stops using the lease, even if it is still valid. It is revoked before the next lease is requested. */
    void abandon() {
        abandoned = lease;
        lease = Optional.empty();
        view = LeaseView.NONE;
    }

    private boolean recordFailure(String why) {
        view = new LeaseView(view.id(), view.times(), view.renewedNanos(), false, Optional.ofNullable(why));
        return false;
    }
}
