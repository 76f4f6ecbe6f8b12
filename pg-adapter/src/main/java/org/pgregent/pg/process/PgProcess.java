package org.pgregent.pg.process;

import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalLong;
import java.util.stream.Collectors;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.ChildEnvironment;
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcFs;
import org.pgregent.host.StateEntry;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

public final class PgProcess implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(PgProcess.class);
    private static final Duration POLL = Duration.ofMillis(20);
    private static final Duration EXIT_POLL = Duration.ofMillis(5);

    /** How long an immediate shutdown may take before SIGKILL. The postmaster itself kills its children after 5 s. */
    private static final Duration QUIT_TIMEOUT = Duration.ofSeconds(6);

    /** How long to wait for init to reap a zombie postmaster. That took up to 1.8 s in tests; some inits never do. */
    private static final Duration REAP_TIMEOUT = Duration.ofSeconds(3);

    private static final Duration COLLECTOR_TIMEOUT = Duration.ofSeconds(1);
    private static final Duration ARCHIVE_CHECK_INTERVAL = Duration.ofMillis(500);
    private static final Duration SENDER_CHECK_INTERVAL = Duration.ofSeconds(5);
    private static final Duration STOPPED_MAX_AGE = Duration.ofSeconds(1);

    private final Programs programs;
    private final Path dataDir;
    private final ServerLog log;
    private final ServerProcesses processes;
    private final ExitWatcher watcher;
    private volatile ProcFs.Stat known;
    private volatile SeenStopped seenStopped;

    private record SeenStopped(ProcFs.Stat postmaster, OptionalLong pidInFile, Deadline valid) {}

    public PgProcess(Programs programs, Path dataDir, Path stateDir) {
        this.programs = programs;
        this.dataDir = dataDir;
        this.log = new ServerLog(StateEntry.SERVER_LOG.in(stateDir), dataDir);
        this.processes = new ServerProcesses(dataDir, programs.serverName());
        this.watcher = new ExitWatcher(processes);
    }

    public void onExit(Runnable hint) {
        watcher.onExit(hint);
    }

    /** Returns the running postmaster. If /proc is unreadable, it returns empty, but {@link #isAnyAlive} is true. */
    public Optional<ProcFs.Stat> postmaster() {
        ProcFs.Stat postmaster = known;
        if (postmaster != null && ProcFs.isAlive(postmaster)) {
            return Optional.of(postmaster);
        }
        try {
            Optional<ProcFs.Stat> found = byFile();
            if (found.isEmpty()) {
                found = processes.scan().postmaster();
            }
            found.ifPresent(this::remember);
            return found;
        } catch (UncheckedIOException e) {
            LOG.warn("Cannot search /proc for the postmaster of {}: {}", dataDir, DataDirectory.reason(e.getCause()));
            return Optional.empty();
        }
    }

    private Optional<ProcFs.Stat> byFile() {
        OptionalLong pid = ServerProcesses.pidInFile(dataDir);
        return pid.isEmpty()
                ? Optional.empty()
                : ProcFs.stat(pid.getAsLong()).filter(ProcFs.Stat::isAlive).filter(processes::isOurs);
    }

    private void remember(ProcFs.Stat postmaster) {
        known = postmaster;
        watcher.watch(postmaster);
    }

    /** Whether any server process is running, even without a postmaster. Also true if that cannot be determined. */
    public boolean isAnyAlive() {
        ProcFs.Stat postmaster = known;
        try {
            return (postmaster != null && ProcFs.isAlive(postmaster))
                    || !processes.scan().isNone();
        } catch (UncheckedIOException e) {
            LOG.debug("Cannot list processes; assuming that PostgreSQL is running", e);
            return true;
        }
    }

    /**
     * Like {@link #isAnyAlive}, but trusts for a second that the server is still stopped if postmaster.pid has not
     * changed. Every server writes that file first, and scanning /proc in each HA cycle would slow down a failover.
     */
    @SuppressWarnings("ReferenceEquality") // Each launch of a postmaster creates a new object.
    public boolean appearsAlive() {
        ProcFs.Stat postmaster = known;
        if (postmaster != null && ProcFs.isAlive(postmaster)) {
            return true;
        }
        OptionalLong pid = ServerProcesses.pidInFile(dataDir);
        SeenStopped last = seenStopped;
        if (last != null
                && last.postmaster() == postmaster
                && last.pidInFile().equals(pid)
                && !last.valid().hasPassed()) {
            return false;
        }
        Deadline valid = Deadline.in(STOPPED_MAX_AGE);
        boolean alive = isAnyAlive();
        seenStopped = alive ? null : new SeenStopped(postmaster, pid, valid);
        return alive;
    }

    public void requireNoHiddenPostmaster() throws PostgresException {
        processes.requireNoHiddenPostmaster();
    }

    public void requireStopped(String purpose) throws PostgresException {
        if (isAnyAlive()) {
            throw new PostgresException(
                    "PostgreSQL in " + dataDir + " is running: it must be stopped before " + purpose);
        }
    }

    /** Returns the status in postmaster.pid (starting, stopping, ready or standby), or "" if there is none. */
    public String announcedState() {
        return ServerProcesses.lockFile(dataDir)
                .filter(lines -> lines.size() >= 8)
                .map(lines -> lines.get(7).trim())
                .orElse("");
    }

    /** Whether the postmaster has written its state to postmaster.pid, which it does after it has opened its port. */
    public boolean hasOpenedPort() {
        return postmaster()
                        .filter(running -> ServerProcesses.pidInFile(dataDir).equals(OptionalLong.of(running.pid())))
                        .isPresent()
                && !announcedState().isEmpty();
    }

    /** Launches the postmaster and returns at once, without waiting until it accepts connections. */
    public void start(List<String> arguments, Deadline deadline) throws PostgresException, InterruptedException {
        // Use a separate session, so that a signal to the agent's process group does not stop PostgreSQL.
        start(List.of("setsid"), arguments, deadline);
    }

    /** Launches a postmaster that the kernel kills when the calling thread exits. */
    public void startBound(List<String> arguments, Deadline deadline) throws PostgresException, InterruptedException {
        start(List.of("setsid", "setpriv", "--pdeathsig", "KILL", "--"), arguments, deadline);
    }

    private void start(List<String> launcher, List<String> arguments, Deadline deadline)
            throws PostgresException, InterruptedException {
        cleanUpDeadPostmaster(deadline);
        String program = programs.find("postgres").toString();
        List<String> command = new ArrayList<>(launcher);
        command.add(program);
        command.addAll(arguments);
        ProcessBuilder builder = new ProcessBuilder(command)
                .redirectInput(new File("/dev/null"))
                .redirectErrorStream(true)
                .redirectOutput(output());
        ChildEnvironment.cleanForServer(builder.environment());
        try {
            Process process = builder.start();
            watcher.started(process);
            ProcFs.stat(process.pid()).ifPresent(this::remember);
            LOG.info("postmaster pid={}", process.pid());
        } catch (IOException e) {
            throw new PostgresException("cannot start " + program + ": " + DataDirectory.reason(e), e);
        }
    }

    /** Returns the log file for PostgreSQL's output. If it is not writable (a full disk), the output is discarded. */
    private ProcessBuilder.Redirect output() {
        try {
            log.begin();
            return ProcessBuilder.Redirect.appendTo(log.file().toFile());
        } catch (IOException e) {
            LOG.warn(
                    "Cannot write {}, so PostgreSQL's standard error is discarded: {}",
                    log.file(),
                    DataDirectory.reason(e));
            return ProcessBuilder.Redirect.DISCARD;
        }
    }

    public ServerLog log() {
        return log;
    }

    /** Returns the end of the log of a server that has exited. The logging collector may still be writing it. */
    public String exitMessages() throws InterruptedException {
        Deadline deadline = Deadline.in(COLLECTOR_TIMEOUT);
        while (isAnyAlive() && !deadline.hasPassed()) {
            deadline.pause(POLL);
        }
        return log.tail();
    }

    /**
     * Kills the orphans of a dead postmaster and removes stale lock files that PostgreSQL would not remove itself.
     * PostgreSQL mistakes a zombie, or another process that has reused the pid, for the old postmaster.
     */
    public void cleanUpDeadPostmaster(Deadline deadline) throws PostgresException, InterruptedException {
        requireNoHiddenPostmaster();
        if (!killOrphans()) {
            throw new PostgresException("a postmaster is already running in " + dataDir);
        }
        awaitNone(deadline);
        Optional<List<String>> lock = ServerProcesses.lockFile(dataDir);
        OptionalLong pid = ServerProcesses.pidInFile(dataDir);
        if (lock.isPresent() && pid.isEmpty()) {
            // Delete a postmaster.pid without a pid, as left by a power failure, or PostgreSQL would refuse to start.
            removeLocks(List.of(), 0);
        }
        if (lock.isEmpty() || pid.isEmpty() || ProcFs.stat(pid.getAsLong()).isEmpty()) {
            return;
        }
        Deadline reapDeadline = deadline.atMost(REAP_TIMEOUT);
        while (ProcFs.stat(pid.getAsLong()).filter(stat -> !stat.isAlive()).isPresent() && !reapDeadline.hasPassed()) {
            reapDeadline.pause(POLL);
        }
        if (ProcFs.hasWorkingDirectory(pid.getAsLong(), dataDir)) {
            throw new PostgresException(
                    "process " + pid.getAsLong() + ", named in postmaster.pid, is running in " + dataDir
                            + ": it may be a server with a different executable name."
                            + " Stop it, or name the executable postgres");
        }
        if (ProcFs.stat(pid.getAsLong()).isPresent()) {
            removeLocks(lock.get(), pid.getAsLong());
        }
    }

    /** Removes the postmaster.pid that a crash has left, because pgBackRest does not restore while that file exists. */
    public void removeStalePidFile(Deadline deadline) throws PostgresException, InterruptedException {
        if (ServerProcesses.lockFile(dataDir).isPresent()) {
            cleanUpDeadPostmaster(deadline);
            removeLocks(List.of(), 0);
        }
    }

    /** Kills processes that outlived their postmaster. Returns false, and kills nothing, if a postmaster is running. */
    public boolean killOrphans() {
        ServerProcesses.Living living = processes.scan();
        if (living.postmaster().isPresent()) {
            return false;
        }
        for (ProcFs.Stat orphan : living.others()) {
            LOG.warn("Killing process {}, which outlived its postmaster", orphan.pid());
            kill(orphan);
        }
        return true;
    }

    /** Deletes postmaster.pid and the socket lock file. The caller must ensure that no server process is running. */
    private void removeLocks(List<String> lock, long pid) throws PostgresException {
        LOG.info("Removing the stale postmaster.pid in {}", dataDir);
        try {
            Files.deleteIfExists(dataDir.resolve("postmaster.pid"));
            if (lock.size() >= 5 && !lock.get(4).isBlank()) {
                Path socket =
                        Path.of(lock.get(4).trim(), ".s.PGSQL." + lock.get(3).trim() + ".lock");
                if (Files.exists(socket) && Files.readString(socket).startsWith(pid + "\n")) {
                    Files.delete(socket);
                }
            }
        } catch (IOException e) {
            throw new PostgresException(
                    "cannot remove the lock files of a dead postmaster: " + DataDirectory.reason(e), e);
        }
    }

    /** Stops PostgreSQL and waits until all its processes have exited. An immediate shutdown escalates to SIGKILL. */
    public void stop(StopMode mode, Deadline deadline) throws PostgresException, InterruptedException {
        Optional<ProcFs.Stat> postmaster = postmaster();
        if (postmaster.isPresent() && mode == StopMode.FAST) {
            signal("INT", postmaster.get(), deadline);
            awaitFastShutdown(postmaster.get(), deadline);
        } else if (postmaster.isPresent()) {
            requestImmediateShutdown(postmaster.get(), quitDeadline(deadline));
        }
        // The postmaster has exited or hangs, so any remaining server processes can be killed.
        seenStopped = null;
        while (appearsAlive()) {
            deadline.require("waiting for the killed PostgreSQL processes to exit", PostgresException::new);
            killAll();
            deadline.pause(POLL);
        }
    }

    private void awaitFastShutdown(ProcFs.Stat postmaster, Deadline deadline)
            throws PostgresException, InterruptedException {
        ShutdownArchiving archiving = new ShutdownArchiving(postmaster.pid(), new ControlData(programs, dataDir));
        Map<ProcessHandle, String> titles = Map.of();
        Deadline senderCheck = Deadline.in(SENDER_CHECK_INTERVAL);
        while (!awaitExit(postmaster, deadline.atMost(ARCHIVE_CHECK_INTERVAL))) {
            if (deadline.hasPassed()) {
                throw new PostgresException("PostgreSQL did not complete its fast shutdown in time");
            }
            archiving.limit(deadline);
            if (senderCheck.hasPassed()) {
                titles = terminateStalledSenders(postmaster, titles);
                senderCheck = Deadline.in(SENDER_CHECK_INTERVAL);
            }
        }
    }

    /**
     * Terminates the WAL senders that are stalled, judging by their process titles now and {@code before}. Returns the
     * current titles, to be passed to the next call.
     */
    private static Map<ProcessHandle, String> terminateStalledSenders(
            ProcFs.Stat postmaster, Map<ProcessHandle, String> before) {
        Map<ProcessHandle, String> titles = AuxiliaryProcess.childrenOf(postmaster.pid()).stream()
                .collect(Collectors.toMap(child -> child, child -> ProcFs.title(child.pid())));
        for (ProcessHandle sender : StalledSenders.among(before, titles)) {
            LOG.warn(
                    "Terminating process {}, because its client holds up the shutdown: {}",
                    sender.pid(),
                    titles.get(sender));
            sender.destroy();
        }
        return titles;
    }

    /** Requests an immediate shutdown with SIGQUIT. A failure is only logged, because the caller sends SIGKILL next. */
    private void requestImmediateShutdown(ProcFs.Stat postmaster, Deadline deadline) throws InterruptedException {
        try {
            signal("QUIT", postmaster, deadline);
            awaitExit(postmaster, deadline);
        } catch (PostgresException e) {
            LOG.warn("Killing PostgreSQL, because SIGQUIT could not be sent: {}", e.getMessage());
        }
    }

    private void killAll() {
        ProcFs.Stat postmaster = known;
        if (postmaster != null) {
            kill(postmaster);
        }
        try {
            processes.scan().all().forEach(PgProcess::kill);
        } catch (UncheckedIOException e) {
            LOG.debug("Cannot list the remaining PostgreSQL processes to kill", e);
        }
    }

    private static Deadline quitDeadline(Deadline deadline) {
        Duration half = deadline.left().dividedBy(2);
        return deadline.atMost(half.compareTo(QUIT_TIMEOUT) < 0 ? half : QUIT_TIMEOUT);
    }

    private static boolean awaitExit(ProcFs.Stat process, Deadline deadline) throws InterruptedException {
        while (ProcFs.isAlive(process)) {
            if (deadline.hasPassed()) {
                return false;
            }
            deadline.pause(EXIT_POLL);
        }
        return true;
    }

    private void awaitNone(Deadline deadline) throws PostgresException, InterruptedException {
        while (!processes.scan().isNone()) {
            deadline.require("waiting for the processes of a dead postmaster to exit", PostgresException::new);
            deadline.pause(POLL);
        }
    }

    /** Sends a signal with {@code pg_ctl kill}, because Java can send only SIGTERM and SIGKILL. */
    public void signal(String name, ProcFs.Stat process, Deadline deadline)
            throws PostgresException, InterruptedException {
        if (!ProcFs.isAlive(process)) {
            return;
        }
        List<String> command = List.of(programs.find("pg_ctl").toString(), "kill", name, Long.toString(process.pid()));
        Commands.Result result = Commands.runChildless(command, deadline);
        if (ProcFs.isAlive(process)) {
            result.orThrow();
        }
    }

    /** Sends SIGKILL to the process, unless it has exited or its pid has been reused. */
    public static void kill(ProcFs.Stat process) {
        if (ProcFs.isAlive(process)) {
            ProcessHandle.of(process.pid()).ifPresent(ProcessHandle::destroyForcibly);
        }
    }

    @Override
    public void close() {
        watcher.close();
    }
}
