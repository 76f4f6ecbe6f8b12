package org.pgregent.core.model;

import java.util.regex.Pattern;

/** PostgreSQL's "Database system identifier", which is the same in all data directories of one cluster. */
public record SystemId(String value) {

    private static final Pattern DIGITS = Pattern.compile("[0-9]{10,}");

    public SystemId {
        if (!isValid(value)) {
            throw new IllegalArgumentException("not a system identifier: '" + value + "'");
        }
    }

    public static boolean isValid(String text) {
        return DIGITS.matcher(text).matches();
    }

    @Override
    public String toString() {
        return value;
    }
}
