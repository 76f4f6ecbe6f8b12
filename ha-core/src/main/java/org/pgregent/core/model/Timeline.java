package org.pgregent.core.model;

import java.util.Optional;
import org.jspecify.annotations.Nullable;

public record Timeline(long number) implements Comparable<Timeline> {

    public Timeline {
        if (number < 1) {
            throw new IllegalArgumentException("a timeline ID must be at least 1, but is " + number);
        }
    }

    /** Converts a JSON value from another program. Returns empty unless it is a valid 32-bit timeline ID. */
    public static Optional<Timeline> of(@Nullable Object number) {
        return number instanceof Number n && n.doubleValue() >= 1 && n.doubleValue() <= 0xFFFF_FFFFL
                ? Optional.of(new Timeline(n.longValue()))
                : Optional.empty();
    }

    @Override
    public int compareTo(Timeline other) {
        return Long.compare(number, other.number);
    }

    public boolean isBefore(Timeline other) {
        return compareTo(other) < 0;
    }

    @Override
    public String toString() {
        return Long.toString(number);
    }
}
