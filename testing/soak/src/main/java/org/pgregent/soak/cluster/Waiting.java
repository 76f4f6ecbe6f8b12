package org.pgregent.soak.cluster;

import java.io.IOException;
import java.time.Duration;
import java.time.Instant;
import java.util.Optional;
import org.pgregent.soak.check.Violation;

/** Polls until the cluster reaches an expected state, and fails after a timeout. */
public final class Waiting {
    private static final Duration TIMEOUT = Duration.ofMinutes(6);
    private static final Duration INTERVAL = Duration.ofSeconds(1);

    public interface Probe<T> {
        T get() throws IOException, InterruptedException;
    }

    private Waiting() {}

    public static <T> T forValue(String what, Probe<Optional<T>> probe) throws IOException, InterruptedException {
        Instant limit = Instant.now().plus(TIMEOUT);
        while (Instant.now().isBefore(limit)) {
            Optional<T> value = probe.get();
            if (value.isPresent()) {
                return value.get();
            }
            Thread.sleep(INTERVAL.toMillis());
        }
        throw new Violation("The soak has waited " + TIMEOUT.toMinutes() + " minutes for " + what);
    }

    public static void until(String what, Probe<Boolean> condition) throws IOException, InterruptedException {
        forValue(what, () -> condition.get() ? Optional.of(what) : Optional.empty());
    }
}
