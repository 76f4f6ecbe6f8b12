package org.pgregent.admin.model;

/** Checks the numbers in requests. */
final class Ranges {
    private Ranges() {}

    static void require(String field, long value, long least, long most) {
        if (value < least || value > most) {
            throw new IllegalArgumentException(
                    "%s is %s, but must be from %s to %s".formatted(field, value, least, most));
        }
    }
}
