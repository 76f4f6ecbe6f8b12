package org.pgregent.core.cluster;

import java.time.Duration;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.port.Clock;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reads all keys of the cluster. If the DCS fails, returns the last view marked as unreachable. Not thread-safe. */
public final class ClusterReader {

    private static final Logger LOG = LoggerFactory.getLogger(ClusterReader.class);

    private final Dcs dcs;
    private final ClusterLayout layout;
    private final Clock clock;
    private ClusterView last = ClusterView.UNKNOWN;
    private boolean failing;

    public ClusterReader(Dcs dcs, ClusterLayout layout, Clock clock) {
        this.dcs = dcs;
        this.layout = layout;
        this.clock = clock;
    }

    public ClusterView read(Duration timeout) {
        if (timeout.isZero() || timeout.isNegative()) {
            return last.unreachable("no time was left in this HA cycle to read the DCS");
        }
        long before = clock.monotonicNanos();
        try {
            last = layout.parse(dcs.readAll(layout.base(), timeout), before);
            failing = false;
            return last;
        } catch (DcsException e) {
            if (!failing) {
                LOG.warn("Error communicating with DCS: {}", e.getMessage());
            }
            failing = true;
            return last.unreachable(e.getMessage());
        }
    }
}
