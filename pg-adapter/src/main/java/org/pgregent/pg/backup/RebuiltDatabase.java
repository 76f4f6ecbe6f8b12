package org.pgregent.pg.backup;

import java.io.IOException;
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
import org.pgregent.core.model.Lsn;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.ConfFile;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.ControlData;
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
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    private RecoveryServer server(Optional<Path> bin, Map<String, String> parameters) {
        return new RecoveryServer(asOwner, new Programs(bin, Map.of()), work.resolve("data"), work, 5433, parameters);
    }

    private RecoveryServer owner() {
        return server(Optional.empty(), Map.of());
    }

    /** Returns the clusters in the repository that these options describe. */
    public List<BackupCatalog> open(List<String> options) throws PostgresException, InterruptedException {
        remove();
        owner().run("", TIMEOUT, "mkdir", "-m", "700", work).orThrow();
        owner().write(
                        work.resolve("repository.conf"),
                        Repository.globalSection(options) + "log-level-file=off\nlog-timestamp=n\nlock-path=" + work
                                + "\nspool-path=" + work + "\n");
        return BackupCatalog.parse(
                pgBackRest(TIMEOUT, line -> {}, BackupCatalog.ARGUMENTS).lines());
    }

    /** Copies the files of the backup from which a recovery reaches the time, or of the latest. */
    public void restore(BackupCatalog catalog, Optional<Instant> time, Consumer<String> progress)
            throws PostgresException, IOException, InterruptedException {
        BackupCatalog.Backup backup = catalog.baseFor(time);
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
        StringBuffer text = new StringBuffer();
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
        server.recover();
        server.stop("fast");
        if (toTheEnd) {
            requireEnd(catalog, server);
        }
        // The lost cluster may have begun a timeline without archiving any of it, and one number must stay unused.
        List<String> output =
                server.beginGeneration(Math.max(server.timeline(), catalog.lastTimeline() + 1) + 2, statements);
        server.write(
                server.data().resolve(GenerationFile.NAME),
                Generation.of(
                                System.currentTimeMillis(),
                                catalog.version(),
                                control(server).control()) + "\n");
        return output;
    }

    private void requireEnd(BackupCatalog catalog, RecoveryServer server)
            throws PostgresException, InterruptedException {
        String[] end = read("pg_wal/%08X.history".formatted(server.timeline()))
                .strip()
                .replaceFirst("(?s).*\n", "")
                .split("\t", 3);
        long segmentBytes = control(server).number("Bytes per WAL segment");

        long last = Lsn.parse(end[1]).bytes() - 1;
        String reached =
                "%08X%08X%08X".formatted(Long.parseLong(end[0]), last >>> 32, (last & 0xFFFFFFFFL) / segmentBytes);
        if (reached.compareTo(catalog.lastSegment()) < 0) {
            throw new PostgresException(
                    "the recovery has ended in the WAL file %s, but the archive goes on to %s, so later commits would be missing. To accept that, add --accept-gap"
                            .formatted(reached, catalog.lastSegment()));
        }
    }

    private static ControlData.Listing control(RecoveryServer server) throws PostgresException, InterruptedException {
        return ControlData.Listing.parse(
                server.run("", TIMEOUT, server.programs().find("pg_controldata"), server.data())
                        .orThrow()
                        .lines());
    }

    /** Moves the data into place, and its tablespaces beside it. The lost cluster's configuration files stay behind. */
    public void install(Path dataDir) throws PostgresException, InterruptedException {
        owner().run("", Repository.UNLIMITED, "sh", "-ec", """
                mkdir -p "${1%/*}"
                cd "$0/data"
                rm -f patroni.dynamic.json postgresql*.conf*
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

    public void remove() throws PostgresException, InterruptedException {
        owner().stop("immediate");
        owner().run("", Repository.UNLIMITED, "rm", "-rf", "--", work).orThrow();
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
