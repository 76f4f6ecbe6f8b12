package org.pgregent.core.model;

/** PostgreSQL's "Database system identifier", which is the same in all data directories of one cluster. */
public record SystemId(String value) {

    private static final int DIGITS_MIN = 10;

    public SystemId {
        if (!isValid(value)) {
            throw new IllegalArgumentException("not a system identifier: '" + value + "'");
        }
    }

    public static boolean isValid(String text) {
        for (int i = 0; i < text.length(); i++) {
            if (text.charAt(i) < '0' || text.charAt(i) > '9') {
                return false;
            }
        }
        return text.length() >= DIGITS_MIN;
    }

    @Override
    public String toString() {
        return value;
    }
}
