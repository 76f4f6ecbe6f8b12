package org.pgregent.pg.backup;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import java.io.IOException;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import java.util.function.Predicate;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;

/**
 * What {@code pgbackrest info} says about the current database of one cluster.
 *
 * @param backups oldest first
 * @param lastSegment the name of the last WAL file in the archive, or an empty string
 * @param former the database before the last major upgrade
 */
public record BackupCatalog(
        String stanza,
        String system,
        int version,
        List<Backup> backups,
        String lastSegment,
        Optional<BackupCatalog> former) {
    static final List<String> ARGUMENTS =
            List.of("--io-timeout=5", "--output=json", "--log-level-console=error", "info");

    /** @param bytes the size of the database */
    public record Backup(
            String label, boolean full, Instant start, Instant stop, Timeline timeline, Lsn end, long bytes) {
        /** The repository has the times in whole seconds. */
        Instant restorableFrom() {
            return stop.plusSeconds(1);
        }

        public boolean reaches(Instant time) {
            return !time.isBefore(restorableFrom());
        }
    }

    /** Returns one catalog for each cluster in the repository. */
    static List<BackupCatalog> parse(List<String> output) throws PostgresException {
        try {
            List<BackupCatalog> all = new ArrayList<>();
            for (JsonNode stanza : new ObjectMapper().readTree(String.join("\n", output))) {
                all.add(of(stanza));
            }
            return all;
        } catch (IOException e) {
            throw new PostgresException(
                    "the repository cannot be read: 'pgbackrest info' did not print JSON, as happens with a wrong passphrase",
                    e);
        }
    }

    private static BackupCatalog of(JsonNode stanza) throws PostgresException {
        // The command exits with 0 whatever it finds. The code 2 means that there is no backup yet.
        JsonNode status = stanza.path("repo").path(0).path("status");
        if (!Set.of(0, 2).contains(status.path("code").asInt(-1))) {
            throw new PostgresException("the repository cannot be read: "
                    + status.path("message")
                            .asText("no status")
                            .lines()
                            .limit(2)
                            .collect(Collectors.joining(" ")));
        }
        return of(stanza, stanza.path("db").size() - 1);
    }

    private static BackupCatalog of(JsonNode stanza, int index) {
        JsonNode database = stanza.path("db").path(index);
        String lastSegment = "";
        for (JsonNode archive : stanza.path("archive")) {
            if (archive.at("/database/id").equals(database.path("id"))) {
                lastSegment = archive.path("max").asText("");
            }
        }
        List<Backup> backups = new ArrayList<>();
        for (JsonNode backup : stanza.path("backup")) {
            if (backup.at("/database/id").equals(database.path("id"))) {
                backups.add(new Backup(
                        backup.path("label").asText(),
                        backup.path("type").asText().equals("full"),
                        Instant.ofEpochSecond(backup.at("/timestamp/start").asLong()),
                        Instant.ofEpochSecond(backup.at("/timestamp/stop").asLong()),
                        new Timeline(Long.parseLong(backup.at("/archive/stop").asText("00000001"), 0, 8, 16)),
                        Lsn.parse(backup.at("/lsn/stop").asText("0/0")),
                        backup.at("/info/size").asLong()));
            }
        }
        return new BackupCatalog(
                stanza.path("name").asText(),
                database.path("system-id").asText(),
                database.path("version").asInt(),
                backups,
                lastSegment,
                index > 0 ? Optional.of(of(stanza, index - 1)) : Optional.empty());
    }

    /** Leaves out the backups whose timeline a failover has left before they ended. Those of earlier generations stay, for their times. */
    BackupCatalog restorableIn(ClusterView cluster) {
        // A later timeline belongs to a copy of this cluster.
        Optional<Timeline> highest = Stream.concat(
                        cluster.highestReservedTimeline().stream(),
                        cluster.leaderMember().flatMap(MemberView::timeline).stream())
                .max(Comparator.naturalOrder());
        return keeping(backup ->
                        highest.filter(own -> own.isBefore(backup.timeline())).isEmpty())
                .keeping(backup -> precedes(backup, cluster)
                        || cluster.historyOf(backup.timeline()).stream()
                                .noneMatch(line -> line.switchPoint().isBefore(backup.end())));
    }

    /** Keeps the backups from which a recovery reaches the present. */
    BackupCatalog currentIn(ClusterView cluster) {
        return restorableIn(cluster).keeping(backup -> !precedes(backup, cluster));
    }

    private boolean precedes(Backup backup, ClusterView cluster) {
        return cluster.generation()
                .filter(now -> !now.system().value().equals(system)
                        || backup.timeline().isBefore(now.start().timeline()))
                .isPresent();
    }

    public BackupCatalog keeping(Predicate<Backup> wanted) {
        return new BackupCatalog(
                stanza, system, version, backups.stream().filter(wanted).toList(), lastSegment, former);
    }

    /** Returns the last database that has such a backup, or else this one. */
    public BackupCatalog having(Predicate<Backup> wanted) {
        return databases()
                .filter(each -> each.backups.stream().anyMatch(wanted))
                .findFirst()
                .orElse(this);
    }

    /** Returns this database and those before it. */
    Stream<BackupCatalog> databases() {
        return Stream.concat(Stream.of(this), former.stream().flatMap(BackupCatalog::databases));
    }

    Optional<Backup> latest() {
        return backups.stream().reduce((older, newer) -> newer);
    }

    /** Returns the backup from which a recovery reaches this time, or the latest. */
    Backup baseFor(Optional<Instant> time) throws PostgresException {
        return keeping(each -> time.filter(then -> !each.reaches(then) || then.isAfter(Instant.now()))
                        .isEmpty())
                .latest()
                .orElseThrow(() -> new PostgresException(
                        backups.isEmpty()
                                ? "there is no backup yet"
                                : time.orElseThrow() + " is outside the restorable range, from "
                                        + backups.get(0).restorableFrom() + " to now"));
    }

    long lastTimeline() {
        return lastSegment.isEmpty() ? 1 : Long.parseLong(lastSegment, 0, 8, 16);
    }
}
