package org.pgregent.pg.observe;

import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.TreeMap;
import java.util.regex.Pattern;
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
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.config.Confidential;
import org.pgregent.pg.config.ConfigChanges;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.observe.PgProbe.Answer;
import org.pgregent.pg.observe.PgProbe.Outcome;
import org.pgregent.pg.process.ControlData;
import org.pgregent.pg.process.DataFolder;
import org.pgregent.pg.process.Deadline;
import org.pgregent.pg.process.Mark;
import org.pgregent.pg.process.PgProcess;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.process.ProcFs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Puts together what the folder, the processes and the server itself tell. Safe for use by many threads. */
public final class Observer {

    private static final Logger LOG = LoggerFactory.getLogger(Observer.class);

    /** On a running server the role comes from SQL; of pg_control only what hardly ever changes matters then. */
    private static final Duration CONTROL_AGE = Duration.ofSeconds(1);

    private static final Pattern STREAMING_RECEIVER = Pattern.compile(": walreceiver +streaming ");

    private final PgConfig config;
    private final DataFolder folder;
    private final PgProcess process;
    private final ControlData controlData;
    private final PgConfigFiles files;
    private final PgProbe probe;
    private final ReplayedTimeline replayedTimeline;
    private final ConfigChanges changes;

    public Observer(
            PgConfig config,
            DataFolder folder,
            PgProcess process,
            ControlData controlData,
            PgConfigFiles files,
            PgProbe probe,
            ReplayedTimeline replayedTimeline,
            ConfigChanges changes) {
        this.config = config;
        this.folder = folder;
        this.process = process;
        this.controlData = controlData;
        this.files = files;
        this.probe = probe;
        this.replayedTimeline = replayedTimeline;
        this.changes = changes;
    }

    /**
     * What the files were last written for.
     *
     * @param role whose files they are; empty if they are the same for all
     * @param commandLine what the next start would be given
     */
    public record Applied(
            Optional<String> configuration,
            Optional<Role> role,
            Map<String, String> commandLine,
            String synchronousCommit,
            boolean clientsHeld) {

        private Optional<String> configurationOf(Optional<ProbeRow> row) {
            boolean another =
                    role.isPresent() && row.isPresent() && !row.get().role().equals(role.get());
            return another ? Optional.empty() : configuration;
        }
    }

    public PostgresView observe(Applied applied, Mark freshCopy, Deadline deadline) {
        List<String> troubles = new ArrayList<>();
        // Before the position, which may be from before the copy had caught up.
        boolean fresh = freshCopy.isSet();
        DataDir dataDir = folder.state();
        if (dataDir == DataDir.INTERRUPTED) {
            troubles.add(folder.interrupted());
        }
        Optional<ProcFs.Stat> postmaster = process.postmaster();
        boolean leftovers = postmaster.isEmpty() && process.isAnyAlive();
        if (leftovers) {
            troubles.add("there is no postmaster, but processes of it live on, or cannot be looked at");
        }
        boolean stopping = postmaster.isPresent() && process.announcedState().equals("stopping");
        if (stopping) {
            // A smart shutdown waits for all sessions, including the agent's.
            probe.close();
        }
        Optional<Answer> answer = dataDir == DataDir.PRESENT && postmaster.isPresent() && !stopping
                ? ask(postmaster.get(), deadline, troubles)
                : Optional.empty();
        Process state = leftovers ? Process.STARTING : stateOf(postmaster, answer);
        Optional<Control> control = dataDir == DataDir.PRESENT
                ? control(state == Process.STOPPED ? Duration.ZERO : CONTROL_AGE, deadline, troubles)
                : Optional.empty();
        answer.flatMap(Answer::trouble).ifPresent(troubles::add);
        Optional<ProbeRow> row = answer.flatMap(Answer::row);
        Probe outcome = stopping ? Probe.SHUTTING_DOWN : outcome(answer, state, postmaster);
        boolean answered = outcome == Probe.ANSWERED;
        ReplayedTimeline.Corrected place = row.map(seen -> answered
                        ? wal(postmaster.orElseThrow().id(), seen, deadline)
                        : new ReplayedTimeline.Corrected(seen.wal(), true))
                .orElse(new ReplayedTimeline.Corrected(Wal.UNKNOWN, true));
        ProbeRow.Sync sync = row.map(ProbeRow::sync).orElse(ProbeRow.Sync.NONE);
        return new PostgresView(
                dataDir,
                state,
                outcome,
                row.map(ProbeRow::role),
                files.isStandby(),
                postmaster.map(ProcFs.Stat::id),
                place.wal().replayPaused()
                        ? place.wal().withShortage(shortage(row.orElseThrow(), deadline))
                        : place.wal(),
                control,
                answered ? files.upstreamOf(row.orElseThrow().conninfo()) : files.upstream(),
                answered
                        ? row.flatMap(Observer::replicationState)
                        : row.flatMap(limited -> receiverByTitle(postmaster.orElseThrow())),
                row.map(ProbeRow::replicas).orElse(List.of()),
                row.map(ProbeRow::slots).orElse(List.of()),
                row.map(seen -> history(seen, place.wal())).orElse(List.of()),
                row.map(seen -> pendingRestart(seen, applied.commandLine())).orElse(Map.of()),
                applied.configurationOf(row),
                row.flatMap(ProbeRow::started),
                row.map(seen -> OptionalInt.of(seen.version())).orElse(OptionalInt.empty()),
                new SyncState(
                        sync.names(),
                        sync.sendersBy(applied.synchronousCommit()),
                        sync.waitingCommits(),
                        applied.clientsHeld(),
                        fresh,
                        sync.replaying() || !place.sure()),
                troubles.isEmpty() ? Optional.empty() : Optional.of(String.join("; ", troubles)));
    }

    /** Only the state of synchronous replication, which takes one query; {@link SyncState#NONE} unless a primary answers. */
    public SyncState replicationOfPrimary(Applied applied) {
        return process.postmaster()
                .flatMap(postmaster -> ask(postmaster, Deadline.in(Duration.ofSeconds(2)), new ArrayList<>()))
                .flatMap(Answer::row)
                .filter(row -> row.role() == Role.PRIMARY)
                .map(ProbeRow::sync)
                .map(sync -> new SyncState(
                        sync.names(),
                        sync.sendersBy(applied.synchronousCommit()),
                        sync.waitingCommits(),
                        applied.clientsHeld(),
                        false,
                        false))
                .orElse(SyncState.NONE);
    }

    /** The message of a running server that refuses our login; empty in all other cases. */
    public Optional<String> refusal(Deadline deadline) throws PostgresException {
        Optional<ProcFs.Stat> postmaster = process.postmaster();
        if (postmaster.isEmpty() || folder.state() != DataDir.PRESENT) {
            return Optional.empty();
        }
        PgProbe.Answer answer = probe.look(postmaster.get().id(), PgVersions.ofFolder(config.dataDir()), deadline);
        return answer.outcome() == PgProbe.Outcome.REFUSED ? answer.trouble() : Optional.empty();
    }

    private ReplayedTimeline.Corrected wal(String postmasterId, ProbeRow row, Deadline deadline) {
        boolean doubtful = row.role() == Role.REPLICA && row.receiverStatus().isEmpty();
        return doubtful
                ? replayedTimeline.correct(postmasterId, row.wal(), deadline)
                : replayedTimeline.seen(postmasterId, row.wal());
    }

    /** Before replay pauses for it, it writes to pg_control what the primary has. A person who pauses it changes nothing there. */
    private Optional<String> shortage(ProbeRow row, Deadline deadline) {
        try {
            return StartParameters.shortage(controlData.listing(deadline, CONTROL_AGE), row.settings());
        } catch (PostgresException e) {
            LOG.debug("cannot tell why replay is paused", e);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        return Optional.empty();
    }

    private Optional<Answer> ask(ProcFs.Stat postmaster, Deadline deadline, List<String> troubles) {
        try {
            return Optional.of(probe.look(postmaster.id(), PgVersions.ofFolder(config.dataDir()), deadline));
        } catch (PostgresException e) {
            troubles.add(e.getMessage());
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
            // NOT_OPEN here means that the server is ready, but listens elsewhere or has lost its socket file.
            // A postmaster that is killed during the login causes an error too.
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
        // Asking takes its time: who did not answer may have ended meanwhile, and its children outlive it for a moment.
        return process.isAnyAlive() ? Process.STARTING : Process.STOPPED;
    }

    /**
     * postmaster.pid says that the server accepts connections, but nothing listens where the agent connects: the start is not
     * over.
     */
    private boolean isOpenElsewhere(Answer answer) {
        boolean toldByItself = answer.trouble().orElse("").contains("57P03");
        return !toldByItself && List.of("ready", "standby").contains(process.announcedState());
    }

    private Optional<Control> control(Duration age, Deadline deadline, List<String> troubles) {
        try {
            return Optional.of(controlData.listing(deadline, age).control());
        } catch (PostgresException e) {
            troubles.add(e.getMessage());
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            troubles.add("interrupted while reading pg_control");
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

    /** Without SQL, only the title of the WAL receiver's process shows that a standby streams. */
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

    /** The command line hides a changed file from the server: what is on it is compared here. */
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
                                Confidential.shown(name, setting.type().human(setting.setting())),
                                Confidential.shown(name, setting.type().human(target.get()))));
            }
        }
        changes.tellPending(pending);
        return pending;
    }
}
