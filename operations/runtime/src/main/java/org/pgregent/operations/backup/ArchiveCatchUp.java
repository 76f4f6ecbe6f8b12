package org.pgregent.operations.backup;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Consumer;
import java.util.stream.Stream;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.DiskSpace;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.replication.SkippedTimelines;

/**
 * Brings the surviving node up to date from the WAL archive during {@code regent recover}. {@link #fetch} downloads and
 * verifies the WAL that the node lacks. {@link #install} moves it into pg_wal, where PostgreSQL replays it before any
 * promotion. The methods block.
 */
public final class ArchiveCatchUp {

    private static final Duration FILE_TIMEOUT = Duration.ofMinutes(2);

    /** The exit code of archive-get for a file that the archive does not have. */
    private static final int NOT_ARCHIVED = 1;

    /**
     * Moves the downloaded files into pg_wal. The script creates standby.signal so that a former primary replays them
     * as a standby, and .done files so that they are not archived again.
     */
    private static final String INSTALL = """
            umask 077
            data=$1 staging=$2
            shift 2
            touch "$data/standby.signal"
            sync -f "$data" "$staging"
            for name; do
                touch "$data/pg_wal/archive_status/$name.done"
                mv "$staging/$name" "$data/pg_wal/$name"
            done
            sync -f "$staging"
            """;

    /**
     * The result of {@link #fetch}.
     *
     * @param end where the node's WAL ends with these files
     * @param files in the order in which they must be installed
     * @param omissions for the operator, one sentence on each reason why archived commits may be missing
     * @param highestTimeline the highest timeline in the archive, even if it does not continue the node's WAL
     */
    public record Fetched(LocalWal.End end, List<String> files, List<String> omissions, Timeline highestTimeline) {}

    private final LocalWal wal;
    private final List<String> program;
    private final Path staging;
    private final Consumer<String> progress;

    /** @param program the beginning of a command line of pgBackRest, with its configuration and stanza */
    public ArchiveCatchUp(LocalWal wal, List<String> program, Consumer<String> progress) {
        this.wal = wal;
        this.program = program;
        this.staging = wal.directory().resolve("pgregent_recover");
        this.progress = progress;
    }

    /** Downloads the WAL after {@code own} to a staging directory. Throws if the archive cannot be read at all. */
    public Fetched fetch(LocalWal.End own) throws PostgresException, IOException, InterruptedException {
        List<String> omissions = new ArrayList<>();
        ArchiveIndex archive = readIndex(omissions);
        ArchiveContinuation continuation = new ArchiveContinuation(
                archive, wal.history(own.end().timeline()), own.end().position());
        discard();
        wal.shell("mkdir -m 700 \"$1\"", staging).orThrow();
        List<String> files = new ArrayList<>();
        try {
            download(continuation, files);
        } catch (PostgresException e) {
            omissions.add("The download of the archive has stopped: " + e.getMessage() + ".");
        }
        WalSegments segments = archive.segments();
        LocalWal.End end = files.isEmpty() ? own : verify(continuation, own, files.get(files.size() - 1));
        Lsn position = end.end().position();
        WalHistory reached = continuation.history().upTo(end.end().timeline());
        files.removeIf(name -> end.equals(own) || segments.numberOf(name) > segments.lastBefore(position));
        files.addAll(fetchHistories(own.end().timeline(), reached));
        for (ArchiveIndex.Run run : continuation.leftOut(reached, position)) {
            omissions.add(describe(run, continuation.history(), segments));
        }
        return new Fetched(end, files, omissions, new Timeline(archive.highestTimeline()));
    }

    private ArchiveIndex readIndex(List<String> omissions) throws PostgresException, InterruptedException {
        PgBackRest checked = (timeout, onLine, arguments) -> Repository.checked(pgBackRest(timeout, onLine, arguments));
        Commands.Result info = checked.run(FILE_TIMEOUT, line -> {}, BackupCatalog.ARGUMENTS);
        BackupCatalog current = BackupCatalog.parse(info.lines()).stream()
                .findFirst()
                .orElseThrow(() -> new PostgresException("the repository does not have this cluster"));
        ControlData.Listing control = wal.control();
        String system = control.control().systemId().value();
        BackupCatalog database = current.databases()
                .filter(each -> each.system().equals(system))
                .findFirst()
                .orElseThrow(() -> new PostgresException("the repository does not have the database " + system));
        if (!database.equals(current)) {
            omissions.add("The archive goes on with PostgreSQL " + current.version()
                    + ", whose WAL this node cannot replay.");
        }
        ArchiveIndex index = ArchiveListing.read(checked, database);
        if (!index.segments().equals(LocalWal.segments(control))) {
            throw new PostgresException("the repository has no backup with this node's size of WAL segments");
        }
        return index;
    }

    /** Adds the name of each segment to {@code files} once it is staged and agrees with the node's own WAL. */
    private void download(ArchiveContinuation continuation, List<String> files)
            throws PostgresException, IOException, InterruptedException {
        WalSegments segments = continuation.archive().segments();
        List<String> names = continuation.segments();
        for (String name : names) {
            if (files.size() % 100 == 0) {
                progress.accept("Fetching WAL from the archive: %s of %s files.".formatted(files.size(), names.size()));
            }
            if (DiskSpace.lackOfRoom(staging, segments.bytes()).isPresent()) {
                throw new PostgresException("%s needs another %s MB of free space"
                        .formatted(wal.directory(), ((names.size() - files.size()) * segments.bytes()) >> 20));
            }
            require(name);
            if (files.isEmpty() && !beginsWithOwnWal(name, continuation)) {
                throw new PostgresException(name + " differs from this node's own WAL, which is kept");
            }
            files.add(name);
        }
        downloadPartialSegment(continuation, names).ifPresent(files::add);
    }

    /** Stages the partial segment that follows the complete segments, and returns its name if it is usable. */
    private Optional<String> downloadPartialSegment(ArchiveContinuation continuation, List<String> names)
            throws PostgresException, InterruptedException {
        WalSegments segments = continuation.archive().segments();
        // After a promotion, the archive may end with the old timeline's .partial segment. The new primary archives
        // that file at once, but its own first segment up to a minute later.
        Timeline last =
                names.isEmpty() ? continuation.own().timeline() : WalSegments.timelineOf(names.get(names.size() - 1));
        String partial = segments.name(last, segments.numberOf(continuation.end()) + names.size());
        if (!get(partial + ".partial", partial)) {
            return Optional.empty();
        }
        boolean continuesOwnWal = !names.isEmpty() || beginsWithOwnWal(partial, continuation);
        return continuesOwnWal ? Optional.of(partial) : Optional.empty();
    }

    /**
     * Whether the downloaded segment matches the node's own segment up to the end of the node's WAL. The name does not
     * prove this, because two servers may have written different WAL under the same timeline number.
     */
    private boolean beginsWithOwnWal(String name, ArchiveContinuation continuation)
            throws PostgresException, InterruptedException {
        WalSegments segments = continuation.archive().segments();
        long bytes = continuation.end().bytes() % segments.bytes();
        Path own = wal.directory().resolve(continuation.own().nameOf(segments.numberOf(name), segments));
        return bytes == 0
                || wal.shell("cmp -n \"$@\"", bytes, own, staging.resolve(name)).isSuccess();
    }

    /** Returns where the valid WAL ends with the staged segments, or {@code own} if they add nothing. */
    private LocalWal.End verify(ArchiveContinuation continuation, LocalWal.End own, String lastFile)
            throws PostgresException, IOException, InterruptedException {
        WalHistory history = continuation.history().upTo(WalSegments.timelineOf(lastFile));
        long first = continuation.archive().segments().numberOf(own.lastRecord());
        LocalWal.End found = wal.scan(history, first, List.of(staging, wal.directory()));
        if (!found.end().position().isAfter(own.end().position())) {
            return own;
        }
        if (found.end().position().isBefore(history.upTo(found.end().timeline()).start())) {
            throw new PostgresException("the archived WAL is damaged at " + found.end());
        }
        return new LocalWal.End(
                found.end(), found.lastRecord(), found.lastCommit().or(own::lastCommit));
    }

    /**
     * Downloads the history files of the timelines after {@code own}. A skipped timeline number gets a placeholder
     * file, because PostgreSQL stops searching for later timelines at the first missing file.
     */
    private List<String> fetchHistories(Timeline own, WalHistory reached)
            throws PostgresException, InterruptedException {
        List<String> names = new ArrayList<>();
        for (long number = own.number() + 1; number <= reached.timeline().number(); number++) {
            String name = LocalWal.historyName(number);
            if (number == reached.timeline().number()
                    || reached.endOf(new Timeline(number)).isPresent()) {
                require(name);
            } else {
                wal.shell("umask 077; printf %s \"$1\" >\"$2\"", SkippedTimelines.CONTENT, staging.resolve(name))
                        .orThrow();
            }
            names.add(name);
        }
        return names;
    }

    private static String describe(ArchiveIndex.Run run, WalHistory wanted, WalSegments segments) {
        String why = run.timeline().equals(wanted.timeline())
                ? "but an earlier file is missing or unusable"
                : "but that does not continue this node's WAL";
        return "The archive goes on to %s on timeline %s, archived at %s, %s."
                .formatted(segments.name(run.timeline(), run.last()), run.timeline(), run.lastArchived(), why);
    }

    private void require(String name) throws PostgresException, InterruptedException {
        if (!get(name, name)) {
            throw new PostgresException("the archive no longer has " + name);
        }
    }

    /**
     * Downloads a file, or returns false if the archive lacks it. The file has a temporary name until it is complete,
     * so a failed download cannot be mistaken for a segment.
     */
    private boolean get(String name, String stagedName) throws PostgresException, InterruptedException {
        Path draft = staging.resolve("download");
        Commands.Result result =
                pgBackRest(FILE_TIMEOUT, line -> {}, List.of("--io-timeout=20", "archive-get", name, draft.toString()));
        if (result.exitCode() == NOT_ARCHIVED) {
            return false;
        }
        Repository.checked(result);
        wal.shell("mv \"$@\"", draft, staging.resolve(stagedName)).orThrow();
        return true;
    }

    private Commands.Result pgBackRest(Duration timeout, Consumer<String> onLine, List<String> arguments)
            throws PostgresException, InterruptedException {
        return wal.run(Stream.concat(program.stream(), arguments.stream()).toList(), timeout, onLine);
    }

    /** PostgreSQL must be stopped, and its WAL must still end where it did before {@link #fetch}. */
    public void install(Fetched fetched) throws PostgresException, InterruptedException {
        wal.shell(
                        INSTALL,
                        Stream.concat(Stream.of(wal.dataDir(), staging), fetched.files().stream())
                                .toArray())
                .orThrow();
        discard();
    }

    /** Deletes the files that were not installed. */
    public void discard() throws PostgresException, InterruptedException {
        wal.shell("rm -rf -- \"$1\"", staging).orThrow();
    }
}
