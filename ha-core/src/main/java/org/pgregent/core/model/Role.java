package org.pgregent.core.model;

import java.util.Locale;

/** The role of a node's PostgreSQL. A running server is either primary or replica. */
public enum Role {
    PRIMARY,
    REPLICA,
    /** The server was a primary, and has not been started since it stopped. */
    DEMOTED,
    UNINITIALIZED;

    public String patroniName() {
        return name().toLowerCase(Locale.ROOT);
    }
}
