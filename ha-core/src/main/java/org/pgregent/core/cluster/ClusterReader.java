package org.pgregent.core.cluster;

import java.time.Duration;
import java.util.Arrays;
import java.util.Map;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.port.Clock;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.DcsSnapshot;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Reads all keys of the cluster. If the DCS fails, returns the last view marked as unreachable. Not thread-safe. */
public final class ClusterReader {

    private static final Logger LOG = LoggerFactory.getLogger(ClusterReader.class);

    private final Dcs dcs;
    private final ClusterLayout layout;
    private final Clock clock;
    private ClusterView last = ClusterView.UNKNOWN;
    private Map<String, DcsSnapshot.Entry> lastEntries = Map.of();
    private boolean unchanged;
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
            return parse(dcs.readAll(layout.base(), timeout), before);
        } catch (DcsException e) {
            if (!failing) {
                LOG.warn("Error communicating with DCS: {}", e.getMessage());
            }
            failing = true;
            return last.unreachable(e.getMessage());
        }
    }

    /** Parses keys whose read was sent no earlier than {@code readNanos}. */
    public ClusterView parse(DcsSnapshot snapshot, long readNanos) {
        last = layout.parse(snapshot, readNanos, last, key -> isUnchanged(key, snapshot));
        unchanged = snapshot.entries().size() == lastEntries.size()
                && lastEntries.keySet().stream().allMatch(key -> isUnchanged(key, snapshot));
        lastEntries = snapshot.entries();
        failing = false;
        return last;
    }

    /** Whether the last two successful reads returned the same keys. */
    public boolean isUnchanged() {
        return unchanged;
    }

    /** Compares the values too, because a DCS that has lost its data may use a version again. */
    private boolean isUnchanged(String key, DcsSnapshot snapshot) {
        DcsSnapshot.Entry before = lastEntries.get(key);
        DcsSnapshot.Entry now = snapshot.entries().get(key);
        return before != null
                && now != null
                && before.version().equals(now.version())
                && before.leaseId().equals(now.leaseId())
                && Arrays.equals(before.value(), now.value());
    }
}
