package org.pgregent.pg.backup;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.BackupSettings;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.process.AtomicFiles;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.DiskSpace;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.process.ProcFs;
import org.pgregent.pg.process.Programs;
import org.pgregent.pg.process.ServerLog;
import org.pgregent.pg.process.ServerProcesses;
import org.pgregent.pg.sql.Connections;

/** A backup that is restored and runs in the state directory, beside the cluster. Its methods block. */
record RestoredCopy(PgConfigFiles files, Programs programs, String name, int port) {

    private static final Duration TIMEOUT = Duration.ofMinutes(2);

    /** What a copy leaves free for the cluster, unless that is more than a tenth of the disk. */
    private static final long RESERVE_MAX = 10L << 30;

    Path directory() {
        return BackupSettings.directory(files.config()).resolve(name);
    }

    private Path data() {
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
        DiskSpace space = DiskSpace.of(directory());
        long needed = bytes + Math.min(RESERVE_MAX, (space.used() + space.usable()) / 10);
        return Optional.of("the copy and a reserve for the cluster need %s MB in %s, but %s MB are free"
                        .formatted(needed >> 20, directory().getParent(), space.usable() >> 20))
                .filter(any -> needed > space.usable());
    }

    /** Returns when the copy accepts writes. A recovery that ends before the target fails, and the copy is then removed. */
    void restore(Repository repository, Repository.Backup backup, String type, String target, Consumer<String> progress)
            throws PostgresException, IOException, InterruptedException {
        discard();
        requireRoom(backup.bytes());
        try {
            AtomicFiles.createPrivateDirectory(directory());
            // A server that pauses at its target would keep the locks of the transactions that were open then.
            repository.copy(
                    "Restoring the backup " + backup.label(),
                    progress,
                    List.of(
                            "--pg1-path=" + data(),
                            "--tablespace-map-all=" + directory().resolve("tablespaces"),
                            "--set=" + backup.label(),
                            "--type=" + type,
                            "--target=" + target,
                            "--target-action=promote",
                            "--archive-mode=off",
                            "restore"));
            // Replaying CREATE TABLESPACE would link the copy to the live server's files. It must fail instead.
            Files.setPosixFilePermissions(data().resolve("pg_tblspc"), PosixFilePermissions.fromString("r-x------"));
            progress.accept("Replaying WAL");
            start();
            AtomicFiles.write(directory().resolve("target"), target, AtomicFiles.PRIVATE_FILE);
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

    void start() throws PostgresException, IOException, InterruptedException {
        Path log = directory().resolve("postmaster.log");
        if (!isRunning()) {
            // A failure shows in the loop below, with the server's own reason.
            run(
                    "pg_ctl",
                    TIMEOUT,
                    List.of(
                            "start",
                            "-D",
                            data().toString(),
                            "-l",
                            log.toString(),
                            "-o",
                            BackupSettings.quoted(RecoveryServer.options(files.config(), files.values(), port))));
        }
        for (Deadline end = Deadline.in(Repository.UNLIMITED); !isReady(); end.pause(Duration.ofMillis(250))) {
            if (!isRunning()) {
                throw new PostgresException(
                        "the recovery has failed; it cannot cross a gap in the archive or a CREATE TABLESPACE:  "
                                + new ServerLog(log, data()).tail().replaceFirst(" \\(more in .*", ""));
            }
            requireRoom(0);
        }
    }

    private boolean isRunning() {
        return ServerProcesses.pidInFile(data()).stream().anyMatch(pid -> ProcFs.hasWorkingDirectory(pid, data()));
    }

    private boolean isReady() throws IOException {
        try {
            return isRunning()
                    && Files.readString(data().resolve("postmaster.pid")).contains("\nready");
        } catch (NoSuchFileException exited) {
            return false;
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
        if (isRunning()) {
            run("pg_ctl", TIMEOUT, List.of("stop", "-m", "immediate", "-D", data().toString()))
                    .orThrow();
        }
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
