package org.pgregent.operations.backup;

import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.UUID;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import org.pgregent.admin.model.RestoreTarget;
import org.pgregent.admin.protocol.ApiJson;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.host.StateEntry;
import org.pgregent.operations.backup.BackupCatalog.Backup;
import org.pgregent.pg.ServerParts;
import org.pgregent.pg.config.BackupSettings;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.sql.Connections;
import org.pgregent.pg.sql.LocalSql;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Schedules backups and drills, and carries out the requests of {@code regentctl backup} and {@code restore}. The schedule
 * follows from the repository's content, so it needs no state and moves with the leader. Thread-safe.
 */
public final class Backups implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(Backups.class);

    private static final Duration LISTING_INTERVAL = Duration.ofMinutes(5);
    private static final Duration RETRY_INTERVAL = Duration.ofMinutes(30);
    private static final Duration TIMEOUT = Duration.ofSeconds(10);

    /** Sends a request to {@link #handle} on another member. */
    public interface Members {
        Map<String, Object> ask(MemberView member, Map<String, Object> request, Duration timeout)
                throws PostgresException, InterruptedException;
    }

    private final PgConfigFiles files;
    private final LocalSql sql;
    private final Connections connections;
    private final Members members;
    private final BackupRecords records;
    private final ArchiveKeeper archive;
    private final RestoreJobs restores;
    private final Job backup = new Job();
    private final BackupWriter writer = new BackupWriter();

    private final ScheduledExecutorService threads = Executors.newScheduledThreadPool(3, work -> {
        Thread thread = new Thread(work, "backups");
        thread.setDaemon(true);
        return thread;
    });

    private volatile Optional<Observation> seen = Optional.empty();
    private volatile Optional<BackupCatalog> listed = Optional.empty();
    private volatile Optional<String> listingError = Optional.empty();
    private volatile RepositoryDefects defects = RepositoryDefects.NONE;
    private volatile String lastWarning = "";
    private List<Object> scheduledFor = List.of();
    private Deadline nextListing = Deadline.in(Duration.ZERO);
    private Deadline nextBackup = Deadline.in(Duration.ZERO);

    public Backups(ServerParts server, Members members) {
        this.files = server.files();
        this.sql = server.sql();
        this.connections = server.connections();
        this.members = members;
        this.records = new BackupRecords(
                StateEntry.BACKUP_RECORDS.in(files.config().directories().stateDir()));
        this.archive = new ArchiveKeeper(files::config, sql, connections, records);
        this.restores = new RestoreJobs(
                files, server.programs(), records, members, this::cluster, () -> seen.flatMap(Observation::backup));
    }

    private interface Step {
        void run(Observation now) throws PostgresException, IOException, InterruptedException;
    }

    /** Passes on what an HA cycle has seen, and returns the value of {@link BackupRecords#FIELD}. It does not block. */
    public Map<String, Long> update(Observation now) {
        boolean first = seen.isEmpty();
        boolean demoted = seen.filter(last -> last.postgres().mayBeWritable()).isPresent()
                && !now.postgres().mayBeWritable();
        seen = Optional.of(now);
        now.cluster().generation().ifPresent(records::enter);
        if (first) {
            repeat(archive::check);
            repeat(archive::archiveLate);
            repeat(this::schedule);
        }
        // pgBackRest's locks are per machine, so the next leader could start a second backup.
        if (now.backup().isEmpty() || demoted) {
            backup.cancel();
        }
        return records.all();
    }

    private void repeat(Step step) {
        var unused = threads.scheduleWithFixedDelay(
                () -> {
                    try {
                        step.run(seen.orElseThrow());
                    } catch (InterruptedException closed) {
                        Thread.currentThread().interrupt();
                    } catch (PostgresException | IOException | RuntimeException e) {
                        String warning = e instanceof PostgresException ? String.valueOf(e.getMessage()) : e.toString();
                        if (!warning.equals(lastWarning)) {
                            LOG.warn("Cannot maintain the backups; retrying: {}", warning);
                        }
                        lastWarning = warning;
                    }
                },
                0,
                2,
                TimeUnit.SECONDS);
    }

    public BackupStatus status() {
        return new BackupStatus(
                seen.flatMap(Observation::backup),
                listed.flatMap(BackupCatalog::latest).map(Backup::stop),
                listingError.or(this::backupFailure),
                backup.isRunning() || listed.isEmpty(),
                records.time(BackupRecords.GAP).filter(any -> records.hasGap()),
                records.hasDiscardedWal(),
                archive.unconfirmed(),
                defects,
                records.time(BackupRecords.DRILL_PASSED),
                records.get(BackupRecords.DRILL_FAILED) > records.get(BackupRecords.DRILL_PASSED));
    }

    /** Returns why this node could not archive WAL if it became the primary. */
    public Optional<String> obstacle() {
        return seen.flatMap(Observation::backup)
                .flatMap(settings -> repository(settings).isConfigured()
                        ? listingError
                        : Optional.of("it has not received the repository's options"));
    }

    private Optional<String> backupFailure() {
        return backup.failureAfter(records.time(BackupRecords.BACKUP));
    }

    public RestoreJobs restores() {
        return restores;
    }

    private ClusterView cluster() {
        return seen.map(Observation::cluster).orElse(ClusterView.UNKNOWN);
    }

    private Repository repository(BackupSettings settings) {
        return new Repository(settings, files.config(), connections);
    }

    private void schedule(Observation now) throws PostgresException, IOException, InterruptedException {
        restores.protectDisk();
        records.learnFrom(now.cluster(), Instant.now());
        records.save();

        if (now.backup().isEmpty() || now.cluster().change().isUnderWay()) {
            return;
        }
        Repository repository = repository(now.backup().get());
        repository.configure(repository.isConfigured() ? repository.options() : fetchOptions(now));

        Instant tablespaces = Instant.ofEpochMilli(
                files.config().dataDir().resolve("pg_tblspc").toFile().lastModified());
        List<Object> situation = List.of(
                tablespaces,
                now.backup(),
                now.isPrimary(),
                records.get(BackupRecords.GAP),
                records.get(BackupRecords.SUSPECTED),
                records.get(BackupRecords.BACKUP),
                now.cluster().config(),
                now.cluster().generation());
        if (situation.equals(scheduledFor) && !nextListing.hasPassed()) {
            return;
        }
        scheduledFor = situation;
        nextListing = Deadline.in(TIMEOUT);
        BackupCatalog current = list(repository).currentIn(now.cluster());
        BackupSchedule due = new BackupSchedule(current, records, Instant.now());
        nextListing = Deadline.in(LISTING_INTERVAL);

        if (now.isPrimary()
                && (backupFailure().isEmpty() || nextBackup.hasPassed())
                && due.isBackupDue(tablespaces)
                && !query("SHOW archive_mode").equals("off")) {
            nextBackup = Deadline.in(RETRY_INTERVAL);
            backup.start("backup", progress -> backUp(repository, false, progress));
        } else if (now.runsDrills()
                && due.isDrillDue(repository.settings().drillDays())
                && restores.hasRoomForDrill(current.latest().orElseThrow())) {
            restores.startDrill(repository);
        }
        if (now.isPrimary() && !defects.takenOver()) {
            writer.saveConfiguration(repository, current, now.cluster());
        }
    }

    private List<?> fetchOptions(Observation now) throws PostgresException, InterruptedException {
        List<String> failures = new ArrayList<>();
        for (MemberView member : now.cluster().members().stream()
                .filter(other -> !other.name().equals(now.me()))
                .toList()) {
            try {
                if (members.ask(
                                        member,
                                        Map.of(
                                                "action",
                                                "options",
                                                BackupSettings.KEY,
                                                Map.of(
                                                        "id",
                                                        now.backup()
                                                                .orElseThrow()
                                                                .id())),
                                        TIMEOUT)
                                .get("options")
                        instanceof List<?> options) {
                    return options;
                }
            } catch (PostgresException e) {
                failures.add(member.name() + ": " + e.getMessage());
            }
        }
        throw new PostgresException(
                "no member has sent the repository's options " + failures + ": repeat 'regentctl backup enable'");
    }

    private BackupCatalog list(Repository repository) throws PostgresException, InterruptedException {
        try {
            BackupCatalog catalog = catalog(repository);
            defects = RepositoryDefects.of(repository, catalog, cluster());
            BackupCatalog current = catalog.currentIn(cluster());
            current.latest().ifPresent(last -> records.raise(BackupRecords.BACKUP, last.stop()));
            listed = Optional.of(current);
            listingError = Optional.empty();
            return catalog;
        } catch (PostgresException e) {
            listingError = Optional.of(String.valueOf(e.getMessage()));
            throw e;
        }
    }

    /** After an upgrade, pgBackRest archives nothing until the primary has told it of the new database. */
    private BackupCatalog catalog(Repository repository) throws PostgresException, InterruptedException {
        BackupCatalog catalog = repository.catalog();
        // 'regent recover' on a held standby returns to the former database without a generation.
        Optional<String> own = cluster()
                .generation()
                .map(now -> now.system().value())
                .or(() -> cluster().systemId().map(SystemId::value).filter(id -> catalog.databases()
                        .anyMatch(each -> each.system().equals(id))));
        if (seen.filter(Observation::isPrimary).isEmpty()
                || catalog.isTakenFrom(repository.settings().owner())
                || own.filter(id -> !id.equals(catalog.system())).isEmpty()) {
            return catalog;
        }
        repository.upgrade();
        return repository.catalog();
    }

    private String backUp(Repository repository, boolean requestedFull, Consumer<String> progress)
            throws PostgresException, InterruptedException {
        await("SELECT pg_is_in_recovery()", "f", "waiting for this node's promotion");
        await(
                "SHOW archive_command",
                repository.settings().command(files.config(), "archive-push %p"),
                "waiting for archive_command to take effect, which ALTER SYSTEM or a pending restart can prevent");
        // pgBackRest refuses to work until the first checkpoint after a promotion has ended.
        sql.checkpoint(Deadline.in(RETRY_INTERVAL));
        BackupCatalog catalog = list(repository);
        boolean full =
                requestedFull || new BackupSchedule(catalog.currentIn(cluster()), records, Instant.now()).isFullDue();
        writer.backUp(repository, catalog, full, progress);
        return BackupWriter.describe(list(repository).requireLatest());
    }

    private void await(String query, String expected, String activity) throws PostgresException, InterruptedException {
        for (Deadline wait = Deadline.in(TIMEOUT.multipliedBy(3));
                !expected.equals(query(query));
                wait.pause(Duration.ofMillis(500))) {
            wait.require(activity, PostgresException::new);
        }
    }

    private String query(String text) throws PostgresException, InterruptedException {
        return sql.query("preparing a backup", Deadline.in(TIMEOUT), statement -> LocalSql.text(statement, text));
    }

    /** A recovery to a time stops at the next commit, so this makes one. */
    private String mark(Repository repository) throws PostgresException, InterruptedException {
        String name = "pgregent-" + UUID.randomUUID();
        sql.runLong(
                "creating a restore point",
                Deadline.in(TIMEOUT),
                statement -> statement.execute("SELECT txid_current(), pg_create_restore_point('" + name + "')"));
        sql.checkpoint(Deadline.in(RETRY_INTERVAL));
        repository.flush();
        // Shortly after a failover, the former primary's last files may still be on their way.
        for (Deadline wait = Deadline.in(TIMEOUT.multipliedBy(2));
                !archive.isComplete();
                wait.pause(Duration.ofMillis(200))) {
            wait.require("archiving the WAL of the former primary", PostgresException::new);
        }
        return name;
    }

    /** Carries out the request of an authenticated caller. It blocks, but backups and restores become jobs. */
    public Map<String, Object> handle(Map<String, Object> request)
            throws PostgresException, IOException, InterruptedException {
        return switch (String.valueOf(request.get("action"))) {
            case "jobs" ->
                Map.of(
                        "backup",
                        backup.toJson(),
                        "restore",
                        restores.job.toJson(),
                        "settings",
                        seen.map(Observation::backupSection).orElse(Map.of()),
                        "connection",
                        BackupSettings.quoted(restores.copy.connection()),
                        "id",
                        seen.flatMap(Observation::backup)
                                .map(BackupSettings::id)
                                .orElse(""));
            case "copy" -> ApiJson.fields(restores.contentOfCopy());
            case "discard" -> restores.startRemoval();
            default ->
                handle(
                        request,
                        repository(BackupSettings.of(request)
                                .or(() -> seen.flatMap(Observation::backup))
                                .orElseThrow(() -> new PostgresException(
                                        "backups are not enabled: run 'regentctl backup enable'"))));
        };
    }

    private Map<String, Object> handle(Map<String, Object> request, Repository repository)
            throws PostgresException, IOException, InterruptedException {
        RepositoryReports reports = new RepositoryReports(
                repository, sql, seen.filter(Observation::isPrimary).isPresent());
        RepositoryTrust trust = new RepositoryTrust(seen.flatMap(Observation::backup), repository);
        return switch (String.valueOf(request.get("action"))) {
            case "prepare" -> reports.prepare(request.get("options") instanceof List<?> options ? options : List.of());
            case "forget" ->
                Map.of(
                        "deleted",
                        !seen.flatMap(Observation::backup)
                                        .map(BackupSettings::id)
                                        .equals(Optional.of(
                                                repository.settings().id()))
                                && Files.deleteIfExists(repository.settings().file(files.config())));
            case "take-over" -> {
                reports.takeOver();
                yield Map.of();
            }
            case "exposure" -> Map.of("unexposed", trust.isUnexposed());
            case "options" -> Map.of("options", repository.options());
            case "mark" -> Map.of("name", mark(repository));
            case "timeline" ->
                Map.of(
                        "highest",
                        Math.max(
                                ArchiveListing.highestTimeline(repository, repository.catalog()),
                                restores.copy.server().timeline()));
            case "list" -> {
                BackupCatalog catalog = list(repository);
                yield ApiJson.fields(
                        reports.describe(catalog, restores.ranges(repository, catalog), records, cluster()));
            }
            case "backup" ->
                backup.start(
                        "backup", progress -> backUp(repository, Boolean.TRUE.equals(request.get("full")), progress));
            case "verify" -> restores.startDrill(trust.toRestoreFrom(request));
            case "restore" ->
                restores.startRestore(
                        trust.toRestoreFrom(request),
                        trust.isFormer(),
                        ApiJson.parse(ApiJson.text(request.get("target")), RestoreTarget.class));
            default ->
                throw new PostgresException("the action is unknown: install the same version of pgregent everywhere");
        };
    }

    /** Cancels the jobs. A restored copy keeps running. */
    @Override
    public void close() {
        threads.shutdownNow();
        backup.cancel();
        restores.job.cancel();
        archive.close();
    }
}
