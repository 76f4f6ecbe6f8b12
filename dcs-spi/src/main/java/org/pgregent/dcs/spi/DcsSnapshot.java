package org.pgregent.dcs.spi;

import static java.util.Objects.requireNonNull;

import java.nio.charset.StandardCharsets;
import java.util.Collections;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/** The result of {@link Dcs#readAll}: the entries by absolute key, sorted by key. */
public record DcsSnapshot(SortedMap<String, Entry> entries) {

    /**
     * The value, version and lease of one key.
     *
     * @param value the key's value; the array is not copied and must not be modified
     * @param leaseId the ID of the lease to which the key is attached, if any
     */
    public record Entry(byte[] value, Version version, Optional<String> leaseId) {
        public Entry {
            requireNonNull(value, "value");
            requireNonNull(version, "version");
            requireNonNull(leaseId, "leaseId");
        }

        public String text() {
            return new String(value, StandardCharsets.UTF_8);
        }
    }

    public DcsSnapshot {
        entries = Collections.unmodifiableSortedMap(new TreeMap<>(entries));
    }

    public Optional<Entry> get(String key) {
        return Optional.ofNullable(entries.get(key));
    }
}
