package org.pgregent.pg.backup;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.pgregent.core.model.Generation;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.ConfFile;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.DiskSpace;
import org.pgregent.pg.process.GenerationFile;
import org.pgregent.pg.process.Programs;

/**
 * Restores the database of a lost cluster on a machine without an agent. It only reads the repository, and nothing that it
 * leaves has the keys. Its methods block.
 *
 * @param asOwner the words that make a program run as the user postgres
 * @param work a private directory, which {@link #remove} deletes
 */
public record RebuiltDatabase(List<String> asOwner, Path work) {
    /** Names the last file that the archive had at the restore. */
    private static final String ORIGIN = "pgregent.restored-up-to";

    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private RecoveryServer server(Optional<Path> bin, Map<String, String> parameters) {
        return new RecoveryServer(asOwner, new Programs(bin, Map.of()), work.resolve("data"), work, 5433, parameters);
    }

    private RecoveryServer owner() {
        return server(Optional.empty(), Map.of());
    }

    /** Returns the clusters in the repository that these options describe. */
    public List<BackupCatalog> open(List<String> options) throws PostgresException, InterruptedException {
        owner().stop("immediate");
        owner().run("", TIMEOUT, "mkdir", "-p", "-m", "700", work).orThrow();
        owner().write(
                        work.resolve("repository.conf"),
                        Repository.globalSection(options) + "log-level-file=off\nlog-timestamp=n\nlock-path=" + work
                                + "\nspool-path=" + work + "\n");
        return BackupCatalog.parse(
                pgBackRest(TIMEOUT, line -> {}, BackupCatalog.ARGUMENTS).lines());
    }

    /** Copies the files of the backup from which a recovery reaches the time, or of the latest. */
    public void restore(BackupCatalog catalog, Optional<Instant> time, boolean toTheEnd, Consumer<String> progress)
            throws PostgresException, IOException, InterruptedException {
        BackupCatalog.Backup backup = catalog.baseFor(time);
        String request = backup.label() + " " + catalog.system() + " "
                + time.map(Instant::toString).orElse(catalog.lastSegment()) + "\n";
        // The archive may have been repaired since a recovery that ended early.
        if (isRecovered()
                && read("../request").equals(request)
                && (!toTheEnd || read("../recovered").compareTo(catalog.lastSegment()) >= 0)) {
            progress.accept("Using the database that the last attempt has restored");
            return;
        }
        delete(Stream.of("recovered", "data", "tablespaces").map(work::resolve).toArray());
        owner().write(work.resolve("request"), request);
        Optional<String> lack = DiskSpace.lackOfRoom(work, backup.bytes());
        if (lack.isPresent()) {
            throw new PostgresException(lack.get() + ": free some space, or use another --base-dir");
        }
        List<String> arguments = new ArrayList<>(List.of("--stanza=" + catalog.stanza(), "--log-level-console=detail"));
        arguments.addAll(owner().restoreArguments(
                        backup,
                        work.resolve("tablespaces"),
                        "time",
                        time.map(RecoveryServer::target).orElse("")));
        pgBackRest(
                Repository.UNLIMITED,
                Repository.percentages("Restoring the backup " + backup.label(), progress),
                arguments);
    }

    /** Returns a file of the restored data directory, or an empty string. */
    public String read(String name) throws PostgresException, InterruptedException {
        StringBuilder text = new StringBuilder();
        return Commands.run(
                                Stream.concat(
                                                asOwner.stream(),
                                                Stream.of(
                                                        "cat",
                                                        owner().data()
                                                                .resolve(name)
                                                                .toString()))
                                        .toList(),
                                Map.of(),
                                Deadline.in(TIMEOUT),
                                line -> text.append(line).append('\n'))
                        .isSuccess()
                ? text.toString()
                : "";
    }

    /**
     * Replays the WAL, and runs the statements in a new generation. Returns their output.
     *
     * @param toTheEnd whether the recovery must reach the archive's last file, because at a gap it would end without an error
     */
    public List<String> recover(BackupCatalog catalog, boolean toTheEnd, Path bin, List<String> statements)
            throws PostgresException, IOException, InterruptedException {
        RecoveryServer server = server(Optional.of(bin), ConfFile.values(read("postgresql.conf.backup")));
        if (!isRecovered()) {
            // Replaying CREATE TABLESPACE would write to the original's directory, which this machine may have. It must
            // fail instead.
            server.run("", TIMEOUT, "chmod", "500", server.data().resolve("pg_tblspc"))
                    .orThrow();
            server.recover();
            server.stop("fast");
            server.write(work.resolve("recovered"), server.lastReplayedSegment());
        }
        if (toTheEnd) {
            RecoveryServer.requireEnd(
                    read("../recovered").strip(), catalog.lastSegment(), "to go on without them, add --accept-gap");
        }
        server.write(server.data().resolve(ORIGIN), catalog.lastSegment());
        // The lost cluster may have begun a timeline without archiving any of it, and one number must stay unused.
        List<String> output =
                server.beginGeneration(Math.max(server.timeline(), catalog.lastTimeline() + 1) + 2, statements);
        server.write(
                server.data().resolve(GenerationFile.NAME),
                Generation.of(
                                System.currentTimeMillis(),
                                catalog.version(),
                                server.control().control()) + "\n");
        return output;
    }

    private boolean isRecovered() {
        return work.resolve("recovered").toFile().length() > 0 && Files.exists(work.resolve("data"));
    }

    /** Whether the cluster from whose backup this data directory was rebuilt has archived since, and thus still exists. */
    static boolean hasLivingOriginal(Path dataDir, BackupCatalog catalog) throws IOException {
        return Files.exists(dataDir.resolve(ORIGIN))
                && Files.readString(dataDir.resolve(ORIGIN)).compareTo(catalog.lastSegment()) < 0
                && GenerationFile.read(dataDir)
                        .filter(own ->
                                catalog.lastTimeline() < own.start().timeline().number())
                        .isPresent();
    }

    /** Moves the data into place, and its tablespaces beside it. The lost cluster's configuration files stay behind. */
    public void install(Path dataDir) throws PostgresException, InterruptedException {
        owner().run("", Repository.UNLIMITED, "sh", "-ec", """
                mkdir -p "${1%/*}"
                cd "$0/data"
                chmod 700 pg_tblspc
                rm -f ../recovered patroni.dynamic.json postgresql*.conf*
                for link in pg_tblspc/*; do
                  case $(readlink "$link") in "$0"/*)
                    mv -T "$(readlink "$link")" "$1.tablespace-${link#*/}"
                    ln -sfn "$1.tablespace-${link#*/}" "$link"
                  esac
                done
                mv -T "$0/data" "$1"
                sync -f "$1"
                """, work, dataDir).orThrow();
    }

    /** Deletes the keys, and everything else unless it is a complete restore, which may have taken hours. Returns whether that stays. */
    public boolean remove() throws PostgresException, InterruptedException {
        owner().stop("immediate");
        delete(isRecovered() ? work.resolve("repository.conf") : work);
        return isRecovered();
    }

    private void delete(Object... paths) throws PostgresException, InterruptedException {
        owner().run(
                        "",
                        Repository.UNLIMITED,
                        Stream.concat(
                                        Stream.of(
                                                "sh",
                                                "-c",
                                                "[ ! -d \"$0\" ] || chmod 700 \"$0\"; rm -rf -- \"$@\"",
                                                work.resolve("data/pg_tblspc")),
                                        Stream.of(paths))
                                .toArray())
                .orThrow();
    }

    private Commands.Result pgBackRest(Duration timeout, Consumer<String> onLine, List<String> arguments)
            throws PostgresException, InterruptedException {
        return Repository.checked(Commands.run(
                Stream.of(
                                asOwner,
                                RecoveryServer.BOUND,
                                List.of("pgbackrest", "--config=" + work.resolve("repository.conf")),
                                arguments)
                        .flatMap(List::stream)
                        .toList(),
                Commands.C_LOCALE,
                Deadline.in(timeout),
                onLine));
    }
}
