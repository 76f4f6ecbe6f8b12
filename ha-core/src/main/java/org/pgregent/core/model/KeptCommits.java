package org.pgregent.core.model;

import java.time.Duration;
import java.util.List;
import java.util.Optional;

/**
 * The commits that a diverged node must not discard.
 *
 * @param floors keeps the commits below any of these positions
 * @param span keeps all commits if more time than this lies between the first and the last
 */
public record KeptCommits(List<WalEnd> floors, Optional<Duration> span) {

    public KeptCommits {
        floors = List.copyOf(floors);
    }

    public boolean isEmpty() {
        return floors.isEmpty() && span.isEmpty();
    }
}
