package org.pgregent.core.race;

import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.pgregent.core.model.NodeName;

public sealed interface Verdict {

    /** These members must be queried first, because their responses are missing or too old. */
    record QueryMembers(List<NodeName> members) implements Verdict {}

    record Wait(String reason, Duration atMost) implements Verdict {}

    /**
     * This node must not become the primary. If it is the candidate of a failover, {@code instead} may name a standby
     * to promote in its place.
     */
    record Lost(String reason, Optional<NodeName> instead) implements Verdict {
        public Lost(String reason) {
            this(reason, Optional.empty());
        }
    }

    record Won() implements Verdict {}
}
