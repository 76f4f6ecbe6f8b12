package org.pgregent.rest.status;

import java.util.Optional;
import org.pgregent.core.agent.StatusBoard.Cycle;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.core.model.SyncView;

/**
 * This node's role in synchronous replication, as reported by the REST API.
 *
 * @param voterIn the cluster's synchronous mode if this node is a standby listed in the /sync key, otherwise OFF
 * @param holdsClients whether synchronous_mode_strict currently keeps this node from accepting clients
 * @param abstains whether elections must ignore this node, because it may lack commits that it once confirmed
 */
public record SyncStatus(SyncSettings.Mode voterIn, boolean holdsClients, boolean abstains) {

    public static final SyncStatus NONE = new SyncStatus(SyncSettings.Mode.OFF, false, false);

    /** The {@code GET /patroni} field that tells members to ignore this node's WAL position in an election. */
    public static final String ABSTAINS = "regent_abstains";

    /** A pgregent-specific field that says why this standby cannot be promoted. */
    public static final String OBSTACLE = "regent_obstacle";

    static SyncStatus of(Optional<Cycle> last, PostgresView postgres, boolean dcsFresh) {
        boolean mayLackCommits = postgres.isReplica() && postgres.sync().abstains();
        if (last.isEmpty()) {
            return new SyncStatus(SyncSettings.Mode.OFF, false, mayLackCommits);
        }
        Cycle cycle = last.get();
        SyncSettings settings = cycle.settings().sync();
        Optional<SyncView> key = cycle.cluster().bindingSync(cycle.settings());
        boolean voter = dcsFresh
                && postgres.isReplica()
                && key.filter(sync -> sync.isVoter(cycle.node().name())).isPresent();
        boolean otherSystemId = postgres.isReplica()
                && key.isPresent()
                && !postgres.systemId().equals(cycle.cluster().systemId());
        boolean standbyOrStopped = postgres.standbySignal() || postgres.isStopped();
        boolean heldByStrictMode = settings.strict() && !postgres.isPrimary() && standbyOrStopped;
        boolean syncKeyMayApply = key.isPresent() || !cycle.cluster().reachable();
        boolean mayLackSynchronousCommits = mayLackCommits && syncKeyMayApply;
        return new SyncStatus(
                voter ? settings.mode() : SyncSettings.Mode.OFF,
                postgres.sync().clientsHeld() || heldByStrictMode,
                otherSystemId || mayLackSynchronousCommits);
    }

    public boolean isSynchronous() {
        return voterIn == SyncSettings.Mode.ON;
    }

    public boolean isOfQuorum() {
        return voterIn == SyncSettings.Mode.QUORUM;
    }
}
