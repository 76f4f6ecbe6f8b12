package org.pgregent.core.model;

import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * Describes the commits that a diverged node must not discard.
 *
 * @param floors a commit must be kept if it lies before any of these WAL positions
 * @param span all diverged commits must be kept if the first and the last are more than this time apart
 */
public record KeptCommits(List<WalEnd> floors, Optional<Duration> span) {

    public KeptCommits {
        floors = List.copyOf(floors);
    }

    public boolean isEmpty() {
        return floors.isEmpty() && span.isEmpty();
    }
}
