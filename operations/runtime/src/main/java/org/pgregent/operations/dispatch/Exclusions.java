package org.pgregent.operations.dispatch;

import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.OperationKind;
import org.pgregent.admin.model.OperationStatus;
import org.pgregent.admin.model.Problem;
import org.pgregent.admin.model.Problem.Reason;

/** Says which operations cannot run at the same time. It does no I/O. */
public final class Exclusions {
    /** The operations that use the directories in which a node keeps restored copies. */
    public static final Set<OperationKind> OF_COPIES =
            Set.of(OperationKind.DRILL, OperationKind.RESTORE_COPY, OperationKind.DISCARD_COPY);

    /** The operations that restart the PostgreSQL servers, their agents or their machines. */
    private static final Set<OperationKind> OF_SERVERS = Set.of(
            OperationKind.UPGRADE,
            OperationKind.UPGRADE_BACK,
            OperationKind.REPLACE_CLUSTER,
            OperationKind.ROLLING_RESTART,
            OperationKind.AGENT_RESTART,
            OperationKind.MAINTENANCE_START,
            OperationKind.ENABLE_BACKUPS);

    /** Several operations of each of these kinds may run at once. A failover, in particular, must never wait. */
    private static final Set<OperationKind> CONCURRENT = Set.of(
            OperationKind.PLAN,
            OperationKind.PAUSE,
            OperationKind.MAINTENANCE_END,
            OperationKind.FAILOVER,
            OperationKind.DISCARD_OLD_DATA);

    private Exclusions() {}

    /** Refuses the {@code wanted} operation if it conflicts with a running operation in {@code others}. */
    public static void requireFree(OperationKind wanted, List<OperationStatus> others) throws AdminException {
        for (OperationStatus other : others) {
            if (other.isRunning() && exclude(wanted, other.kind())) {
                String remedy = other.cancelable()
                        ? "wait for it, or run 'regentctl operations --cancel " + other.id() + "'"
                        : "wait for it";
                String message =
                        "the " + other.kind().description() + " is running (" + other.summary() + "): " + remedy;
                throw new Problem(Reason.BUSY, message, Optional.of(other.id())).toException();
            }
        }
    }

    static boolean exclude(OperationKind one, OperationKind other) {
        if (one == other) {
            return !CONCURRENT.contains(one);
        }
        Set<OperationKind> both = Set.of(one, other);
        // An end that is still waiting would remove the mark of a later start.
        boolean concernMarks = both.equals(Set.of(OperationKind.MAINTENANCE_START, OperationKind.MAINTENANCE_END));
        return concernMarks || OF_COPIES.containsAll(both) || OF_SERVERS.containsAll(both);
    }
}
