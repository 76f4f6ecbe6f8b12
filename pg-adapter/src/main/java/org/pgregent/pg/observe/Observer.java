package org.pgregent.pg.observe;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.TreeMap;
import java.util.regex.Pattern;
import org.pgregent.core.model.Lsn;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.PostgresView.Control;
import org.pgregent.core.model.PostgresView.DataDir;
import org.pgregent.core.model.PostgresView.HistoryLine;
import org.pgregent.core.model.PostgresView.PendingRestart;
import org.pgregent.core.model.PostgresView.Probe;
import org.pgregent.core.model.PostgresView.Process;
import org.pgregent.core.model.PostgresView.Wal;
import org.pgregent.core.model.Role;
import org.pgregent.core.model.SyncState;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcFs;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.config.SecretMasking;
import org.pgregent.pg.observe.PgProbe.Answer;
import org.pgregent.pg.observe.PgProbe.Outcome;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.MarkerFile;
import org.pgregent.pg.process.PgProcess;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.sql.ConfigChanges;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Builds a view of the local PostgreSQL from the data directory, its processes and a status query. Thread-safe. */
public final class Observer {

    private static final Logger LOG = LoggerFactory.getLogger(Observer.class);

    /** How long pg_control is cached while the server runs, when the agent needs only fields that rarely change. */
    private static final Duration CONTROL_MAX_AGE = Duration.ofSeconds(1);

    private static final Pattern STREAMING_RECEIVER = Pattern.compile(": walreceiver +streaming ");

    private final PgConfig config;
    private final DataDirectory dataDirectory;
    private final PgProcess process;
    private final ControlData controlData;
    private final PgConfigFiles files;
    private final PgProbe probe;
    private final ReplayedTimeline replayedTimeline;
    private final ConfigChanges changes;
    private final SlotWalCheck slotWal;
    private final WalRecords records;

    /**
     * The replayed and the received WAL position when a damaged record was last found. This avoids a repeated check.
     */
    private volatile List<Lsn> damage = List.of();

    public Observer(
            PgConfig config,
            DataDirectory dataDirectory,
            PgProcess process,
            ControlData controlData,
            PgConfigFiles files,
            PgProbe probe,
            ReplayedTimeline replayedTimeline,
            WalRecords records,
            ConfigChanges changes) {
        this.records = records;
        this.config = config;
        this.dataDirectory = dataDirectory;
        this.process = process;
        this.controlData = controlData;
        this.files = files;
        this.probe = probe;
        this.replayedTimeline = replayedTimeline;
        this.changes = changes;
        this.slotWal = new SlotWalCheck(config.dataDir(), controlData);
    }

    /** The configuration last written for PostgreSQL. {@code role} is empty if it suits primary and standby alike. */
    public record Applied(
            Optional<String> configuration,
            Optional<Role> role,
            Map<String, String> commandLine,
            String synchronousCommit,
            boolean clientsHeld,
            boolean strict) {

        private Optional<String> configurationOf(Optional<ProbeRow> row) {
            boolean another =
                    role.isPresent() && row.isPresent() && !row.get().role().equals(role.get());
            return another ? Optional.empty() : configuration;
        }
    }

    public PostgresView observe(Applied applied, MarkerFile catchUpPending, Deadline deadline) {
        List<String> errors = new ArrayList<>();
        // This marker is set until a new clone has caught up. Read it before the WAL position, or the view could report
        // the clone as caught up together with a position from before that.
        boolean newClone = catchUpPending.isSet();
        DataDir dataDir = dataDirectory.state();
        if (dataDir == DataDir.INTERRUPTED) {
            errors.add(dataDirectory.interruptedCloneMessage());
        }
        // Without a postmaster, each of these calls scans /proc. For a stopped server, the first is enough.
        boolean alive = process.appearsAlive();
        Optional<ProcFs.Stat> postmaster = alive ? process.postmaster() : Optional.empty();
        boolean orphans = alive && postmaster.isEmpty() && process.isAnyAlive();
        if (orphans) {
            errors.add("there is no postmaster, but its child processes are still running or cannot be inspected");
        }
        boolean stopping = postmaster.isPresent() && process.announcedState().equals("stopping");
        if (stopping) {
            // Close the agent's monitoring connection, because a smart shutdown waits for all sessions to end.
            probe.close();
        }
        Optional<Answer> answer = dataDir == DataDir.PRESENT && postmaster.isPresent() && !stopping
                ? queryStatus(postmaster.get(), deadline, errors)
                : Optional.empty();
        Process state = orphans ? Process.STARTING : stateOf(postmaster, answer);
        Optional<Control> control = dataDir == DataDir.PRESENT
                ? control(state == Process.STOPPED ? Duration.ZERO : CONTROL_MAX_AGE, deadline, errors)
                : Optional.empty();
        answer.flatMap(Answer::error).ifPresent(errors::add);
        Optional<ProbeRow> row = answer.flatMap(Answer::row);
        Probe outcome = stopping ? Probe.SHUTTING_DOWN : outcome(answer, state, postmaster);
        boolean answered = outcome == Probe.ANSWERED;
        ReplayedTimeline.Corrected position = row.map(seen -> answered
                        ? wal(postmaster.orElseThrow().id(), seen, deadline)
                        : new ReplayedTimeline.Corrected(seen.wal(), true))
                .orElse(new ReplayedTimeline.Corrected(Wal.UNKNOWN, true));
        ProbeRow.Sync sync = row.map(ProbeRow::sync).orElse(ProbeRow.Sync.NONE);
        boolean stoppedPrimary =
                state == Process.STOPPED && control.filter(Control::wasPrimary).isPresent();
        Wal wal = withFiles(position.wal(), sync, control.filter(any -> stoppedPrimary), deadline, errors);
        return new PostgresView(
                dataDir,
                state,
                outcome,
                row.map(ProbeRow::role),
                files.isStandby(),
                postmaster.map(ProcFs.Stat::id),
                wal.replayPaused() ? wal.withInsufficientSettings(shortage(row.orElseThrow(), deadline)) : wal,
                control,
                answered ? files.upstreamOf(row.orElseThrow().conninfo()) : files.upstream(),
                answered
                        ? row.flatMap(Observer::replicationState)
                        : row.flatMap(limited -> receiverByTitle(postmaster.orElseThrow())),
                row.map(ProbeRow::replicas).orElse(List.of()),
                row.map(seen -> slotWal.slotsOf(seen, deadline)).orElse(List.of()),
                row.map(seen -> history(seen, position.wal())).orElse(List.of()),
                row.map(seen -> pendingRestart(seen, applied.commandLine())).orElse(Map.of()),
                applied.configurationOf(row),
                row.flatMap(ProbeRow::started),
                row.map(seen -> OptionalInt.of(seen.version())).orElse(OptionalInt.empty()),
                new SyncState(
                        sync.names(),
                        sync.sendersBy(applied.synchronousCommit()),
                        sync.waitingCommits(),
                        applied.clientsHeld(),
                        newClone,
                        sync.replaying() || !position.certain(),
                        applied.strict() && sync.ignoresReloads()),
                errors.isEmpty() ? Optional.empty() : Optional.of(String.join("; ", errors)));
    }

    /** Corrects the WAL state that the server reports, using the files in pg_wal. */
    private Wal withFiles(
            Wal wal, ProbeRow.Sync sync, Optional<Control> stoppedPrimary, Deadline deadline, List<String> errors) {
        try {
            Optional<Timeline> last = stoppedPrimary
                    .map(Control::latestTimeline)
                    .or(() -> wal.newestTimeline().or(wal::timeline).filter(any -> sync.replaying()));
            if (last.isPresent()) {
                return wal.with(new PostgresView.Disk(
                        records.endOfFiles(last.get(), controlData.listing(deadline, CONTROL_MAX_AGE)), false, false));
            }
            return sync.awaitsWal() && isDamaged(wal, deadline) ? wal.withoutUnreplayed() : wal;
        } catch (PostgresException e) {
            errors.add(e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return wal;
    }

    /**
     * Returns whether replay is stuck at a damaged WAL record. A promotion would lose the WAL after that record, so
     * that WAL must not count in a leader election.
     */
    private boolean isDamaged(Wal wal, Deadline deadline) throws PostgresException, InterruptedException {
        Lsn replayed = wal.replayed().orElse(Lsn.ZERO);
        Lsn received = wal.received().orElse(Lsn.ZERO);
        if (!received.isAfter(replayed) || wal.newestTimeline().isPresent()) {
            return false;
        }
        if (damage.equals(List.of(replayed, received))) {
            return true;
        }
        boolean damaged = records.isDamagedAfter(
                wal.timeline().orElseThrow(),
                replayed,
                received,
                controlData.listing(deadline, CONTROL_MAX_AGE),
                deadline);
        if (damaged) {
            LOG.warn(
                    "This standby has received WAL up to {}, but the record at {} is damaged."
                            + " The WAL after that record does not count in a leader election",
                    received,
                    replayed);
            damage = List.of(replayed, received);
        }
        return damaged;
    }

    /** Queries only the synchronous replication state. Returns {@link SyncState#NONE} unless a primary answers. */
    public SyncState replicationOfPrimary(Applied applied) {
        return process.postmaster()
                .flatMap(postmaster -> queryStatus(postmaster, Deadline.in(Duration.ofSeconds(2)), new ArrayList<>()))
                .flatMap(Answer::row)
                .filter(row -> row.role() == Role.PRIMARY)
                .map(ProbeRow::sync)
                .map(sync -> new SyncState(
                        sync.names(),
                        sync.sendersBy(applied.synchronousCommit()),
                        sync.waitingCommits(),
                        applied.clientsHeld(),
                        false,
                        false,
                        false))
                .orElse(SyncState.NONE);
    }

    public Optional<String> authenticationError(Deadline deadline) throws PostgresException {
        Optional<ProcFs.Stat> postmaster = process.postmaster();
        if (postmaster.isEmpty() || dataDirectory.state() != DataDir.PRESENT) {
            return Optional.empty();
        }
        PgProbe.Answer answer =
                probe.queryStatus(postmaster.get().id(), PgVersions.ofDataDirectory(config.dataDir()), deadline);
        return answer.outcome() == PgProbe.Outcome.REFUSED ? answer.error() : Optional.empty();
    }

    private ReplayedTimeline.Corrected wal(String postmasterId, ProbeRow row, Deadline deadline) {
        boolean timelineUncertain =
                row.role() == Role.REPLICA && row.receiverStatus().isEmpty();
        ReplayedTimeline.Corrected found = timelineUncertain
                ? replayedTimeline.correct(postmasterId, row.wal(), deadline)
                : replayedTimeline.remember(postmasterId, row.wal());
        boolean notStreaming =
                row.role() == Role.REPLICA && !row.receiverStatus().equals(Optional.of("streaming"));
        return notStreaming
                ? new ReplayedTimeline.Corrected(replayedTimeline.withNewestTimeline(found.wal()), found.certain())
                : found;
    }

    /**
     * Returns the parameters that are lower than on the primary, if that is why replay is paused. PostgreSQL writes the
     * primary's values to pg_control before such a pause; a manual pause leaves pg_control unchanged.
     */
    private Optional<String> shortage(ProbeRow row, Deadline deadline) {
        try {
            return StartParameters.shortage(controlData.listing(deadline, CONTROL_MAX_AGE), row.settings());
        } catch (PostgresException e) {
            LOG.debug("Cannot determine why WAL replay is paused", e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return Optional.empty();
    }

    private Optional<Answer> queryStatus(ProcFs.Stat postmaster, Deadline deadline, List<String> errors) {
        try {
            return Optional.of(
                    probe.queryStatus(postmaster.id(), PgVersions.ofDataDirectory(config.dataDir()), deadline));
        } catch (PostgresException e) {
            errors.add(e.getMessage());
            return Optional.empty();
        }
    }

    private static Probe outcome(Optional<Answer> answer, Process state, Optional<ProcFs.Stat> postmaster) {
        if (state != Process.RUNNING) {
            return Probe.NO_ANSWER;
        }
        return switch (answer.orElseThrow().outcome()) {
            case ANSWERED -> Probe.ANSWERED;
            case FAILED -> Probe.NO_ANSWER;
            // Report REJECTED only if the postmaster is alive, because a login also fails if the postmaster is killed.
            // NOT_OPEN on a running server means that it listens on another address or has lost its socket file.
            case REFUSED, ERROR, NOT_OPEN ->
                postmaster.filter(ProcFs::isAlive).isPresent() ? Probe.REJECTED : Probe.NO_ANSWER;
        };
    }

    private Process stateOf(Optional<ProcFs.Stat> postmaster, Optional<Answer> answer) {
        if (postmaster.isEmpty()) {
            return Process.STOPPED;
        }
        if (answer.isPresent() && (answer.get().outcome() != Outcome.NOT_OPEN || isOpenElsewhere(answer.get()))) {
            return Process.RUNNING;
        }
        // Check the processes again, because the postmaster may have exited during the status query.
        return process.isAnyAlive() ? Process.STARTING : Process.STOPPED;
    }

    /** Whether postmaster.pid says that the server is ready, but nothing listens at the address the agent uses. */
    private boolean isOpenElsewhere(Answer answer) {
        boolean cannotConnectNow = answer.error().orElse("").contains("57P03");
        return !cannotConnectNow && List.of("ready", "standby").contains(process.announcedState());
    }

    private Optional<Control> control(Duration age, Deadline deadline, List<String> errors) {
        try {
            return Optional.of(controlData.listing(deadline, age).control());
        } catch (PostgresException e) {
            errors.add(e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            errors.add("interrupted while reading pg_control");
        }
        return Optional.empty();
    }

    private static Optional<String> replicationState(ProbeRow row) {
        if (row.role() != Role.REPLICA) {
            return Optional.empty();
        }
        if (row.receiverStatus().equals(Optional.of("streaming"))) {
            return Optional.of("streaming");
        }
        return row.restoreCommand().isEmpty() ? Optional.empty() : Optional.of("in archive recovery");
    }

    /** Detects streaming from the WAL receiver's process title, which is the only source when SQL is unavailable. */
    private static Optional<String> receiverByTitle(ProcFs.Stat postmaster) {
        return Optional.of("streaming").filter(state -> ProcessHandle.of(postmaster.pid()).stream()
                .flatMap(ProcessHandle::children)
                .anyMatch(child ->
                        STREAMING_RECEIVER.matcher(ProcFs.title(child.pid())).find()));
    }

    private List<HistoryLine> history(ProbeRow row, Wal wal) {
        boolean streams = replicationState(row).equals(Optional.of("streaming"));
        return wal.timeline()
                .filter(timeline -> !streams && timeline.number() > 1)
                .map(timeline -> Timelines.read(config.dataDir(), timeline))
                .orElse(List.of());
    }

    /** Returns the parameters that need a restart, including command-line ones, which PostgreSQL does not flag. */
    private Map<String, PendingRestart> pendingRestart(ProbeRow row, Map<String, String> commandLine) {
        Map<String, PendingRestart> pending = new TreeMap<>();
        for (ProbeRow.Setting setting : row.settings()) {
            Optional<String> target =
                    Optional.ofNullable(commandLine.get(setting.name())).or(setting::target);
            if (target.isPresent() && !setting.type().isSame(setting.setting(), target.get())) {
                String name = setting.name();
                pending.put(
                        name,
                        new PendingRestart(
                                SecretMasking.mask(name, setting.type().human(setting.setting())),
                                SecretMasking.mask(name, setting.type().human(target.get()))));
            }
        }
        changes.logPendingRestart(pending);
        return pending;
    }
}
