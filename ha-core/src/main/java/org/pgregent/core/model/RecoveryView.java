package org.pgregent.core.model;

import java.util.List;
import java.util.Map;
import java.util.Optional;

/**
 * This node's knowledge of the runs of {@code regent recover}.
 *
 * @param checked whether all known members have been queried for a recovery since the agent first reached the DCS
 * @param removedBy the recovery that has replaced this node's quorum
 * @param history the recoveries that have led to this node's quorum
 * @param returned the machines that those recoveries have removed, and whose agents answer again
 */
public record RecoveryView(
        boolean checked,
        Optional<RecoveryNotice> removedBy,
        List<QuorumRecovery> history,
        Map<NodeName, Returned> returned) {

    public static final RecoveryView NONE = new RecoveryView(true, Optional.empty(), List.of(), Map.of());

    public enum Returned {
        /** {@code regent recover} was also run on the removed machine. */
        RECOVERED_TOO,
        RUNNING,
        /** The machine's version of pgregent is too old to stop PostgreSQL when a recovery has removed it. */
        CANNOT_STOP,
        STOPPED
    }

    public RecoveryView {
        history = List.copyOf(history);
        returned = Map.copyOf(returned);
    }

    /** Returns the highest timeline of this database that a removed machine may have archived. */
    public long usedTimeline(Optional<SystemId> system) {
        return history.stream()
                .filter(recovery -> system.equals(Optional.of(recovery.system())))
                .mapToLong(recovery -> recovery.usedTimeline().number())
                .max()
                .orElse(1);
    }
}
