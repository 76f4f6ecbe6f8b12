package org.pgregent.dcs.spi;

import static java.util.Objects.requireNonNull;

import java.time.Duration;

/**
 * A lease granted by the DCS. Keys attached to it are deleted when it expires or is revoked.
 *
 * @param id the identifier, unique among all leases that the DCS has ever granted
 * @param ttl the time to live that the DCS granted, which may differ from the requested value
 * @param slack the most by which the lease may expire before its ttl, measured from before the request was sent; it
 *     covers rounding, election ticks and lag between DCS servers
 */
public record Lease(String id, Duration ttl, Duration slack) {

    public Lease {
        requireNonNull(id, "id");
        if (ttl.isNegative() || ttl.isZero()) {
            throw new IllegalArgumentException("ttl must be positive, but is " + ttl);
        }
        if (slack.isNegative() || slack.compareTo(ttl) >= 0) {
            throw new IllegalArgumentException(
                    "slack must be at least zero and below the ttl " + ttl + ", but is " + slack);
        }
    }

    /**
     * Returns the guaranteed lifetime of the lease, during which no other node can acquire its keys. It counts from
     * just before the grant or renewal request was sent.
     */
    public Duration safeTtl() {
        return ttl.minus(slack);
    }
}
