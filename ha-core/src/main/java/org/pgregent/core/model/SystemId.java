package org.pgregent.core.model;

/** PostgreSQL's "Database system identifier", which is the same in all data directories of one cluster. */
public record SystemId(String value) {

    public SystemId {
        if (!isValid(value)) {
            throw new IllegalArgumentException("not a system identifier: '" + value + "'");
        }
    }

    public static boolean isValid(String text) {
        return text.length() >= 10 && text.chars().allMatch(c -> c >= '0' && c <= '9');
    }

    @Override
    public String toString() {
        return value;
    }
}
