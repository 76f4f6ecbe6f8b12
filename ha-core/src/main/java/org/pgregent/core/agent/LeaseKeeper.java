package org.pgregent.core.agent;

import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.model.LeaseView;
import org.pgregent.core.model.SafeTimes;
import org.pgregent.core.model.Settings;
import org.pgregent.core.model.WriteRight;
import org.pgregent.core.port.Clock;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.Lease;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * This node's one lease: granted when there is none, renewed when due. Its time always counts from before the request was
 * sent, and an answer that did not come changes nothing. Driven by the agent's thread; {@link #view} may be read by any.
 */
final class LeaseKeeper {

    private static final Logger LOG = LoggerFactory.getLogger(LeaseKeeper.class);

    private final Dcs dcs;
    private final Clock clock;
    private volatile LeaseView view = LeaseView.NONE;
    private Optional<Lease> lease = Optional.empty();
    private Optional<Lease> abandoned = Optional.empty();

    /**
     * Granted, and its first renewal got no answer. It may be a former process's, with the leader key on it, and a store that is
     * asked for another one with another ttl would end it: so it is renewed until the store tells whether it lives.
     */
    private Optional<Lease> unproven = Optional.empty();

    private Duration askedTtl = Duration.ZERO;

    /**
     * The ttl that the store refused as too long. A shorter lease is better than none, for without one no node would ever lead.
     */
    private Optional<Duration> refusedTtl = Optional.empty();

    private Duration workingTtl = Duration.ofSeconds(30);
    private boolean renewedInThisPass;

    /** After a failed {@link #replace}, the next attempt waits until then, so that it does not take every HA cycle. */
    private Optional<Long> replaceNotBefore = Optional.empty();

    /** The last decision was made before that was known. The next one has to see it, and not another lease in its place. */
    private boolean lossUnseen;

    LeaseKeeper(Dcs dcs, Clock clock) {
        this.dcs = dcs;
        this.clock = clock;
    }

    LeaseView view() {
        return view;
    }

    /** The same, with {@link LeaseView#outdated} set for these settings. */
    LeaseView view(Settings settings) {
        return new LeaseView(
                view.id(), view.times(), view.renewedNanos(), view.lost(), view.trouble(), isOutdated(settings));
    }

    private boolean isOutdated(Settings settings) {
        return lease.isPresent()
                && !askedTtl.equals(wantedTtl(settings))
                && replaceNotBefore.map(at -> clock.monotonicNanos() - at >= 0).orElse(true);
    }

    Optional<Lease> lease() {
        return lease;
    }

    /** Asked of the clock now, not of the time a decision was made. */
    boolean isOver() {
        return view.writeRight().isOverAt(clock.monotonicNanos());
    }

    /** Time left until the deadline less the stop margin, by the clock now; zero if none. */
    Duration left() {
        return view.writeRight().leftAt(clock.monotonicNanos());
    }

    boolean renewedInThisPass() {
        return renewedInThisPass;
    }

    /**
     * At the start of a pass. True if the lease was granted or renewed just now.
     *
     * @param keep a leader, or a node that may be writable, does not {@link #replace} its lease here, because the leader key has to move too
     * @param urgent renew even if the usual interval has not passed
     */
    boolean renewIfDue(Settings settings, boolean keep, boolean urgent, Duration timeout) {
        renewedInThisPass = false;
        if (lossUnseen) {
            lossUnseen = false;
            return false;
        }
        view = new LeaseView(view.id(), view.times(), view.renewedNanos(), false, view.trouble());
        if (!keep && isOutdated(settings)) {
            LOG.info(
                    "ttl is {} s now: getting another lease",
                    wantedTtl(settings).toSeconds());
            if (replace(settings, timeout)) {
                return true;
            }
        }
        Duration every = view.times()
                .map(times -> times.longestSleep(settings.loopWait(), settings.retryTimeout()))
                .orElse(settings.loopWait());
        boolean due = view.renewedNanos()
                .map(t0 -> clock.monotonicNanos() - t0 >= every.toNanos())
                .orElse(true);
        boolean renewed = (due || urgent) && renew(settings, timeout);
        lossUnseen = false;
        return renewed;
    }

    /**
     * Instead of {@link #renewIfDue}. At its end, when the guard has acted, the lease is revoked: ZooKeeper keeps a session as long as
     * its client lives.
     *
     * @return false, for nothing was renewed
     */
    boolean letEnd(Duration timeout) {
        renewedInThisPass = false;
        WriteRight right = view.writeRight();
        boolean ended = right.exists() && clock.monotonicNanos() - right.untilNanos() >= 0;
        if (lease.isPresent() && ended) {
            try {
                dcs.revoke(lease.get(), timeout);
                lease = Optional.empty();
                view = LeaseView.NONE;
            } catch (DcsException e) {
                return trouble(e.getMessage());
            }
        }
        return false;
    }

    /** Grants or renews now. True if the store confirmed it. */
    boolean renew(Settings settings, Duration timeout) {
        if (timeout.isZero()) {
            return trouble("no time was left in this pass");
        }
        long t0 = clock.monotonicNanos();
        try {
            if (lease.isEmpty()) {
                if (abandoned.isPresent()) {
                    dcs.revoke(abandoned.get(), timeout);
                    abandoned = Optional.empty();
                }
                if (unproven.isEmpty()) {
                    unproven = Optional.of(dcs.grant(wantedTtl(settings), timeout));
                }
                // What a former process had may come back with its own ttl, and the leader key may hang on it.
                askedTtl = unproven.get().ttl();
                return proven(unproven.get(), timeout);
            }
            if (dcs.renew(lease.get(), timeout)) {
                view = new LeaseView(view.id(), view.times(), Optional.of(t0), false, Optional.empty());
                renewedInThisPass = true;
                return true;
            }
            LOG.warn("lease {} is gone from the store", lease.get().id());
            gone();
            return false;
        } catch (DcsRefusedException e) {
            boolean refusedAsWritten = lease.isEmpty() && wantedTtl(settings).equals(settings.ttl());
            refusedTtl = refusedAsWritten ? Optional.of(settings.ttl()) : Optional.empty();
            return refusal(String.valueOf(e.getMessage()));
        } catch (DcsException e) {
            return trouble(e.getMessage());
        }
    }

    /** A refusal does not pass by itself, and reading may go on as usual: so it is logged, once. */
    private boolean refusal(String why) {
        if (!view.trouble().equals(Optional.of(why))) {
            LOG.warn("no lease can be had: {}", why);
        }
        return trouble(why);
    }

    private Duration wantedTtl(Settings settings) {
        Duration wanted = settings.ttl();
        return refusedTtl.equals(Optional.of(wanted)) && workingTtl.compareTo(wanted) < 0 ? workingTtl : wanted;
    }

    /**
     * Gets a lease with the configured ttl, and leaves the present one to expire with its keys. If the DCS grants none, the present
     * lease stays in use.
     */
    boolean replace(Settings settings, Duration timeout) {
        Duration wanted = wantedTtl(settings);
        try {
            replaceNotBefore = Optional.of(clock.monotonicNanos() + workingTtl.toNanos());
            unproven = Optional.of(dcs.grant(wanted, timeout));
            replaceNotBefore = Optional.empty();
            lease = Optional.empty();
            view = LeaseView.NONE;
            askedTtl = wanted;
            return proven(unproven.get(), timeout);
        } catch (DcsException e) {
            LOG.warn("A lease with ttl {} s could not be obtained: {}", wanted.toSeconds(), e.getMessage());
            return false;
        }
    }

    /** What was granted may be a former process's lease taken up again, so only a renewal tells how long it lasts. */
    private boolean proven(Lease fresh, Duration timeout) throws DcsException {
        long t0 = clock.monotonicNanos();
        boolean lives = dcs.renew(fresh, timeout);
        unproven = Optional.empty();
        if (!lives) {
            return trouble("the store granted lease " + fresh.id() + " and dropped it at once");
        }
        lease = Optional.of(fresh);
        workingTtl = fresh.ttl();
        renewedInThisPass = true;
        view = new LeaseView(
                Optional.of(fresh.id()),
                Optional.of(SafeTimes.of(fresh.safeTtl())),
                Optional.of(t0),
                false,
                Optional.empty());
        return true;
    }

    /** The store told with a conflict that the lease is gone. */
    void gone() {
        lossUnseen = true;
        lease = Optional.empty();
        view = new LeaseView(Optional.empty(), Optional.empty(), Optional.empty(), true, Optional.empty());
    }

    /** Given up by this node, whatever the store makes of it; it is revoked before the next one is granted. */
    void abandon() {
        abandoned = lease;
        lease = Optional.empty();
        view = LeaseView.NONE;
    }

    private boolean trouble(String why) {
        view = new LeaseView(view.id(), view.times(), view.renewedNanos(), false, Optional.ofNullable(why));
        return false;
    }
}
