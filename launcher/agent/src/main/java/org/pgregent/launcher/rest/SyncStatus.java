package org.pgregent.launcher.rest;

import java.util.Optional;
import org.pgregent.core.agent.StatusBoard.Pass;
import org.pgregent.core.model.PostgresView;
import org.pgregent.core.model.SyncSettings;
import org.pgregent.core.model.SyncView;

/**
 * This node's part in synchronous replication, for REST answers.
 *
 * @param voterIn the mode in which the key sync lists this standby; {@code OFF} if it does not
 * @param holdsClients strict mode: if this node leads, it is not ready for clients
 * @param abstains its position must not count as a vote
 */
record SyncStatus(SyncSettings.Mode voterIn, boolean holdsClients, boolean abstains) {

    static final SyncStatus NONE = new SyncStatus(SyncSettings.Mode.OFF, false, false);

    /** Our own field in the answer to {@code GET /patroni}. */
    static final String ABSTAINS = "regent_abstains";

    /** @param storeFresh the pass has a view of the store that is younger than ttl */
    static SyncStatus of(Optional<Pass> last, PostgresView postgres, boolean storeFresh) {
        boolean doubtful = postgres.isReplica() && postgres.sync().abstains();
        if (last.isEmpty()) {
            return new SyncStatus(SyncSettings.Mode.OFF, false, doubtful);
        }
        Pass pass = last.get();
        SyncSettings settings = pass.settings().sync();
        Optional<SyncView> key = pass.cluster().bindingSync(pass.settings());
        boolean voter = storeFresh
                && postgres.isReplica()
                && key.filter(sync -> sync.isVoter(pass.node().name())).isPresent();
        boolean foreign = postgres.isReplica()
                && key.isPresent()
                && !postgres.systemId().equals(pass.cluster().systemId());
        return new SyncStatus(
                voter ? settings.mode() : SyncSettings.Mode.OFF,
                postgres.sync().clientsHeld()
                        || settings.strict()
                                && !postgres.isPrimary()
                                && (postgres.standbySignal() || postgres.isStopped()),
                foreign || doubtful && (key.isPresent() || !pass.cluster().reachable()));
    }

    boolean isSynchronous() {
        return voterIn == SyncSettings.Mode.ON;
    }

    boolean isOfQuorum() {
        return voterIn == SyncSettings.Mode.QUORUM;
    }
}
