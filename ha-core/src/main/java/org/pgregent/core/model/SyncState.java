package org.pgregent.core.model;

import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The observed state of synchronous replication in this node's PostgreSQL.
 *
 * @param clientsHeld whether strict mode refuses new sessions until a standby has all WAL of this primary
 * @param newClone this node has not caught up since it was cloned, so it may lack commits that it confirmed earlier
 * @param underreportsLsn this standby may have more WAL than it reports, because it has not replayed its local WAL
 *     since it started or cannot determine its timeline
 * @param ignoresReloads in strict mode, this standby's configuration files have an error, so it cannot be promoted
 */
public record SyncState(
        StandbyNames names,
        List<Sender> senders,
        int waitingCommits,
        boolean clientsHeld,
        boolean newClone,
        boolean underreportsLsn,
        boolean ignoresReloads) {

    public static final SyncState NONE = new SyncState(StandbyNames.NONE, List.of(), 0, false, false, false, false);

    /** A streaming WAL sender. {@code confirmed} is the LSN (write, flush or replay) that commits wait for. */
    public record Sender(int pid, String name, Optional<String> slot, Lsn flushed, Lsn confirmed) {}

    public SyncState {
        senders = List.copyOf(senders);
    }

    public Optional<Lsn> confirmedBy(String name) {
        return senders.stream()
                .filter(sender -> sender.name().equalsIgnoreCase(name))
                .map(Sender::confirmed)
                .reduce(Lsn::max);
    }

    /** Returns the highest LSN that enough synchronous standbys have confirmed, or zero if too few stream. */
    public Lsn acknowledged() {
        return names.standbys().stream()
                .flatMap(name -> confirmedBy(name).stream())
                .sorted(Comparator.reverseOrder())
                .skip(Math.max(0, names.count() - 1))
                .findFirst()
                .orElse(Lsn.ZERO);
    }

    /**
     * Returns the highest LSN that the required number of standbys have flushed. If two WAL senders have the same
     * standby name, the lower of their positions counts.
     */
    public Lsn flushedByStandbys() {
        return names.standbys().stream()
                .flatMap(name -> senders.stream()
                        .filter(sender -> sender.name().equalsIgnoreCase(name))
                        .map(Sender::flushed)
                        .reduce(Lsn::min)
                        .stream())
                .sorted(Comparator.reverseOrder())
                .skip(Math.max(0, names.count() - 1))
                .findFirst()
                .orElse(Lsn.ZERO);
    }

    public Stream<Sender> asyncSenders() {
        return senders.stream().filter(sender -> !names.standbys().contains(sender.name()));
    }

    public boolean clientsWait() {
        return waitingCommits > 0 || clientsHeld;
    }

    /** Whether clients have waited since {@code before} for the same standbys, without any acknowledgement. */
    public boolean isStalledSince(SyncState before) {
        return clientsWait()
                && before.clientsWait()
                && names.equals(before.names)
                && acknowledged().equals(before.acknowledged());
    }

    /** Returns why this standby cannot be promoted, as a phrase that completes "member n2 is". */
    public Optional<String> obstacle() {
        return Optional.of("unable to load its configuration files; see the view pg_file_settings")
                .filter(any -> ignoresReloads);
    }

    /** Whether this node must not vote in an election, because its LSN may be behind commits that it confirmed. */
    public boolean abstains() {
        return newClone || underreportsLsn;
    }
}
