package org.pgregent.dcs.spi;

import static java.util.Objects.requireNonNull;

/** The precondition of a write or delete. If it does not hold, the result is {@link WriteResult.Conflict}. */
public sealed interface Expect {

    /** Requires that the key does not exist. */
    record Absent() implements Expect {}

    /**
     * Requires that the key exists and has this version. For a key attached to a lease, prefer {@link HeldBy}, because
     * a deleted and recreated key may get an old version again. The one exception is a node that moves its own key to a
     * new lease after a restart or ttl change. So that this cannot overwrite another node's key, implementations must
     * not use a plain counter that restarts with each recreated key as the version.
     */
    record At(Version version) implements Expect {
        public At {
            requireNonNull(version, "version");
        }
    }

    /**
     * Requires that the key exists and is attached to this lease. If the lease has expired or was revoked, the result
     * is {@link WriteResult.Conflict}; {@link WriteResult.LeaseGone} refers only to the lease argument of
     * {@link Dcs#put}.
     */
    record HeldBy(Lease lease) implements Expect {
        public HeldBy {
            requireNonNull(lease, "lease");
        }
    }

    /** No precondition: the write or delete applies whether or not the key exists. */
    record Anything() implements Expect {}

    static Expect absent() {
        return new Absent();
    }

    static Expect at(Version version) {
        return new At(version);
    }

    static Expect heldBy(Lease lease) {
        return new HeldBy(lease);
    }

    static Expect anything() {
        return new Anything();
    }
}
