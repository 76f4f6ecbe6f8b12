package org.pgregent.pg;

import java.io.File;
import java.io.IOException;
import java.io.InputStream;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.NoSuchFileException;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.pgregent.core.model.GuardView;
import org.pgregent.core.model.Settings;
import org.pgregent.core.port.Guard;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.Deadline;
import org.pgregent.host.ProcFs;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.process.DataDirectory;
import org.pgregent.pg.process.PgProcess;
import org.pgregent.pg.process.Programs;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Starts and controls the guard, a bash script that kills PostgreSQL when the leader's lease expires (protocol: see
 * {@code guard.sh}). The guard outlives the agent; the next agent with the same state directory reconnects to it.
 */
public final class GuardProcess implements Guard, AutoCloseable {

    private static final Logger LOG = LoggerFactory.getLogger(GuardProcess.class);
    private static final long NANOS_PER_MILLI = 1_000_000;
    private static final Duration POLL = Duration.ofMillis(5);

    /** How long {@link #observe} waits for an answer if it cannot read the guard's state from /proc. */
    private static final Duration PING = Duration.ofSeconds(1);

    /** This agent's pid and start time. Each ping sends them, so that the guard runs as long as this agent does. */
    private final String agent = ProcFs.stat(ProcessHandle.current().pid())
            .map(self -> " " + self.pid() + " " + self.startTicks())
            .orElseThrow();

    private final PgConfig config;
    private final Path directory;
    private final Watchdog watchdog;
    private ProcFs.Stat guard;
    private GuardPipe pipe;
    private Optional<Long> deadlineNanos = Optional.empty();
    /** The margin of the last acknowledged deadline; zero if an earlier agent armed a guard that does not report it. */
    private Duration margin = Duration.ZERO;

    public GuardProcess(PgConfig config) {
        this.config = config;
        this.directory = StateEntry.GUARD.in(config.directories().stateDir());
        this.watchdog = new Watchdog(directory.resolve("watchdog"));
    }

    /** Sets the hardware watchdog configuration (default: off) for the next {@link #onCycle}. Thread-safe. */
    public void use(WatchdogConfig wanted) {
        watchdog.use(wanted);
    }

    /** Adapts the watchdog timeout to ttl and loop_wait. Call it in each HA cycle before acting on PostgreSQL. */
    public synchronized void onCycle(Settings settings, boolean mayBeWritable) {
        watchdog.plan(settings);
        if ((!mayBeWritable || settings.paused()) && !observe().isArmed() && (isOperational() || isGone())) {
            watchdog.stopIfLeftRunning();
        }
    }

    private boolean isGone() {
        try {
            return findRunningGuard().isEmpty();
        } catch (IOException e) {
            LOG.debug("Cannot read the pid file of the guard process", e);
            return false;
        }
    }

    /** Returns the guard's state. A guard that is suspended (SIGSTOP) cannot act, so it is reported as absent. */
    @Override
    public synchronized GuardView observe() {
        return isOperational()
                ? new GuardView(
                        true, deadlineNanos, deadlineNanos.isPresent() ? margin : Duration.ZERO, watchdog.hasFailed())
                : GuardView.ABSENT;
    }

    private boolean isOperational() {
        if (pipe == null || pipe.isStuck()) {
            return false;
        }
        try {
            return ProcFs.stat(guard.pid())
                    .filter(now -> now.startTicks() == guard.startTicks() && now.isAlive() && !now.isStopped())
                    .isPresent();
        } catch (UncheckedIOException e) {
            // Ping the guard instead: unlike reading /proc, that needs no free file descriptor, as the FIFOs are open.
            LOG.debug("Cannot read the state of the guard process from /proc; sending it a ping", e);
            return send("ping", agent, Deadline.in(PING)).isPresent();
        }
    }

    @Override
    public synchronized boolean ensure(Duration timeout) {
        Deadline deadline = Deadline.in(timeout);
        Optional<Long> last = deadlineNanos;
        try {
            if (isOperational() && request("ping", agent, deadline).isPresent()) {
                return true;
            }
            disconnect();
            Optional<ProcFs.Stat> former = findRunningGuard();
            if (former.isPresent()) {
                Deadline half = deadline.atMost(deadline.left().dividedBy(2));
                if (connect(former.get(), half)) {
                    LOG.info(
                            "Reconnected to the running guard process {}, which is {}",
                            former.get().pid(),
                            describe());
                    return true;
                }
                LOG.warn(
                        "Guard process {} does not respond; replacing it",
                        former.get().pid());
                replace(former.get(), deadline);
            }
            boolean started = start(deadline);
            if (started && last.isPresent()) {
                // Give the new guard its predecessor's kill deadline now, in case the agent hangs before sending one.
                arm(last.get(), margin, deadline.left());
            }
            return started;
        } catch (IOException e) {
            LOG.warn("Cannot start or reach the guard process: {}", DataDirectory.reason(e));
            disconnect();
            return false;
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
    }

    private String describe() {
        return deadlineNanos
                .map(nanos -> "armed with a deadline at " + nanos / NANOS_PER_MILLI + " ms of system uptime")
                .orElse("not armed");
    }

    @Override
    public synchronized boolean arm(long newDeadlineNanos, Duration killMargin, Duration timeout) {
        // Round the deadline down and the margin up, so that the guard kills PostgreSQL early rather than late.
        long deadlineMillis = Math.floorDiv(newDeadlineNanos, NANOS_PER_MILLI);
        long marginMillis = (killMargin.toNanos() + NANOS_PER_MILLI - 1) / NANOS_PER_MILLI;
        Deadline deadline = Deadline.in(timeout);
        String device = watchdog.beforeArming();
        Optional<GuardPipe.Answer> answer = sendIfOperational(
                        "deadline", " " + deadlineMillis + " " + marginMillis + device, deadline)
                .filter(GuardPipe.Answer::accepted);
        if (answer.isEmpty()) {
            return false;
        }
        margin = killMargin;
        if (!device.isEmpty() && answer.get().detail().isEmpty()) {
            return replaceOlderVersion(deadline);
        }
        answer.get().detail().ifPresentOrElse(watchdog::reported, watchdog::closed);
        return true;
    }

    private boolean replaceOlderVersion(Deadline deadline) {
        LOG.info("Replacing guard process {}, because its version does not support the hardware watchdog", guard.pid());
        try {
            replace(guard, deadline);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return false;
        }
        return ensure(deadline.left()) && observe().isArmed();
    }

    @Override
    public synchronized boolean disarm(Duration timeout) {
        // Forget the kill deadline even if the guard does not confirm, so that a new guard does not inherit it.
        deadlineNanos = Optional.empty();
        boolean disarmed = sendIfOperational("disarm", "", Deadline.in(timeout))
                .filter(GuardPipe.Answer::accepted)
                .isPresent();
        if (disarmed) {
            watchdog.closed();
        }
        return disarmed;
    }

    @Override
    public synchronized void quit(Duration timeout) {
        Deadline deadline = Deadline.in(timeout);
        if (sendIfOperational("quit", "", deadline).isPresent()) {
            try {
                while (ProcFs.isAlive(guard) && !deadline.hasPassed()) {
                    deadline.pause(POLL);
                }
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            }
        }
        disconnect();
    }

    private Optional<GuardPipe.Answer> sendIfOperational(String verb, String arguments, Deadline deadline) {
        return isOperational() ? send(verb, arguments, deadline) : Optional.empty();
    }

    private Optional<GuardPipe.Answer> send(String verb, String arguments, Deadline deadline) {
        try {
            return request(verb, arguments, deadline);
        } catch (IOException e) {
            LOG.warn("Cannot send the {} command to the guard process: {}", verb, DataDirectory.reason(e));
            return Optional.empty();
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
            return Optional.empty();
        }
    }

    private Optional<GuardPipe.Answer> request(String verb, String arguments, Deadline deadline)
            throws IOException, InterruptedException {
        ProcFs.Stat target = guard;
        Optional<GuardPipe.Answer> answer = pipe.request(verb, arguments, deadline, () -> ProcFs.isAlive(target));
        answer.ifPresent(reply -> deadlineNanos = reply.deadlineMillis().map(millis -> millis * NANOS_PER_MILLI));
        answer.filter(reply -> verb.equals("ping"))
                .flatMap(GuardPipe.Answer::detail)
                .ifPresent(millis -> margin = Duration.ofMillis(Long.parseLong(millis)));
        return answer;
    }

    private Optional<ProcFs.Stat> findRunningGuard() throws IOException {
        Path file = directory.resolve("pid");
        if (guardsAnotherDirectory()) {
            return Optional.empty();
        }
        String[] parts;
        try {
            parts = Files.readString(file).trim().split(" ");
        } catch (NoSuchFileException noneOrJustStarting) {
            // Either there is no guard, or a starting guard has just removed its predecessor's pid file.
            return Optional.empty();
        }
        if (parts.length != 2 || !parts[0].matches("\\d{1,18}")) {
            return Optional.empty();
        }
        try {
            return ProcFs.stat(Long.parseLong(parts[0]))
                    .filter(ProcFs.Stat::isAlive)
                    .filter(stat -> Long.toString(stat.startTicks()).equals(parts[1]));
        } catch (UncheckedIOException e) {
            throw e.getCause();
        }
    }

    /** Whether the guard named in the pid file was started for another data directory. The agent ignores it then. */
    private boolean guardsAnotherDirectory() throws IOException {
        Path file = directory.resolve("guarded");
        return Files.exists(file) && !Files.readString(file).equals(guarded());
    }

    private String guarded() {
        return config.dataDir() + "\n";
    }

    private boolean connect(ProcFs.Stat process, Deadline deadline) throws IOException, InterruptedException {
        guard = process;
        pipe = new GuardPipe(directory);
        if (request("ping", agent, deadline).isPresent()) {
            return true;
        }
        disconnect();
        return false;
    }

    private void replace(ProcFs.Stat former, Deadline deadline) throws InterruptedException {
        PgProcess.kill(former);
        while (ProcFs.isAlive(former) && !deadline.hasPassed()) {
            deadline.pause(POLL);
        }
    }

    private boolean start(Deadline deadline) throws IOException, InterruptedException {
        AtomicFiles.createPrivateDirectory(directory);
        Path script = installScript();
        AtomicFiles.write(directory.resolve("guarded"), guarded(), AtomicFiles.PRIVATE_FILE);
        File log = directory.resolve("guard.log").toFile();
        String server =
                new Programs(config.directories().binDir(), config.directories().binNames()).serverName();
        ProcessBuilder builder = new ProcessBuilder(List.of(
                        "setsid",
                        "bash",
                        script.toString(),
                        directory.toString(),
                        config.dataDir().toString(),
                        server))
                .redirectInput(new File("/dev/null"))
                .redirectErrorStream(true)
                .redirectOutput(log);
        // The guard inherits only PATH. Other variables could interfere: bash would execute BASH_ENV, for example.
        builder.environment().keySet().retainAll(Set.of("PATH"));
        Process process = builder.start();
        while (!isReady(process.pid())) {
            if (!process.isAlive() || deadline.hasPassed()) {
                process.destroyForcibly();
                LOG.warn("The guard process did not start; see {}", log);
                return false;
            }
            deadline.pause(POLL);
        }
        boolean connected = connect(
                findRunningGuard()
                        .orElseThrow(
                                () -> new IOException("the guard process exited right after its start; see " + log)),
                deadline);
        if (connected) {
            LOG.info("Started guard process {}", process.pid());
        }
        return connected;
    }

    private boolean isReady(long pid) throws IOException {
        return findRunningGuard().filter(stat -> stat.pid() == pid).isPresent();
    }

    /** Installs guard.sh by a rename. Overwriting it would break a running guard, as bash reads it incrementally. */
    private Path installScript() throws IOException {
        Path script = directory.resolve("guard.sh");

        try (InputStream resource = GuardProcess.class.getResourceAsStream("guard.sh")) {
            if (resource == null) {
                throw new IOException("guard.sh is missing from the pgregent jar");
            }
            AtomicFiles.write(script, resource.readAllBytes(), AtomicFiles.PRIVATE_DIRECTORY);
        }
        return script;
    }

    private void disconnect() {
        if (pipe != null) {
            pipe.close();
        }
        watchdog.guardLost();
        pipe = null;
        guard = null;
        deadlineNanos = Optional.empty();
    }

    /** Disconnects from the guard process, which keeps running and still kills PostgreSQL at its current deadline. */
    @Override
    public synchronized void close() {
        disconnect();
    }
}
