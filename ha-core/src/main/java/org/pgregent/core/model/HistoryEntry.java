package org.pgregent.core.model;

import java.util.Optional;

/** An entry of the /history key: the old timeline, the LSN, reason and time of the switch, and the new leader. */
public record HistoryEntry(
        Timeline timeline, Lsn switchPoint, String reason, Optional<String> timestamp, Optional<String> newLeader) {}
