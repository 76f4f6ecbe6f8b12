package org.pgregent.pg;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Optional;
import org.pgregent.core.model.Settings;

/**
 * The {@code watchdog} section of the local configuration.
 *
 * @param safetyMargin seconds by which the device's timeout is shorter than ttl; -1 for half of ttl
 * @param testing whether the device is a named pipe, to which the timeout is written as text
 */
public record WatchdogConfig(Mode mode, Path device, long safetyMargin, boolean testing) {

    static final WatchdogConfig OFF = new WatchdogConfig(Mode.OFF, Path.of("/dev/watchdog"), 5, false);

    public enum Mode {
        OFF,
        AUTOMATIC,
        REQUIRED
    }

    long timeoutSeconds(Duration ttl) {
        return safetyMargin == -1 ? ttl.toSeconds() / 2 : ttl.toSeconds() - safetyMargin;
    }

    /** Returns an error message, starting with Patroni's wording, if the watchdog timeout is below loop_wait. */
    public Optional<String> timingProblem(Settings settings) {
        long loopWait = settings.loopWait().toSeconds();
        return timeoutSeconds(settings.ttl()) >= loopWait
                ? Optional.empty()
                : Optional.of("Watchdog not supported because leader TTL %d is less than 2x loop_wait %d"
                                .formatted(settings.ttl().toSeconds(), loopWait)
                        + ": raise ttl, or lower loop_wait or watchdog.safety_margin");
    }

    /** Returns why the watchdog device is unusable, or empty. Does not open it, as that would start its timer. */
    public Optional<String> deviceProblem() {
        if (!Files.exists(device)) {
            return problem("does not exist: load its driver, for example with modprobe softdog");
        }
        if (Files.isRegularFile(device) || Files.isDirectory(device)) {
            return problem("is not a device: specify a device such as /dev/watchdog");
        }
        if (!Files.isWritable(device)) {
            return problem("is not writable: make the agent's user its owner");
        }
        return !testing && cannotBeStopped()
                ? problem(
                        "cannot be stopped, so each demotion would reset the machine: load its driver with nowayout=0")
                : Optional.empty();
    }

    Optional<String> problem(String what) {
        return Optional.of("watchdog.device " + device + " " + what);
    }

    private boolean cannotBeStopped() {
        try {
            String name = String.valueOf(device.toRealPath().getFileName());
            Path flag = Path.of("/sys/class/watchdog", name.equals("watchdog") ? "watchdog0" : name, "nowayout");
            return Files.readString(flag).strip().equals("1");
        } catch (IOException noSysfsAttribute) {
            return false;
        }
    }
}
