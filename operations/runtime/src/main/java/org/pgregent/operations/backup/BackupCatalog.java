package org.pgregent.operations.backup;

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
import org.pgregent.admin.model.RestoreTarget;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.Generation;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;

/**
 * What {@code pgbackrest info} says about the current database of one cluster.
 *
 * @param archiveId the directory of its WAL
 * @param backups oldest first
 * @param lastSegment the name of the last WAL file in the archive, or an empty string
 * @param former the database before the last major upgrade
 */
public record BackupCatalog(
        String stanza,
        String system,
        int version,
        String archiveId,
        List<Backup> backups,
        String lastSegment,
        Optional<BackupCatalog> former) {
    static final List<String> ARGUMENTS =
            List.of("--io-timeout=5", "--output=json", "--log-level-console=error", "info");

    /**
     * @param lastSegment the name of the WAL file in which it ends
     * @param bytes the size of the database
     * @param owner see {@link Annotation#OWNER}
     * @param configuration see {@link Annotation#CONFIGURATION}
     */
    public record Backup(
            String label,
            boolean full,
            Instant start,
            Instant stop,
            String lastSegment,
            Lsn end,
            long bytes,
            boolean hasChecksumErrors,
            Optional<String> owner,
            Optional<String> configuration) {

        public Timeline timeline() {
            return WalSegments.timelineOf(lastSegment);
        }

        /**
         * Returns the earliest time to which this backup can be restored. One second is added, because the repository
         * truncates times to whole seconds.
         */
        Instant restorableFrom() {
            return stop.plusSeconds(1);
        }

        boolean suits(RestoreTarget target) {
            return target.backup().map(label::equals).orElse(true)
                    && target.time().map(this::reaches).orElse(true);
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
                    "the repository cannot be read:"
                            + " 'pgbackrest info' did not print JSON, as happens with a wrong passphrase",
                    e);
        }
    }

    private static BackupCatalog of(JsonNode stanza) throws PostgresException {
        // 'pgbackrest info' exits with 0 even after an error, so check the status code in its output. Status 0 means
        // OK, and status 2 means that there is no backup yet.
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
                        backup.at("/archive/stop").asText("00000001"),
                        Lsn.parse(backup.at("/lsn/stop").asText("0/0")),
                        backup.at("/info/size").asLong(),
                        backup.path("error").asBoolean(),
                        Annotation.OWNER.of(backup),
                        Annotation.CONFIGURATION.of(backup)));
            }
        }
        return new BackupCatalog(
                stanza.path("name").asText(),
                database.path("system-id").asText(),
                database.path("version").asInt(),
                database.path("version").asInt() + "-" + database.path("id").asInt(),
                backups,
                lastSegment,
                index > 0 ? Optional.of(of(stanza, index - 1)) : Optional.empty());
    }

    static Optional<Timeline> highestTimelineOf(ClusterView cluster) {
        Stream<Timeline> ofMembers = cluster.members().stream().flatMap(member -> member.timeline().stream());
        return Stream.concat(cluster.highestReservedTimeline().stream(), ofMembers)
                .max(Comparator.naturalOrder());
    }

    /** Whether a copy of the cluster took the backup, as shown by a timeline that the cluster has not reached. */
    private static boolean isForeign(Backup backup, ClusterView cluster) {
        Optional<Timeline> highest = highestTimelineOf(cluster);
        return highest.isPresent() && highest.get().isBefore(backup.timeline());
    }

    BackupCatalog foreignTo(ClusterView cluster) {
        return keeping(backup -> isOf(cluster) && isForeign(backup, cluster));
    }

    /** Whether this is the database that the cluster has now. */
    boolean isOf(ClusterView cluster) {
        return cluster.systemId().map(own -> own.value().equals(system)).orElse(true);
    }

    /** Keeps only the backups that can be recovered up to the cluster's current state. */
    BackupCatalog currentIn(ClusterView cluster) {
        return keeping(
                backup -> !isForeign(backup, cluster) && !precedes(backup, cluster) && !isAbandoned(backup, cluster));
    }

    /** Whether a failover branched off the backup's timeline at a WAL position before the end of the backup. */
    private static boolean isAbandoned(Backup backup, ClusterView cluster) {
        return cluster.historyOf(backup.timeline()).stream()
                .anyMatch(line -> line.switchPoint().isBefore(backup.end()));
    }

    private boolean precedes(Backup backup, ClusterView cluster) {
        Optional<Generation> generation = cluster.generation();
        return generation.isPresent() && precedes(backup, generation.get());
    }

    /** Whether the backup was taken before the restore or upgrade that began this generation. */
    boolean precedes(Backup backup, Generation generation) {
        boolean isSameDatabase = generation.system().value().equals(system);
        return !isSameDatabase || backup.timeline().isBefore(generation.start().timeline());
    }

    public BackupCatalog keeping(Predicate<Backup> wanted) {
        return new BackupCatalog(
                stanza,
                system,
                version,
                archiveId,
                backups.stream().filter(wanted).toList(),
                lastSegment,
                former);
    }

    /**
     * Returns the database that has the requested backup or time. A request without a time needs {@code --accept-gap}
     * to use a database from before the last change of the major version.
     */
    BackupCatalog databaseFor(RestoreTarget request) throws PostgresException {
        boolean namesBackup = request.time().isPresent() || request.backup().isPresent();
        BackupCatalog found = namesBackup ? databaseWithBackupFor(request) : lastWithBackups();
        boolean isSuperseded = !found.equals(this) && !found.backups.isEmpty();
        if (isSuperseded && request.time().isEmpty() && !request.acceptGap()) {
            throw new PostgresException(
                    "the backup is of version %s, from before the last change of the major version: %s"
                            .formatted(found.version, RestorePlan.ACCEPT_GAP));
        }
        // Only --accept-gap needs this check. Without it, a restore of the discarded database succeeds only for a time
        // before 'upgrade --back'.
        if (hasDiscarded(found) && request.acceptGap() && request.backup().isEmpty()) {
            throw new PostgresException("the last backup before that time is of version " + found.version
                    + ", which 'regentctl upgrade --back' has discarded: name a backup with --set, or use --to latest");
        }
        return found;
    }

    private BackupCatalog databaseWithBackupFor(RestoreTarget request) {
        return databases()
                .filter(each -> each.backups.stream().anyMatch(backup -> backup.suits(request)))
                .findFirst()
                .orElse(this);
    }

    /** Whether {@code upgrade --back} has discarded the given database and returned to an earlier one. */
    private boolean hasDiscarded(BackupCatalog database) {
        Set<String> earlier = database.databases().map(BackupCatalog::system).collect(Collectors.toSet());
        return databases()
                .takeWhile(later -> !later.equals(database))
                .anyMatch(later -> !later.system.equals(database.system) && earlier.contains(later.system));
    }

    /**
     * Returns the latest database that has backups, skipping any that {@code upgrade --back} has discarded. A discarded
     * database is listed between two entries with the same system identifier.
     */
    private BackupCatalog lastWithBackups() {
        if (!backups.isEmpty() || former.isEmpty()) {
            return this;
        }
        Optional<BackupCatalog> same = former.get()
                .databases()
                .filter(each -> each.system.equals(system))
                .findFirst();
        return same.orElse(former.get()).lastWithBackups();
    }

    /** Returns the latest matching backup, including the backups from before major upgrades. */
    Optional<Backup> latestOfAll(Predicate<Backup> wanted) {
        return databases()
                .flatMap(each -> each.keeping(wanted).latest().stream())
                .findFirst();
    }

    /** Returns the cluster that may write to the repository, or empty if no backup names an owner. */
    Optional<String> owner() {
        return latestOfAll(backup -> backup.owner().isPresent()).flatMap(Backup::owner);
    }

    /** Returns the latest dynamic configuration that was saved with a backup, as JSON. */
    public Optional<String> lastConfiguration() {
        return latestOfAll(backup -> backup.configuration().isPresent()).flatMap(Backup::configuration);
    }

    /** Whether the repository names an owner other than the given cluster. */
    boolean isTakenFrom(Optional<String> cluster) {
        return owner().isPresent() && !owner().equals(cluster);
    }

    /** Returns this database and those before it. */
    Stream<BackupCatalog> databases() {
        return Stream.concat(Stream.of(this), former.stream().flatMap(BackupCatalog::databases));
    }

    Optional<Backup> latest() {
        return backups.stream().reduce((older, newer) -> newer);
    }

    Backup requireLatest() throws PostgresException {
        return latest().orElseThrow(() -> new PostgresException("there is no backup yet"));
    }

    long lastTimeline() {
        return lastSegment.isEmpty() ? 1 : Long.parseLong(lastSegment, 0, 8, 16);
    }
}
