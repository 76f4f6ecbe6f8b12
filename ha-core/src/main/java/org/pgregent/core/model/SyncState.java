package org.pgregent.core.model;

import java.util.List;
import java.util.Optional;

/**
 * The part of a look at PostgreSQL that synchronous replication needs.
 *
 * @param names the running server's {@code synchronous_standby_names}
 * @param senders connections that confirm WAL
 * @param waitingCommits sessions that wait for a synchronous standby
 * @param clientsHeld strict mode: new sessions are refused until a standby has all WAL of this primary
 * @param freshCopy the data was copied anew and has not caught up with a leader since, so it may lack commits that this node confirmed
 * @param understates this standby may have more WAL than it tells: it has not replayed its own since its start, or cannot tell its timeline
 */
public record SyncState(
        StandbyNames names,
        List<Sender> senders,
        int waitingCommits,
        boolean clientsHeld,
        boolean freshCopy,
        boolean understates) {

    public static final SyncState NONE = new SyncState(StandbyNames.NONE, List.of(), 0, false, false, false);

    /**
     * A WAL sender in the state {@code streaming}.
     *
     * @param name its application_name
     * @param confirmed the position that commits wait for: written, flushed or replayed, as {@code synchronous_commit} says
     */
    public record Sender(int pid, String name, Optional<String> slot, Lsn flushed, Lsn confirmed) {}

    public SyncState {
        senders = List.copyOf(senders);
    }

    /** This node's position says nothing about the commits it has confirmed, so it gives no vote. */
    public boolean abstains() {
        return freshCopy || understates;
    }
}
