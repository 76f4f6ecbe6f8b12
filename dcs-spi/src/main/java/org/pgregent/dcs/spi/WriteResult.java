package org.pgregent.dcs.spi;

import static java.util.Objects.requireNonNull;

import java.util.Optional;

/** The result of a conditional write or delete. */
public sealed interface WriteResult {

    /**
     * The change was committed. After a write, {@code version} is the key's new version. After a delete with
     * {@link Expect#at}, it is the deleted version; after other deletes, callers must not rely on it.
     */
    record Written(Version version) implements WriteResult {
        public Written {
            requireNonNull(version, "version");
        }
    }

    /**
     * The precondition did not hold and the key is unchanged. {@code current} is the key's current version, or empty if
     * the key does not exist or if a further request to read its version failed.
     */
    record Conflict(Optional<Version> current) implements WriteResult {
        public Conflict {
            requireNonNull(current, "current");
        }
    }

    /** The lease to which {@link Dcs#put} was to attach the key has expired or was revoked. Nothing was written. */
    record LeaseGone() implements WriteResult {}

    default boolean written() {
        return this instanceof Written;
    }
}
