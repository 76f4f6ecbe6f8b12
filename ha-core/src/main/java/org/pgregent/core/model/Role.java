package org.pgregent.core.model;

import java.util.Locale;

/** The role of a node. PostgreSQL itself reports only primary or replica. */
public enum Role {
    PRIMARY,
    REPLICA,
    /** The standby that holds the leader key of a standby cluster. */
    STANDBY_LEADER,
    /** The server was a primary, and has not been started since it stopped. */
    DEMOTED,
    UNINITIALIZED;

    public String patroniName() {
        return name().toLowerCase(Locale.ROOT);
    }
}
