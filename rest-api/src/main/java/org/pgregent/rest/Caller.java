package org.pgregent.rest;

import java.net.InetAddress;
import java.util.Optional;

/** The client of a REST request. {@code certified} is true if it presented a valid TLS certificate. */
record Caller(InetAddress from, Optional<String> authorization, boolean certified, Optional<String> statedUser) {
    Caller(InetAddress from, Optional<String> authorization, boolean certified) {
        this(from, authorization, certified, Optional.empty());
    }

    /** Returns the name for the cluster's events. Only the address is verified. */
    String description() {
        return statedUser
                        .filter(user -> user.matches("[\\w.@-]{1,64}"))
                        .map(user -> user + " at ")
                        .orElse("")
                + from.getHostAddress();
    }

    /** Omits the Authorization header, which may contain a password. */
    @Override
    public String toString() {
        return from.getHostAddress();
    }
}
