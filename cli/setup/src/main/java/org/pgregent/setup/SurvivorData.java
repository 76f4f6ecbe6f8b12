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

/** Completes the node's WAL from the archive for {@code regent recover}, and says what the data contains. */
final class SurvivorData {

    /** If the archive is not read, the promotion allows for this many failovers that the node has missed. */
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

    /** Fetches the WAL that continues this node's. Throws unless the operator accepts what cannot be replayed. */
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

    /** The archive itself does not show a gap at its end. */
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
                terminal.println("The archive continues this node's WAL up to " + describe(result.end()));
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
     * Adds the fetched WAL to that of the stopped server, and returns the timeline that the promotion must exceed.
     * Ctrl-C waits for this method.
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
        // The operator's own restore_command needs the placeholders, and lets the agent see which files exist.
        if (isManaged) {
            wal.markHistoriesArchived(used);
        }
        return used;
    }

    /** Says what the promoted server has replayed, and throws if that is less than the operator has confirmed. */
    void report() throws PostgresException, IOException, InterruptedException {
        Lsn replayed = wal.promotedAt();
        Optional<LocalWal.End> expected =
                fetched.map(ArchiveCatchUp.Fetched::end).or(() -> own);
        Lsn confirmed = expected.map(end -> end.end().position()).orElse(Lsn.ZERO);
        Optional<Instant> lastCommit = Optional.empty();
        if (!replayed.equals(confirmed)) {
            // PostgreSQL's time is used only if the replay ended elsewhere than expected. It may be the time of a
            // rollback, and it is missing if the replay began after the last commit.
            lastCommit = lastReplayedTransaction();
        }
        if (lastCommit.isEmpty() && !replayed.isBefore(confirmed)) {
            lastCommit = expected.flatMap(LocalWal.End::lastCommit);
        }
        if (lastCommit.isPresent()) {
            terminal.println(
                    "The data ends with the commit of %s, and the WAL at %s.".formatted(lastCommit.get(), replayed));
        } else {
            terminal.println(
                    "The data ends at %s. Its last commit is older than the WAL that is left.".formatted(replayed));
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
