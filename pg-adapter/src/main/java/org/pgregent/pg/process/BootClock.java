package org.pgregent.pg.process;

import java.time.Instant;
import org.pgregent.core.port.Clock;
import org.pgregent.host.ProcFs;

/**
 * A clock that reads the time since boot from {@code /proc/uptime} (CLOCK_BOOTTIME), rounded down to 10 ms. It never
 * jumps and keeps running while the machine is suspended. The guard process reads the same clock.
 */
public final class BootClock implements Clock {

    @Override
    public long monotonicNanos() {
        return ProcFs.uptimeMillis() * 1_000_000;
    }

    @Override
    public Instant wall() {
        return Instant.now();
    }
}
