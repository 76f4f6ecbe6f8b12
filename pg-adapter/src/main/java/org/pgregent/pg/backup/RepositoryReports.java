package org.pgregent.pg.backup;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.BackupSettings;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.sql.LocalSql;

/** Answers the questions of {@code regentctl backup enable} and {@code list}. Its methods block. */
record RepositoryReports(Repository repository, LocalSql sql, boolean onPrimary) {
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    /** The primary is asked first. A standby that then finds what it has created uses the same repository. */
    Map<String, Object> prepare(List<?> options) throws PostgresException, IOException, InterruptedException {
        repository.configure(options);
        if (onPrimary) {
            repository.create();
        }
        BackupCatalog catalog = repository.catalog();
        if (RebuiltDatabase.hasLivingOriginal(repository.config().dataDir(), catalog)) {
            throw new PostgresException(
                    "this cluster is a copy, and its original still writes to that repository: use another path");
        }
        boolean hasBackups = !catalog.backups().isEmpty();
        return sql.runLong(
                "reading the settings for archiving",
                Deadline.in(TIMEOUT),
                statement -> Map.of(
                        "has_backups",
                        hasBackups,
                        "needs_restart",
                        "off".equals(LocalSql.text(statement, "SHOW archive_mode")),
                        "has_archive",
                        !Set.of("", "(disabled)", BackupSettings.NO_ARCHIVE)
                                .contains(
                                        LocalSql.text(
                                                statement,
                                                "SELECT concat(current_setting('archive_command'), current_setting('archive_library', true))"))));
    }

    Map<String, Object> describe(BackupCatalog catalog, BackupRecords records)
            throws PostgresException, InterruptedException {
        Map<String, Object> json = new TreeMap<>();
        json.put(
                "backups",
                catalog.backups().stream()
                        .map(each -> Map.of(
                                "label",
                                each.label(),
                                "full",
                                each.full(),
                                "time",
                                each.restorableFrom().toString(),
                                "megabytes",
                                each.bytes() >> 20))
                        .toList());
        json.put("program", BackupSettings.quoted(repository.settings().program(repository.config())));
        catalog.databases()
                .skip(1)
                .flatMap(each -> each.backups().stream())
                .map(BackupCatalog.Backup::restorableFrom)
                .min(Comparator.naturalOrder())
                .ifPresent(time -> json.put("former", time.toString()));
        records.time(BackupRecords.GAP).ifPresent(time -> json.put("gap", time.toString()));
        records.time(BackupRecords.DRILL_PASSED)
                .ifPresent(time -> json.put(
                        "drill",
                        time + ", in " + (time.getEpochSecond() - records.get(BackupRecords.DRILL_BEGAN)) + " s"));
        if (onPrimary) {
            // The time of archiving says nothing about the content of a file that has waited.
            Optional.ofNullable(
                            sql.runLong(
                                    "reading pg_stat_archiver",
                                    Deadline.in(TIMEOUT),
                                    statement -> LocalSql.text(
                                            statement,
                                            "SELECT floor(extract(epoch FROM least(last_archived_time, (SELECT min(modification) FROM pg_ls_archive_statusdir() WHERE name LIKE '%.ready'))))::bigint FROM pg_stat_archiver")))
                    .ifPresent(seconds -> json.put(
                            "archived",
                            Instant.ofEpochSecond(Long.parseLong(seconds)).toString()));
        }
        return json;
    }
}
