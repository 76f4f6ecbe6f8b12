package org.pgregent.core.cluster;

import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.Map;
import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeView;
import org.pgregent.core.model.RestartPlan;
import org.pgregent.core.model.Role;
import org.pgregent.core.port.Clock;
import org.pgregent.dcs.spi.Dcs;
import org.pgregent.dcs.spi.DcsException;
import org.pgregent.dcs.spi.Expect;
import org.pgregent.dcs.spi.Lease;
import org.pgregent.dcs.spi.WriteResult;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Writes this node's member key. Other members rely on the key when they cannot reach this node. If only WAL positions
 * changed, the key is written at most once per loop_wait.
 */
public final class MemberWriter {

    private static final Logger LOG = LoggerFactory.getLogger(MemberWriter.class);

    private final Dcs dcs;
    private final ClusterLayout layout;
    private final Clock clock;
    private final MemberFields fields;
    private Map<String, Object> written = Map.of();
    private Optional<String> writtenLeaseId = Optional.empty();
    private Optional<String> writtenVersion = Optional.empty();
    private long writtenNanos;

    public MemberWriter(Dcs dcs, ClusterLayout layout, Clock clock, MemberFields fields) {
        this.dcs = dcs;
        this.layout = layout;
        this.clock = clock;
        this.fields = fields;
    }

    public void publish(
            ClusterView cluster,
            NodeView node,
            Optional<Role> leadsAs,
            Map<String, Object> ownFields,
            Optional<RestartPlan> plannedRestart,
            boolean paused,
            Optional<Lease> lease,
            Duration loopWait,
            Duration timeout) {
        if (lease.isEmpty() || !cluster.reachable() || timeout.isZero() || timeout.isNegative()) {
            return;
        }
        Map<String, Object> current = fields.of(node, leadsAs, plannedRestart, paused);
        cluster.outsideUpstream(node).ifPresent(u -> current.put(MemberView.OUTSIDE, u.host() + ":" + u.port()));
        current.putAll(ownFields);
        Optional<String> leaseId = lease.map(Lease::id);
        boolean readBefore = cluster.readNanos() - writtenNanos < 0;
        // Check that the member key still holds this agent's last write, because a delayed earlier write may have
        // replaced it. If not, it is rewritten: other members rely on it while there is no leader.
        boolean stillInDcs = readBefore
                ? writtenLeaseId.equals(leaseId)
                : cluster.member(node.name())
                        .filter(m -> m.leaseId().equals(leaseId) && writtenVersion.equals(Optional.of(m.version())))
                        .isPresent();
        boolean recent = clock.monotonicNanos() - writtenNanos < loopWait.toNanos();
        boolean same = recent
                ? MemberFields.withoutPositions(current).equals(MemberFields.withoutPositions(written))
                : current.equals(written);
        if (stillInDcs && writtenLeaseId.equals(leaseId) && same) {
            return;
        }
        try {
            WriteResult result = dcs.put(
                    layout.member(node.name()), layout.renderObject(current), Expect.anything(), lease, timeout);
            boolean done = result.written();
            writtenVersion = result instanceof WriteResult.Written w
                    ? Optional.of(w.version().token())
                    : Optional.empty();
            written = done ? new LinkedHashMap<>(current) : Map.of();
            writtenLeaseId = done ? leaseId : Optional.empty();
            writtenNanos = clock.monotonicNanos();
        } catch (DcsException e) {
            written = Map.of();
            LOG.debug(
                    "Could not write the member key {}; retrying in the next HA cycle", layout.member(node.name()), e);
        }
    }
}
