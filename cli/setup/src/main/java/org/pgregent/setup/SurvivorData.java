package org.pgregent.setup;

import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.stream.Stream;
import org.pgregent.config.ClientConfig;
import org.pgregent.core.model.DynamicConfig;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.SystemId;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;
import org.pgregent.ctl.client.CtlException;
import org.pgregent.ctl.console.Terminal;
import org.pgregent.host.StateEntry;
import org.pgregent.operations.backup.ArchiveCatchUp;
import org.pgregent.operations.backup.BackupRecords;
import org.pgregent.operations.backup.LocalWal;
import org.pgregent.operations.provisioning.LocalMachine;
import org.pgregent.operations.provisioning.LocalServer;
import org.pgregent.operations.provisioning.SetupException;
import org.pgregent.pg.config.BackupSettings;

/**
 * Fetches the archived WAL that the surviving node lacks for {@code regent recover}, and tells the operator up to which
 * point the data is recovered.
 */
final class SurvivorData {

    /**
     * The number of timelines that the promotion skips if the archive was not read. Failovers that this node has missed
     * may already have used those timeline numbers.
     */
    private static final int UNSEEN_TIMELINES = 10;

    private final ClientConfig config;
    private final LocalServer server;
    private final LocalWal wal;
    private final Terminal terminal;
    private final List<String> omissions = new ArrayList<>();
    private Optional<LocalWal.End> own = Optional.empty();
    private Optional<ArchiveCatchUp> archive = Optional.empty();
    private Optional<ArchiveCatchUp.Fetched> fetched = Optional.empty();
    private boolean hasArchive;
    private boolean isManaged;

    SurvivorData(ClientConfig config, LocalServer server, Terminal terminal) throws IOException, InterruptedException {
        this.config = config;
        this.server = server;
        this.wal = server.wal();
        this.terminal = terminal;
    }

    void readOwnWal() throws IOException, InterruptedException {
        try {
            own = Optional.of(wal.end());
            terminal.println("This node's WAL ends at " + describe(own.get()));
        } catch (PostgresException e) {
            terminal.println("The end of this node's WAL is unknown: " + e.getMessage() + ".");
        }
    }

    /**
     * Fetches the archived WAL that follows the end of this node's WAL. If some archived commits may be missing, it
     * asks whether to continue, and throws if the operator declines.
     */
    void readArchive(boolean skip) throws IOException, CtlException, InterruptedException {
        Map<String, Object> postgresql = new DynamicConfig(server.dynamicConfiguration()).section("postgresql");
        Optional<BackupSettings> backup = BackupSettings.of(postgresql);
        isManaged = backup.isPresent();
        hasArchive = isManaged || hasOperatorsArchive(postgresql);
        if (!hasArchive) {
            terminal.println("This node knows of no WAL archive.");
        } else if (skip) {
            omissions.add("The archive was not read, because of --without-archive.");
            terminal.println(
                    isManaged
                            ? "The backup repository will not be trusted afterwards."
                            : "A restore_command of your own is still used. After a theft, remove it first.");
        } else if (backup.isEmpty()) {
            omissions.add("This command cannot read an archive that 'regentctl backup' does not manage. PostgreSQL"
                    + " replays it only if this node has a working postgresql.recovery_conf.restore_command.");
        } else if (!backup.get().trusted()) {
            omissions.add("The archive is not trusted, because somebody else may have its keys.");
        } else if (own.isEmpty()) {
            omissions.add("The archive cannot be compared with this node's WAL.");
        } else {
            terminal.println("IF A LOST MACHINE WAS STOLEN, cancel this command and use --without-archive. Its keys can"
                    + " write to the archive, and forged WAL can change the data and run programs on this node.");
            recordedGap()
                    .ifPresent(time -> omissions.add("At " + time + ", the cluster recorded a gap in the"
                            + " archive: some WAL was never archived."));
            fetch(backup.get(), own.get());
        }
        omissions.forEach(terminal::println);
        if (!omissions.isEmpty()
                && !skip
                && !terminal.confirm("ARCHIVED COMMITS MAY BE MISSING. Go on without them?")) {
            throw new SetupException("nothing was changed. Remove the cause and repeat this command, or restore the"
                    + " archive on another machine with 'regent init --from-backup'");
        }
    }

    /**
     * Returns when the cluster recorded that some WAL was never archived, if it did. This is read from the agent's
     * records, because the archive itself cannot show that its newest WAL is missing.
     */
    private Optional<Instant> recordedGap() throws IOException, InterruptedException {
        Path file = StateEntry.BACKUP_RECORDS.in(config.stateDir().orElseThrow());
        try {
            Optional<String> text = LocalMachine.postgres().read(file);
            return text.isPresent() ? BackupRecords.gapIn(text.get()) : Optional.empty();
        } catch (IOException e) {
            throw new SetupException("cannot read " + file + " (" + e.getMessage() + "): correct that, or delete it");
        }
    }

    private boolean hasOperatorsArchive(Map<String, Object> postgresql) {
        Map<String, Object> parameters = new DynamicConfig(postgresql).section("parameters");
        return Stream.of("archive_command", "archive_library")
                .map(name ->
                        config.text("postgresql.parameters." + name).orElse(Objects.toString(parameters.get(name), "")))
                .anyMatch(value -> !value.isBlank() && !value.equals(BackupSettings.NO_ARCHIVE));
    }

    private void fetch(BackupSettings backup, LocalWal.End from) throws IOException, InterruptedException {
        List<String> program = backup.program(config.stateDir().orElseThrow(), LocalMachine.text(config, "scope"));
        ArchiveCatchUp catchUp = new ArchiveCatchUp(wal, program, terminal::println);
        archive = Optional.of(catchUp);
        Runtime.getRuntime().addShutdownHook(new Thread(() -> discard(catchUp)));
        try {
            ArchiveCatchUp.Fetched result = catchUp.fetch(from);
            fetched = Optional.of(result);
            omissions.addAll(result.omissions());
            if (!result.files().isEmpty()) {
                terminal.println("The archive has more WAL than this node, up to " + describe(result.end()));
            } else if (omissions.isEmpty()) {
                terminal.println("The archive has no later WAL.");
            }
        } catch (PostgresException e) {
            omissions.add("The archive cannot be read: " + e.getMessage() + ".");
        }
    }

    private synchronized void discard(ArchiveCatchUp catchUp) {
        try {
            catchUp.discard();
        } catch (PostgresException | InterruptedException e) {
            System.err.println("The files from the archive were not deleted: " + e.getMessage());
        }
    }

    private static String describe(LocalWal.End end) {
        return end.end()
                + end.lastCommit()
                        .map(time -> ", and its last commit is from " + time)
                        .orElse("") + ".";
    }

    SystemId system() throws PostgresException, InterruptedException {
        return wal.control().control().systemId();
    }

    /**
     * Adds the fetched WAL to the stopped server's WAL. Returns the highest timeline that may have been used, so that
     * the promotion can choose a higher one. After Ctrl-C, the cleanup waits until this method has finished.
     */
    synchronized Timeline install() throws PostgresException, IOException, InterruptedException {
        if (fetched.isPresent() && !fetched.get().files().isEmpty()) {
            if (!wal.end().end().equals(own.orElseThrow().end())) {
                throw new SetupException(
                        "this node has received more WAL meanwhile, so the archive must be compared with"
                                + " it again: repeat this command. The agent and PostgreSQL are stopped");
            }
            archive.orElseThrow().install(fetched.get());
        }
        Timeline assumed = new Timeline(wal.timeline().number() + (hasArchive ? UNSEEN_TIMELINES : 0));
        Timeline used = fetched.map(ArchiveCatchUp.Fetched::highestTimeline).orElse(assumed);
        // Skipped timelines get placeholder history files. Keep them out of a managed repository, where they would
        // overwrite the real files. An archive with the operator's own restore_command does need them, and there the
        // agent can check which files already exist.
        if (isManaged) {
            wal.markHistoriesArchived(used);
        }
        return used;
    }

    /**
     * Prints how far the promoted server has replayed the WAL. Throws if replay ended before the position that the
     * operator was shown when confirming the recovery.
     */
    void report() throws PostgresException, IOException, InterruptedException {
        Lsn replayed = wal.promotedAt();
        Optional<LocalWal.End> expected =
                fetched.map(ArchiveCatchUp.Fetched::end).or(() -> own);
        Lsn confirmed = expected.map(end -> end.end().position()).orElse(Lsn.ZERO);
        Optional<Instant> lastCommit = Optional.empty();
        if (!replayed.equals(confirmed)) {
            // Replay ended at an unexpected position, so ask PostgreSQL for the time of the last transaction. This is
            // only a fallback: the time may belong to a rollback, and it is missing if replay began after the last
            // commit.
            lastCommit = lastReplayedTransaction();
        }
        if (lastCommit.isEmpty() && !replayed.isBefore(confirmed)) {
            lastCommit = expected.flatMap(LocalWal.End::lastCommit);
        }
        if (lastCommit.isPresent()) {
            terminal.println(
                    "The data ends with the commit of %s, at WAL position %s.".formatted(lastCommit.get(), replayed));
        } else {
            terminal.println(
                    "The data ends at WAL position %s. The time of its last commit is unknown.".formatted(replayed));
        }
        omissions.forEach(terminal::println);
        if (replayed.isBefore(confirmed)) {
            throw new SetupException(
                    "this node is the primary, but COMMITS MAY BE MISSING: its replay should have reached " + confirmed
                            + ". Stop the applications, and see 'regentctl logs --postgres'");
        }
    }

    private Optional<Instant> lastReplayedTransaction() throws IOException, InterruptedException {
        String micros = server.sql("SELECT (extract(epoch FROM pg_last_xact_replay_timestamp()) * 1e6)::bigint");
        return micros.isEmpty()
                ? Optional.empty()
                : Optional.of(Instant.EPOCH.plus(Long.parseLong(micros), ChronoUnit.MICROS));
    }
}
