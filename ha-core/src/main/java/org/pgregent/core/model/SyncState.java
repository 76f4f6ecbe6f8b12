package org.pgregent.core.model;

import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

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

    /** Empty if no standby of that name streams. */
    public Optional<Lsn> confirmedBy(String name) {
        return senders.stream()
                .filter(sender -> sender.name().equalsIgnoreCase(name))
                .map(Sender::confirmed)
                .reduce(Lsn::max);
    }

    /** The position that as many standbys have confirmed as the names require; zero if there are too few of them. */
    public Lsn acknowledged() {
        return names.standbys().stream()
                .flatMap(name -> confirmedBy(name).stream())
                .sorted(Comparator.reverseOrder())
                .skip(Math.max(0, names.count() - 1))
                .findFirst()
                .orElse(Lsn.ZERO);
    }

    /** The connections that commits do not wait for. */
    public Stream<Sender> spareSenders() {
        return senders.stream().filter(sender -> !names.standbys().contains(sender.name()));
    }

    /** Commits, or new sessions in strict mode, are waiting for a standby. */
    public boolean clientsWait() {
        return waitingCommits > 0 || clientsHeld;
    }

    /** Clients waited then and wait now, and the same names have acknowledged nothing in between. */
    public boolean isStalledSince(SyncState before) {
        return clientsWait()
                && before.clientsWait()
                && names.equals(before.names)
                && acknowledged().equals(before.acknowledged());
    }

    /** This node's position says nothing about the commits it has confirmed, so it gives no vote. */
    public boolean abstains() {
        return freshCopy || understates;
    }
}
