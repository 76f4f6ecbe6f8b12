package org.pgregent.core.race;

import java.time.Duration;
import java.util.List;
import org.pgregent.core.model.NodeName;

public sealed interface Verdict {

    /** These members must be queried first, because their responses are missing or too old. */
    record QueryMembers(List<NodeName> members) implements Verdict {}

    record Wait(String reason, Duration atMost) implements Verdict {}

    record Lost(String reason) implements Verdict {}

    record Won() implements Verdict {}
}
