package org.pgregent.admin.model;

import java.time.Instant;
import java.util.Optional;

/**
 * What restores and upgrades have done to the cluster's data.
 *
 * @param generation the ID of the data; zero until the first restore or upgrade
 * @param lastChange the running or most recent restore, upgrade or rollback of an upgrade
 * @param lastUpgrade the options of that change, if it is an upgrade
 */
public record GenerationStatus(
        long generation,
        Optional<WayBackStandby> held,
        Optional<OperationStatus> lastChange,
        Optional<UpgradeRequest> lastUpgrade,
        String summary) {
    /**
     * The standby that keeps the old version after an upgrade.
     *
     * @param expectedEnd when this standby is expected to be upgraded too, because a time or WAL limit is reached
     */
    public record WayBackStandby(String member, Instant expectedEnd) {}

    public Optional<OperationStatus> running() {
        return lastChange.filter(OperationStatus::isRunning);
    }
}
