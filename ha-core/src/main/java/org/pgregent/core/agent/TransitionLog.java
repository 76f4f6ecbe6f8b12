package org.pgregent.core.agent;

import static java.util.stream.Collectors.groupingBy;
import static java.util.stream.Collectors.toList;

import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import org.pgregent.core.decide.Memory;
import org.pgregent.core.model.MemberView;
import org.pgregent.core.model.NodeName;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** Logs Patroni's lines for changes that are not the reason for a decision. Used only by the HA loop thread. */
final class TransitionLog {

    private static final Logger LOG = LoggerFactory.getLogger(Agent.class);

    private Map<String, List<NodeName>> sharedSlots = Map.of();

    void log(Memory before, StatusBoard.Cycle cycle) {
        Memory after = cycle.decision().memory();
        after.slots().ready().stream()
                .filter(slot -> !before.slots().ready().contains(slot))
                .forEach(slot -> LOG.info("Logical slot {} is safe to be used after a failover", slot));
        if (after.leader().lease().isEmpty() || !cycle.cluster().reachable()) {
            return;
        }
        if (before.leader().lease().isEmpty()
                && cycle.settings().standbyCluster().isPresent()) {
            LOG.info("promoted self to a standby leader by acquiring session lock");
        }
        if (!cycle.settings().useSlots()) {
            return;
        }
        long ttl = cycle.settings().memberSlotsTtl().toSeconds();
        before.leader().slotsSeen().keySet().stream()
                .filter(slot -> !after.leader().slotsSeen().containsKey(slot))
                .filter(cycle.cluster().absentMembers()::contains)
                .forEach(slot -> LOG.info(
                        "Replication slot '{}' for absent cluster member is expired after {} sec.", slot, ttl));
        Map<String, List<NodeName>> shared = cycle.cluster().members().stream()
                .map(MemberView::name)
                .collect(groupingBy(NodeName::slotName, TreeMap::new, toList()));
        shared.values().removeIf(members -> members.size() == 1);
        if (!shared.isEmpty() && !shared.equals(sharedSlots)) {
            LOG.error(
                    "Following cluster members share a replication slot name: {}. Rename all but one of them", shared);
        }
        sharedSlots = shared;
    }
}
