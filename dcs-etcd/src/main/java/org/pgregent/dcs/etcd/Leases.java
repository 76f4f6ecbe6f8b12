package org.pgregent.dcs.etcd;

import io.etcd.jetcd.kv.GetResponse;
import io.etcd.jetcd.lease.LeaseGrantResponse;
import io.etcd.jetcd.lease.LeaseKeepAliveResponse;
import io.etcd.jetcd.options.GetOption;
import java.time.Duration;
import java.util.Optional;
import java.util.OptionalLong;
import org.pgregent.dcs.spi.DcsDeadline;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsUnavailableException;
import org.pgregent.dcs.spi.Lease;

/**
 * Grants, renews and revokes etcd leases. etcd starts counting the ttl after we have sent the request, so a lease can
 * expire early only through clock drift. {@link Lease#slack} allows 500 ppm each for our clock and the server's.
 *
 * <p>Renewals bypass Raft, so an etcd leader that was replaced while frozen may confirm renewals that its successor
 * never sees. So a renewal is trusted only if a linearizable read after it shows the same Raft term. "Lease not found"
 * is trusted only if the reads before and after it show the same term. See {@code docs/adr/0007-etcd.md}.
 */
final class Leases {

    private final Calls calls;
    /** A key that our etcd user is known to have access to. Lease renewals read it to get the current Raft term. */
    private volatile String readableKey = "/";

    Leases(Calls calls) {
        this.calls = calls;
    }

    void rememberReadableKey(String key) {
        readableKey = key;
    }

    static String id(long number) {
        return Long.toHexString(number);
    }

    static long number(Lease lease) {
        return Long.parseUnsignedLong(lease.id(), 16);
    }

    static Duration slack(Duration ttl) {
        return ttl.dividedBy(1000);
    }

    Lease grant(Duration ttl, DcsDeadline deadline) throws DcsException {
        long seconds = ttl.plusNanos(999_999_999).toSeconds();
        try {
            LeaseGrantResponse granted = calls.call(
                    Calls.Kind.WRITE, "grant a lease of " + seconds + " s", deadline, client -> client.getLeaseClient()
                            .grant(seconds));
            Duration grantedTtl = Duration.ofSeconds(granted.getTTL());
            return new Lease(id(granted.getID()), grantedTtl, slack(grantedTtl));
        } catch (Calls.LeaseGoneException gone) {
            throw new DcsUnavailableException("etcd unexpectedly answered a lease grant with 'lease not found'", gone);
        }
    }

    boolean renew(Lease lease, DcsDeadline deadline) throws DcsException {
        return renew(lease, readableKey, GetOption.builder().withCountOnly(true).build(), deadline)
                .isPresent();
    }

    /** Returns the response to the given read, which has confirmed the renewal, or empty if the lease is gone. */
    Optional<GetResponse> renew(Lease lease, String key, GetOption option, DcsDeadline deadline) throws DcsException {
        OptionalLong previousTerm = OptionalLong.empty();
        while (true) {
            OptionalLong renewalTerm = keepAlive(lease, deadline);
            GetResponse read = confirm(key, option, deadline);
            long term = read.getHeader().getRaftTerm();
            if (renewalTerm.isPresent() && renewalTerm.getAsLong() == term) {
                return Optional.of(read);
            }
            if (renewalTerm.isEmpty() && previousTerm.isPresent() && previousTerm.getAsLong() == term) {
                return Optional.empty();
            }
            previousTerm = OptionalLong.of(term);
        }
    }

    /** Renews the lease once and returns the response's Raft term, or empty if the lease was not found. */
    private OptionalLong keepAlive(Lease lease, DcsDeadline deadline) throws DcsException {
        try {
            LeaseKeepAliveResponse response = calls.call(
                    Calls.Kind.WRITE, "renew lease " + lease.id(), deadline, client -> client.getLeaseClient()
                            .keepAliveOnce(number(lease)));
            // For an unknown lease, etcd's gRPC proxy reports a TTL of -1, which jetcd takes for a success.
            return response.getTTL() > 0 ? OptionalLong.of(response.getHeader().getRaftTerm()) : OptionalLong.empty();
        } catch (Calls.LeaseGoneException gone) {
            return OptionalLong.empty();
        }
    }

    /** Makes a linearizable read. It counts as a write, because the outcome of the renewal is unknown if it fails. */
    private GetResponse confirm(String key, GetOption option, DcsDeadline deadline) throws DcsException {
        try {
            return calls.call(
                    Calls.Kind.WRITE, "confirm a renewal by reading " + key, deadline, client -> client.getKVClient()
                            .get(KeyWriter.bytes(key), option));
        } catch (Calls.LeaseGoneException gone) {
            throw new DcsUnavailableException("etcd unexpectedly answered a read with 'lease not found'", gone);
        }
    }

    void revoke(Lease lease, DcsDeadline deadline) throws DcsException {
        try {
            calls.call(Calls.Kind.WRITE, "revoke lease " + lease.id(), deadline, client -> client.getLeaseClient()
                    .revoke(number(lease)));
        } catch (Calls.LeaseGoneException gone) {
            return;
        }
    }
}
