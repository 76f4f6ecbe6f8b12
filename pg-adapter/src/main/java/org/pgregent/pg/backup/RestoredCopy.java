package org.pgregent.pg.backup;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.backup.BackupCatalog.Backup;
import org.pgregent.pg.config.BackupSettings;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.process.AtomicFiles;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.DiskSpace;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.process.Programs;
import org.pgregent.pg.sql.Connections;

/** A backup that is restored and runs in the state directory, beside the cluster. Its methods block. */
record RestoredCopy(PgConfigFiles files, Programs programs, String name, int port) {

    /** The target that stands for the end of the archive. */
    static final String LATEST = "the end of the archive";

    Path directory() {
        return BackupSettings.directory(files.config()).resolve(name);
    }

    RecoveryServer server() throws InterruptedException {
        return new RecoveryServer(
                List.of(), ownPrograms(), data(), BackupSettings.directory(files.config()), port, files.values());
    }

    private Programs ownPrograms() throws InterruptedException {
        try {
            return programsOf(PgVersions.ofDataDirectory(data()));
        } catch (PostgresException noCopyOrUninstalled) {
            // Any version's pg_ctl stops a server.
            return programs;
        }
    }

    /** A backup from before a major upgrade needs the former version. */
    Programs programsOf(int version) throws PostgresException, InterruptedException {
        return programs.ofVersion(version, files.config().directories().binDirTemplate());
    }

    boolean isOfAnotherVersion() throws PostgresException, InterruptedException {
        return programs.versionMismatch(data()).isPresent();
    }

    Path data() {
        return directory().resolve("data");
    }

    /** Returns the options with which a client program of the agent's user connects. */
    List<String> connection() {
        return List.of(
                "-h",
                BackupSettings.directory(files.config()).toString(),
                "-p",
                Integer.toString(port),
                "-U",
                files.config().authentication().superuser().username());
    }

    /** Returns the target of a copy whose recovery was completed. */
    Optional<String> target() throws IOException {
        Path file = directory().resolve("target");
        return Files.exists(file) ? Optional.of(Files.readString(file)) : Optional.empty();
    }

    Optional<String> lackOfRoom(long bytes) throws IOException {
        return DiskSpace.lackOfRoom(directory(), bytes);
    }

    /** Returns when the copy accepts writes. A recovery that ends before the target fails, and the copy is then removed. */
    void restore(Repository repository, Backup backup, String type, String target, Consumer<String> progress)
            throws PostgresException, IOException, InterruptedException {
        discard();
        requireRoom(backup.bytes());
        try {
            AtomicFiles.createPrivateDirectory(directory());
            repository.copy(
                    "Restoring the backup " + backup.label(),
                    Repository.UNLIMITED,
                    progress,
                    server().restoreArguments(
                                    backup,
                                    directory().resolve("tablespaces"),
                                    type,
                                    target.equals(LATEST) ? "" : target));
            // Replaying CREATE TABLESPACE would link the copy to the live server's files. It must fail instead.
            Files.setPosixFilePermissions(data().resolve("pg_tblspc"), PosixFilePermissions.fromString("r-x------"));
            progress.accept("Replaying WAL");
            Instant began = Instant.now().truncatedTo(ChronoUnit.SECONDS);
            String last = target.equals(LATEST) ? repository.catalog().lastSegment() : "";
            server().recover();
            if (!last.isEmpty()) {
                RecoveryServer.requireEnd(server().lastReplayedSegment(), last, "give a time before the gap");
            }
            // The archive goes on, so a later request for its end must not take this copy.
            AtomicFiles.write(
                    directory().resolve("target"),
                    target.equals(LATEST) ? LATEST + " as it was at " + began : target,
                    AtomicFiles.PRIVATE_FILE);
        } catch (PostgresException | IOException | InterruptedException e) {
            discard();
            throw e;
        }
    }

    private void requireRoom(long bytes) throws IOException, PostgresException {
        Optional<String> lack = lackOfRoom(bytes);
        if (lack.isPresent()) {
            throw new PostgresException(lack.get() + ": free some space, or choose another node with --member");
        }
    }

    /** Checks all tables and B-tree indexes. PostgreSQL 13 lacks pg_amcheck, so there all rows are read instead. */
    void check() throws PostgresException, InterruptedException {
        boolean old = PgVersions.ofDataDirectory(data()) < 14;
        List<String> arguments = new ArrayList<>(connection());
        arguments.addAll(
                old
                        ? List.of("--no-sync", "--file=/dev/null")
                        : List.of("--all", "--install-missing", "--heapallindexed"));
        run(old ? "pg_dumpall" : "pg_amcheck", Repository.UNLIMITED, arguments).orThrow();
    }

    void discard() throws PostgresException, InterruptedException {
        server().stop("immediate");
        if (Files.exists(directory())) {
            data().resolve("pg_tblspc").toFile().setWritable(true);
            // The target goes first, so that a half-deleted copy does not count as complete. Links are not followed.
            Commands.runChildless(
                            List.of(
                                    "rm",
                                    "-rf",
                                    "--",
                                    directory().resolve("target").toString(),
                                    directory().toString()),
                            Deadline.in(Repository.UNLIMITED))
                    .orThrow();
        }
    }

    private Commands.Result run(String program, Duration timeout, List<String> arguments)
            throws PostgresException, InterruptedException {
        return Commands.run(
                Stream.concat(Stream.of(programs.find(program).toString()), arguments.stream())
                        .toList(),
                Map.of("PGOPTIONS", Connections.SESSION_OPTIONS + "0 -c default_transaction_read_only=off"),
                Deadline.in(timeout));
    }
}
