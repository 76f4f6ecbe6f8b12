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
import org.pgregent.pg.WatchdogConfig.Mode;
import org.pgregent.pg.process.Deadline;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;
import org.slf4j.event.Level;

/**
 * The agent's side of the hardware watchdog: whether it can be used, and what the guard is told of it. The guard holds the
 * device. Called under the lock of {@link GuardProcess}, except for {@link #use}.
 */
final class Watchdog {

    /** The logger that Patroni's name {@code patroni.watchdog} stands for. */
    private static final Logger LOG = LoggerFactory.getLogger(GuardProcess.class);

    private final Path note;
    private volatile WatchdogConfig wanted = WatchdogConfig.OFF;
    private WatchdogConfig config = WatchdogConfig.OFF;
    private Duration ttl = Duration.ZERO;
    private long loopWait;
    private boolean paused;
    private Optional<String> problem = Optional.empty();
    private Optional<String> logged = Optional.empty();

    /** After the guard could not use the device, it is not tried for one ttl, so that another node can take the lead. */
    private Optional<Deadline> nextTry = Optional.empty();

    /** The timeout of the device that the present guard holds; 0 if it holds none. */
    private long activeSeconds;

    /** The device whose timer may run, even if no guard lives. */
    private Optional<Path> started = Optional.empty();

    /** @param note a file that names the started device, for the next agent */
    Watchdog(Path note) {
        this.note = note;
        try {
            started = Files.exists(note) ? Optional.of(Path.of(Files.readString(note))) : Optional.empty();
        } catch (IOException e) {
            LOG.warn("{} cannot be read: {}", note, e.toString());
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
            // An open device works whatever has become of its file.
            boolean open = activeSeconds > 0 && started.equals(Optional.of(config.device()));
            Optional<String> ofDevice = open ? Optional.empty() : config.deviceProblem();
            found(ofDevice.or(() -> config.timingProblem(settings)));
        }
    }

    boolean hasFailed() {
        return config.mode() == Mode.REQUIRED && problem.isPresent();
    }

    /** Notes that the device is about to be started. Returns what is to be added to the guard's command {@code deadline}. */
    String beforeArming() {
        if (config.mode() == Mode.OFF || paused || problem.isPresent()) {
            stopIfLeftByAnotherGuard();
            return "";
        }
        if (!started.equals(Optional.of(config.device()))) {
            stopIfLeftByAnotherGuard();
            note(Optional.of(config.device()));
        }
        byte[] path = config.device().toString().getBytes(StandardCharsets.UTF_8);
        return " " + config.timeoutSeconds(ttl) + " " + loopWait + (config.testing() ? " testing " : " default ")
                + HexFormat.of().withPrefix("\\x").formatHex(path);
    }

    /** @param state the fourth word of the guard's answer */
    void reported(String state) {
        switch (state) {
            case "closed" -> closed();
            case "unopened" -> refused("cannot be opened: see that no other program holds it, such as systemd");
            case "unset" -> refused("takes no timeout: see that it is a watchdog, and that perl is installed");
            case "long" -> refused("keeps a timeout that ends after the lease: raise ttl, or use another device");
            case "short" -> refused("keeps a timeout below loop_wait: lower loop_wait, or use another device");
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
        note(Optional.empty());
        nextTry = Optional.of(Deadline.in(ttl));
        found(config.problem(why));
    }

    private void found(Optional<String> now) {
        problem = now;
        Optional<String> line = now.map(why -> hasFailed()
                ? why + ". watchdog.mode is required, so this node does not lead"
                : why + ". No hardware watchdog is used; the guard stops PostgreSQL before the lease ends");
        if (line.isPresent() && !line.equals(logged)) {
            // Most machines have no device, and automatic is the default.
            boolean usual = !hasFailed()
                    && config.device().equals(WatchdogConfig.OFF.device())
                    && !Files.isWritable(config.device());
            LOG.atLevel(usual ? Level.INFO : Level.WARN).log(line.get());
            logged = line;
        }
    }

    /** The guard has closed the device, if it held one. */
    void closed() {
        if (activeSeconds > 0) {
            LOG.info("the hardware watchdog is stopped");
            note(Optional.empty());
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

    /** A guard that was killed has left the timer running. If no new guard opens the device, the machine would be reset. */
    void stopIfLeftRunning() {
        if (started.isEmpty()) {
            return;
        }
        // For reading too, or a pipe would wait for a reader.
        try (FileChannel device = FileChannel.open(started.get(), StandardOpenOption.READ, StandardOpenOption.WRITE)) {
            device.write(ByteBuffer.wrap(new byte[] {'V'}));
            activeSeconds = 0;
            note(Optional.empty());
        } catch (IOException e) {
            LOG.debug("the watchdog {} cannot be stopped now; a guard may hold it: {}", started.get(), e.toString());
        }
    }

    private void note(Optional<Path> device) {
        started = device;
        try {
            Files.deleteIfExists(note);
            if (device.isPresent()) {
                Files.writeString(note, device.get().toString());
            }
        } catch (IOException e) {
            LOG.warn("{} cannot be written: {}", note, e.toString());
        }
    }
}
