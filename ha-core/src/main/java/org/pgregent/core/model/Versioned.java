package org.pgregent.core.model;

import static java.util.Objects.requireNonNull;

/** The value of a DCS key together with its opaque version, which a conditional write can be based on. */
public record Versioned<T>(T value, String version) {

    public Versioned {
        requireNonNull(value, "value");
        requireNonNull(version, "version");
    }
}
