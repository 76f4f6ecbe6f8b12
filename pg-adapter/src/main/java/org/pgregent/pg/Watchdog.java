package org.pgregent.pg;

import java.io.IOException;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.HexFormat;
import java.util.Optional;
import org.pgregent.core.model.Settings;
import org.pgregent.host.Deadline;
import org.pgregent.pg.WatchdogConfig.Mode;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * Decides whether the hardware watchdog can be used, and builds the watchdog arguments for the guard, which holds the
 * device open. All methods except {@link #use} are called under the lock of {@link GuardProcess}.
 */
final class Watchdog {

    /** Uses the logger of {@link GuardProcess}, to which Patroni's logger name {@code patroni.watchdog} is mapped. */
    private static final Logger LOG = LoggerFactory.getLogger(GuardProcess.class);

    private final Path stateFile;
    private volatile WatchdogConfig wanted = WatchdogConfig.OFF;
    private WatchdogConfig config = WatchdogConfig.OFF;
    private Duration ttl = Duration.ZERO;
    private long loopWait;
    private boolean paused;
    private Optional<String> problem = Optional.empty();
    private Optional<String> logged = Optional.empty();

    /** When to retry a watchdog device that failed: one ttl later, so that another node can become leader first. */
    private Optional<Deadline> nextTry = Optional.empty();

    /** The timeout of the watchdog device that the current guard holds open, or 0 if it holds none. */
    private long activeSeconds;

    /** The watchdog device whose timer may be running, even if the guard has died. */
    private Optional<Path> started = Optional.empty();

    /**
     * @param stateFile records the activated watchdog device, so that a restarted agent can stop its timer
     */
    Watchdog(Path stateFile) {
        this.stateFile = stateFile;
        try {
            started = Files.exists(stateFile) ? Optional.of(Path.of(Files.readString(stateFile))) : Optional.empty();
        } catch (IOException e) {
            LOG.warn("Cannot read the watchdog state file {}: {}", stateFile, e.toString());
        }
    }

    void use(WatchdogConfig next) {
        wanted = next;
    }

    void plan(Settings settings) {
        WatchdogConfig next = wanted;
        boolean same = next.equals(config);
        config = next;
        ttl = settings.ttl();
        loopWait = settings.loopWait().toSeconds();
        paused = settings.paused();
        nextTry = nextTry.filter(at -> same && !at.hasPassed());
        if (config.mode() == Mode.OFF) {
            problem = Optional.empty();
        } else if (nextTry.isEmpty()) {
            // Skip the file checks for an open device: it keeps working even if its device file was removed or changed.
            boolean open = activeSeconds > 0 && started.equals(Optional.of(config.device()));
            Optional<String> ofDevice = open ? Optional.empty() : config.deviceProblem();
            setProblem(ofDevice.or(() -> config.timingProblem(settings)));
        }
    }

    boolean hasFailed() {
        return config.mode() == Mode.REQUIRED && problem.isPresent();
    }

    /** Records that the guard will open the watchdog device, and returns the timeout and path to send to the guard. */
    String beforeArming() {
        if (config.mode() == Mode.OFF || paused || problem.isPresent()) {
            stopIfLeftByAnotherGuard();
            return "";
        }
        if (!started.equals(Optional.of(config.device()))) {
            stopIfLeftByAnotherGuard();
            recordStarted(Optional.of(config.device()));
        }
        byte[] path = config.device().toString().getBytes(StandardCharsets.UTF_8);
        return " " + config.timeoutSeconds(ttl) + " " + loopWait + (config.testing() ? " testing " : " default ")
                + HexFormat.of().withPrefix("\\x").formatHex(path);
    }

    /** Handles the watchdog state in the guard's reply: the timeout in seconds, "closed", or an error keyword. */
    void reported(String state) {
        switch (state) {
            case "closed" -> closed();
            case "unopened" -> refused("cannot be opened: check that no other program, such as systemd, is using it");
            case "unset" ->
                refused("does not accept a timeout: check that it is a watchdog and that perl is installed");
            case "long" -> refused("has a timeout longer than the lease: raise ttl, or use another device");
            case "short" -> refused("has a timeout shorter than loop_wait: lower loop_wait, or use another device");
            default -> activated(Long.parseLong(state));
        }
    }

    private void activated(long seconds) {
        if (seconds != activeSeconds) {
            LOG.info(
                    "{} activated with {} second timeout, timing slack {} seconds",
                    "Watchdog " + config.device(),
                    seconds,
                    seconds - loopWait);
        }
        activeSeconds = seconds;
        logged = Optional.empty();
    }

    private void refused(String why) {
        activeSeconds = 0;
        recordStarted(Optional.empty());
        nextTry = Optional.of(Deadline.in(ttl));
        setProblem(config.problem(why));
    }

    private void setProblem(Optional<String> now) {
        problem = now;
        Optional<String> line = now.map(why -> hasFailed()
                ? why + ". watchdog.mode is required, so this node cannot be the leader"
                : why + ". No hardware watchdog is used; the guard stops PostgreSQL before the lease expires");
        if (line.isPresent() && !line.equals(logged)) {
            // Log an unavailable default device as INFO unless it is required: most machines have no watchdog.
            boolean usual = !hasFailed()
                    && config.device().equals(WatchdogConfig.OFF.device())
                    && !Files.isWritable(config.device());
            LOG.atLevel(usual ? Level.INFO : Level.WARN).log(line.get());
            logged = line;
        }
    }

    void closed() {
        if (activeSeconds > 0) {
            LOG.info("The hardware watchdog is stopped");
            recordStarted(Optional.empty());
        }
        activeSeconds = 0;
    }

    void guardLost() {
        activeSeconds = 0;
    }

    private void stopIfLeftByAnotherGuard() {
        if (activeSeconds == 0) {
            stopIfLeftRunning();
        }
    }

    /** Stops the hardware watchdog if a killed guard process left it running, because it would reset the machine. */
    void stopIfLeftRunning() {
        if (started.isEmpty()) {
            return;
        }
        // Open for reading too: in tests the device is a named pipe, on which a write-only open would block.
        try (FileChannel device = FileChannel.open(started.get(), StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            device.write(ByteBuffer.wrap(new byte[] {'V'}));
            activeSeconds = 0;
            recordStarted(Optional.empty());
        } catch (IOException e) {
            LOG.debug("Cannot stop watchdog {}; a guard process may have it open: {}", started.get(), e.toString());
        }
    }

    private void recordStarted(Optional<Path> device) {
        started = device;
        try {
            Files.deleteIfExists(stateFile);
            if (device.isPresent()) {
                Files.writeString(stateFile, device.get().toString());
            }
        } catch (IOException e) {
            LOG.warn("Cannot write the watchdog state file {}: {}", stateFile, e.toString());
        }
    }
}
