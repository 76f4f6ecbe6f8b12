package org.pgregent.rest;

import java.net.InetAddress;
import java.util.Optional;

/** The client of a REST request. {@code certified} is true if it presented a valid TLS certificate. */
record Caller(InetAddress from, Optional<String> authorization, boolean certified) {

    /** Omits the Authorization header, which may contain a password. */
    @Override
    public String toString() {
        return from.getHostAddress();
    }
}
