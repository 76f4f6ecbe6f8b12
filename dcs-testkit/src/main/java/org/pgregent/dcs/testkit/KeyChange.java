package org.pgregent.dcs.testkit;

import java.util.EnumSet;

/** Each way to change a key: an operation, its precondition, and whether a lease is involved. */
enum KeyChange {
    PUT_ABSENT(false),
    PUT_ABSENT_WITH_LEASE(true),
    PUT_AT(false),
    PUT_AT_WITH_LEASE(true),
    PUT_HELD_BY(false),
    PUT_HELD_BY_WITH_LEASE(true),
    PUT_ANYTHING(false),
    DELETE_ABSENT(false),
    DELETE_AT(false),
    DELETE_HELD_BY(true),
    DELETE_ANYTHING(false);

    private final boolean leased;

    KeyChange(boolean leased) {
        this.leased = leased;
    }

    boolean isLeased() {
        return leased;
    }

    boolean isDelete() {
        return EnumSet.range(DELETE_ABSENT, DELETE_ANYTHING).contains(this);
    }

    boolean isConditional() {
        return this != PUT_ANYTHING && this != DELETE_ANYTHING;
    }
}
