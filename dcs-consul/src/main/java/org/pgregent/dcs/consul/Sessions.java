package org.pgregent.dcs.consul;

import com.ecwid.consul.v1.ConsistencyMode;
import com.ecwid.consul.v1.QueryParams;
import com.ecwid.consul.v1.session.model.NewSession;
import com.ecwid.consul.v1.session.model.Session;
import java.math.BigDecimal;
import java.math.RoundingMode;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsIndeterminateException;
import org.pgregent.dcs.spi.DcsRefusedException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Lease;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Implements leases as Consul sessions. Consul keeps a session for twice the session's TTL, so a 30 s lease is a
 * session with a TTL of 15 s. Only the first 15 s are guaranteed; the rest is reported as {@link Lease#slack}. Consul
 * does not replicate renewals, so each renewal starts with a consistent read, which a deposed Consul leader cannot
 * answer. See ADR 8 for the proof.
 */
final class Sessions {

    private static final Logger LOG = LoggerFactory.getLogger(Sessions.class);

    /** A session of this process; {@code sinceNanos} is the time just before its last confirmed renewal was sent. */
    private record HeldSession(Duration sessionTtl, long sinceNanos) {

        /** Whether the last renewal is over 1.5 session TTLs old, too close to Consul's expiry at 2 TTLs. */
        boolean isOverdue(long nowNanos) {
            return nowNanos - sinceNanos > sessionTtl.toNanos() * 3 / 2;
        }
    }

    private final ConsulHttp http;
    private final ConsulSettings settings;
    private final Map<String, HeldSession> heldSessions = new ConcurrentHashMap<>();

    Sessions(ConsulHttp http, ConsulSettings settings) {
        this.http = http;
        this.settings = settings;
    }

    Lease grant(String name, Duration ttl, DcsDeadline deadline) throws DcsException {
        Duration sessionTtl = Duration.ofMillis((ttl.toMillis() + 1) / 2);
        NewSession session = new NewSession();
        session.setName(name);
        session.setTtl(inSeconds(sessionTtl));
        session.setBehavior(Session.Behavior.DELETE);
        session.setLockDelay(0);
        // Ignore the consul.checks setting: a failed health check would delete the leader key of a running primary.
        session.setChecks(List.of());
        long before = System.nanoTime();
        String id;
        try {
            id = http.call(client -> client.sessionCreate(session, inDatacenter()), deadline)
                    .getValue();
        } catch (DcsException e) {
            throw explainTtlError(e, sessionTtl, ttl);
        }
        if (id == null) {
            throw new DcsIndeterminateException("Consul's response to creating a session contains no session ID");
        }
        heldSessions.put(id, new HeldSession(sessionTtl, before));
        return new Lease(id, sessionTtl.multipliedBy(2), sessionTtl);
    }

    private DcsException explainTtlError(DcsException failure, Duration sessionTtl, Duration ttl) {
        String text = String.valueOf(failure.getMessage());
        if (text.contains("Invalid Session TTL")) {
            return new DcsRefusedException(
                    "Consul at " + settings.address() + " refused a session TTL of " + inSeconds(sessionTtl)
                            + ", which is half of ttl " + inSeconds(ttl) + " (" + text
                            + "); raise ttl to twice the Consul servers' session_ttl_min (10s by default), or lower"
                            + " session_ttl_min on all servers",
                    failure);
        }
        return failure;
    }

    /** Formats a duration in seconds for Consul's API, such as {@code 15.0s}. */
    static String inSeconds(Duration duration) {
        BigDecimal seconds = BigDecimal.valueOf(duration.toMillis(), 3).stripTrailingZeros();
        return (seconds.scale() < 1 ? seconds.setScale(1, RoundingMode.UNNECESSARY) : seconds).toPlainString() + "s";
    }

    boolean renew(Lease lease, DcsDeadline deadline) throws DcsException {
        long before = System.nanoTime();
        if (!exists(lease, deadline)) {
            return false;
        }
        if (isOverdue(lease)) {
            return revokeOverdue(lease, deadline);
        }
        Session renewed = http.call(client -> client.renewSession(lease.id(), inDatacenter()), deadline)
                .getValue();
        if (renewed == null) {
            // A newly elected Consul leader may not know the session yet, so confirm with a consistent read.
            if (!exists(lease, deadline)) {
                return false;
            }
            throw new DcsUnavailableException("Consul did not renew session " + lease.id()
                    + " although it exists; the Consul leader may have just changed");
        }
        HeldSession previous = heldSessions.get(lease.id());
        if (previous == null || isOverdue(lease)) {
            return revokeOverdue(lease, deadline);
        }
        heldSessions.put(lease.id(), new HeldSession(previous.sessionTtl(), before));
        return true;
    }

    private boolean isOverdue(Lease lease) {
        HeldSession known = heldSessions.get(lease.id());
        return known == null || known.isOverdue(System.nanoTime());
    }

    private boolean revokeOverdue(Lease lease, DcsDeadline deadline) throws DcsException {
        LOG.info(
                "Destroying Consul session {} and its keys: it was not renewed in time and may be expiring",
                lease.id());
        revoke(lease, deadline);
        return false;
    }

    private boolean exists(Lease lease, DcsDeadline deadline) throws DcsException {
        QueryParams consistent = new QueryParams(settings.datacenter().orElse(null), ConsistencyMode.CONSISTENT);
        boolean found = http.call(client -> client.getSessionInfo(lease.id(), consistent), deadline)
                        .getValue()
                != null;
        if (!found) {
            requireVisible(lease, deadline);
            heldSessions.remove(lease.id());
        }
        return found;
    }

    /** Consul hides a session from a token that may not read it. Only a renewal reports the missing permission. */
    private void requireVisible(Lease lease, DcsDeadline deadline) throws DcsRefusedException {
        try {
            ConsulHttp.RawResponse answer = http.put("/v1/session/renew/" + lease.id(), "", deadline);
            if (answer.status() != 200 && answer.status() != 404) {
                throw http.errorClassifier().failure(answer.status(), answer.body(), false);
            }
        } catch (DcsRefusedException denied) {
            throw denied;
        } catch (DcsException e) {
            // The caller must learn of a lost lease without delay.
            LOG.debug("Could not check whether Consul session {} is only hidden from this token", lease.id(), e);
        }
    }

    void revoke(Lease lease, DcsDeadline deadline) throws DcsException {
        http.call(client -> client.sessionDestroy(lease.id(), inDatacenter()), deadline);
        heldSessions.remove(lease.id());
    }

    private QueryParams inDatacenter() {
        return settings.datacenter().map(QueryParams::new).orElse(QueryParams.DEFAULT);
    }
}
