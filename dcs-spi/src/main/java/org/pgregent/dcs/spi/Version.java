package org.pgregent.dcs.spi;

import static java.util.Objects.requireNonNull;

/**
 * The opaque version of a key, which can only be compared for equality or passed to {@link Expect#at}. A key that is
 * not attached to a lease never repeats a version, even if it is deleted and recreated.
 */
public record Version(String token) {

    public Version {
        requireNonNull(token, "token");
    }
}
