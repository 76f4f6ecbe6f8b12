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
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Starts and stops the server's processes. */
public final class PgProcess implements AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(PgProcess.class);
    private static final Duration POLL = Duration.ofMillis(20);

    /** A postmaster gives its children 5 s before it kills them. A process that needs longer hangs. */
    private static final Duration QUIT_PATIENCE = Duration.ofSeconds(6);

    /** An orphan is reaped by process 1 when that finds time; measured: up to 1.8 s, or never. */
    private static final Duration REAP_PATIENCE = Duration.ofSeconds(3);

    /** During a fast shutdown, the progress of the WAL senders is compared at this interval. */
    private static final Duration SENDER_PATIENCE = Duration.ofSeconds(5);

    private final Programs programs;
    private final Path dataDir;
    private final ServerLog log;
    private final ServerProcesses processes;
    private final ExitWatcher watcher;
    private volatile ProcFs.Stat known;

    public PgProcess(Programs programs, Path dataDir, Path stateDir) {
        this.programs = programs;
        this.dataDir = dataDir;
        this.log = new ServerLog(stateDir.resolve("postmaster.log"));
        this.processes = new ServerProcesses(dataDir, programs.serverName());
        this.watcher = new ExitWatcher(processes);
    }

    public void onExit(Runnable hint) {
        watcher.onExit(hint);
    }

    /** The living postmaster, ours or found. If it cannot be looked for, there is none, and {@link #isAnyAlive} says yes. */
    public Optional<ProcFs.Stat> postmaster() {
        ProcFs.Stat mine = known;
        if (mine != null && ProcFs.isAlive(mine)) {
            return Optional.of(mine);
        }
        try {
            Optional<ProcFs.Stat> found = byFile();
            if (found.isEmpty()) {
                found = processes.look().postmaster();
            }
            found.ifPresent(this::remember);
            return found;
        } catch (UncheckedIOException e) {
            LOG.warn("cannot look for a postmaster of {}: {}", dataDir, DataFolder.reason(e.getCause()));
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

    /** Whether anything of it lives, be it without a postmaster. Also yes if that cannot be told. */
    public boolean isAnyAlive() {
        ProcFs.Stat mine = known;
        try {
            return mine != null && ProcFs.isAlive(mine) || !processes.look().isNone();
        } catch (UncheckedIOException e) {
            LOG.debug("taken for alive", e);
            return true;
        }
    }

    public void requireStopped(String purpose) throws PostgresException {
        if (isAnyAlive()) {
            throw new PostgresException(
                    "PostgreSQL of " + dataDir + " is running: it must be stopped before " + purpose);
        }
    }

    /** What postmaster.pid says of the server's state: starting, stopping, ready, standby; empty if nothing. */
    public String announcedState() {
        return ServerProcesses.lockFile(dataDir)
                .filter(lines -> lines.size() >= 8)
                .map(lines -> lines.get(7).trim())
                .orElse("");
    }

    /** Returns as soon as the process is there; it has said nothing yet. */
    public void start(List<String> arguments, Deadline deadline) throws PostgresException, InterruptedException {
        // A session of its own: a signal to the agent's process group must not end the server.
        start(List.of("setsid"), arguments, deadline);
    }

    /** The same for a server that must not outlive the thread that calls this. */
    public void startBound(List<String> arguments, Deadline deadline) throws PostgresException, InterruptedException {
        start(List.of("setsid", "setpriv", "--pdeathsig", "KILL", "--"), arguments, deadline);
    }

    private void start(List<String> how, List<String> arguments, Deadline deadline)
            throws PostgresException, InterruptedException {
        clearTheWay(deadline);
        String program = programs.find("postgres").toString();
        List<String> command = new ArrayList<>(how);
        command.add(program);
        command.addAll(arguments);
        ProcessBuilder builder = new ProcessBuilder(command)
                .redirectInput(new File("/dev/null"))
                .redirectErrorStream(true)
                .redirectOutput(output());
        ChildEnvironment.cleanForServer(builder.environment());
        try {
            Process process = builder.start();
            ProcFs.stat(process.pid()).ifPresent(this::remember);
            LOG.info("postmaster pid={}", process.pid());
        } catch (IOException e) {
            throw new PostgresException("cannot start " + program + ": " + DataFolder.reason(e), e);
        }
    }

    /** A full disk below the state directory must not prevent a start. */
    private ProcessBuilder.Redirect output() {
        try {
            log.begin();
            return ProcessBuilder.Redirect.appendTo(log.file().toFile());
        } catch (IOException e) {
            LOG.warn(
                    "Cannot write {}, so PostgreSQL's standard error is discarded: {}",
                    log.file(),
                    DataFolder.reason(e));
            return ProcessBuilder.Redirect.DISCARD;
        }
    }

    public ServerLog log() {
        return log;
    }

    /**
     * Ends what a dead postmaster left, and removes its lock files where PostgreSQL would not: it takes a zombie, and any other
     * process that has got the pid since, for the old postmaster.
     */
    public void clearTheWay(Deadline deadline) throws PostgresException, InterruptedException {
        if (!killOrphans()) {
            throw new PostgresException("a postmaster of " + dataDir + " is running already");
        }
        awaitNone(deadline);
        Optional<List<String>> lock = ServerProcesses.lockFile(dataDir);
        OptionalLong pid = ServerProcesses.pidInFile(dataDir);
        if (lock.isPresent() && pid.isEmpty()) {
            // A power failure can leave the file empty or full of zeros, and PostgreSQL refuses to start then.
            removeLocks(List.of(), 0);
        }
        if (lock.isEmpty() || pid.isEmpty() || ProcFs.stat(pid.getAsLong()).isEmpty()) {
            return;
        }
        Deadline patience = deadline.atMost(REAP_PATIENCE);
        while (ProcFs.stat(pid.getAsLong()).filter(stat -> !stat.isAlive()).isPresent() && !patience.hasPassed()) {
            patience.pause(POLL);
        }
        if (ProcFs.worksIn(pid.getAsLong(), dataDir)) {
            throw new PostgresException("process " + pid.getAsLong() + ", which postmaster.pid names, works in "
                    + dataDir + ": it may be a server by another name. End it, or call it postgres");
        }
        if (ProcFs.stat(pid.getAsLong()).isPresent()) {
            removeLocks(lock.get(), pid.getAsLong());
        }
    }

    /**
     * Kills the processes that have outlived their postmaster.
     *
     * @return false if there is a postmaster; nothing is killed then
     * @throws UncheckedIOException if the processes cannot be listed
     */
    public boolean killOrphans() {
        ServerProcesses.Living living = processes.look();
        if (living.postmaster().isPresent()) {
            return false;
        }
        for (ProcFs.Stat orphan : living.others()) {
            LOG.warn("killing process {}, which outlived its postmaster", orphan.pid());
            kill(orphan);
        }
        return true;
    }

    /** Only after it is sure that no process of this folder lives. */
    private void removeLocks(List<String> lock, long pid) throws PostgresException {
        LOG.info("Removing the stale postmaster.pid in {}", dataDir);
        try {
            Files.deleteIfExists(dataDir.resolve("postmaster.pid"));
            if (lock.size() >= 5 && !lock.get(4).isBlank()) {
                Path socket =
                        Path.of(lock.get(4).trim(), ".s.PGSQL." + lock.get(3).trim() + ".lock");
                if (Files.exists(socket)
                        && Files.readAllLines(socket).get(0).trim().equals(Long.toString(pid))) {
                    Files.delete(socket);
                }
            }
        } catch (IOException e) {
            throw new PostgresException(
                    "cannot remove the lock files of a dead postmaster: " + DataFolder.reason(e), e);
        }
    }

    /** Returns when no process of it lives. An immediate stop ends in SIGKILL. */
    public void stop(StopMode mode, Deadline deadline) throws PostgresException, InterruptedException {
        Optional<ProcFs.Stat> postmaster = postmaster();
        if (postmaster.isPresent() && mode == StopMode.FAST) {
            signal("INT", postmaster.get(), deadline);
            awaitFastShutdown(postmaster.get(), deadline);
        } else if (postmaster.isPresent()) {
            askToQuit(postmaster.get(), quitPatience(deadline));
        }
        // From here on nothing of it has a reason to live: the postmaster goes last, or hangs.
        while (isAnyAlive()) {
            deadline.require("stopping PostgreSQL: killed what hangs");
            killAll();
            deadline.pause(POLL);
        }
    }

    private static void awaitFastShutdown(ProcFs.Stat postmaster, Deadline deadline)
            throws PostgresException, InterruptedException {
        Map<ProcessHandle, String> before = Map.of();
        while (!awaitEnd(postmaster, deadline.atMost(SENDER_PATIENCE))) {
            if (deadline.hasPassed()) {
                throw new PostgresException("PostgreSQL was asked to stop and did not in time");
            }
            Map<ProcessHandle, String> titles = ProcessHandle.of(postmaster.pid()).stream()
                    .flatMap(ProcessHandle::children)
                    .collect(Collectors.toMap(child -> child, child -> ProcFs.title(child.pid())));
            for (ProcessHandle sender : StalledSenders.among(before, titles)) {
                LOG.warn(
                        "Terminating process {}, because its client holds up the shutdown: {}",
                        sender.pid(),
                        titles.get(sender));
                sender.destroy();
            }
            before = titles;
        }
    }

    /** If it cannot be asked, it is killed without that. */
    private void askToQuit(ProcFs.Stat postmaster, Deadline patience) throws InterruptedException {
        try {
            signal("QUIT", postmaster, patience);
            awaitEnd(postmaster, patience);
        } catch (PostgresException e) {
            LOG.warn("killing PostgreSQL, for it cannot be asked to stop: {}", e.getMessage());
        }
    }

    private void killAll() {
        ProcFs.Stat mine = known;
        if (mine != null) {
            kill(mine);
        }
        try {
            processes.look().all().forEach(PgProcess::kill);
        } catch (UncheckedIOException e) {
            LOG.debug("there may be more to kill", e);
        }
    }

    private static Deadline quitPatience(Deadline deadline) {
        Duration half = deadline.left().dividedBy(2);
        return deadline.atMost(half.compareTo(QUIT_PATIENCE) < 0 ? half : QUIT_PATIENCE);
    }

    private static boolean awaitEnd(ProcFs.Stat process, Deadline deadline) throws InterruptedException {
        while (ProcFs.isAlive(process)) {
            if (deadline.hasPassed()) {
                return false;
            }
            deadline.pause(POLL);
        }
        return true;
    }

    private void awaitNone(Deadline deadline) throws PostgresException, InterruptedException {
        while (!processes.look().isNone()) {
            deadline.require("waiting for the processes of a dead postmaster to end");
            deadline.pause(POLL);
        }
    }

    /** By PostgreSQL's own program, for Java itself can send two signals only. */
    public void signal(String name, ProcFs.Stat process, Deadline deadline)
            throws PostgresException, InterruptedException {
        if (!ProcFs.isAlive(process)) {
            return;
        }
        List<String> command = List.of(programs.find("pg_ctl").toString(), "kill", name, Long.toString(process.pid()));
        Commands.Result result = Commands.run(command, Commands.IN_ENGLISH, deadline);
        if (ProcFs.isAlive(process)) {
            result.orThrow();
        }
    }

    /** SIGKILL, to that very process only. */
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
