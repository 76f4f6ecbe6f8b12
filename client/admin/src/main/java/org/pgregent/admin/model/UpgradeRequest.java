package org.pgregent.admin.model;

import java.util.Optional;

/**
 * The upgrade of all nodes to another major version of PostgreSQL.
 *
 * @param hold the standby that keeps the old version as a way back; by default one of at least two
 * @param noHold upgrade all standbys at once, so that there is no way back
 * @param holdHours when the held standby is upgraded too; by default after 24 hours
 * @param maxPauseSeconds abort if the conversion takes longer; by default a minute more than three times the prediction
 * @param dropLogicalSlots accept the loss of the logical slots that cannot be carried over
 * @param trustSchema accept that pg_upgrade can run the functions of ordinary users as a superuser
 * @param noDrain disconnect the clients instead of waiting for their transactions
 */
public record UpgradeRequest(
        int version,
        Optional<String> hold,
        boolean noHold,
        Optional<Integer> holdHours,
        Optional<Long> maxPauseSeconds,
        boolean dropLogicalSlots,
        boolean trustSchema,
        boolean noDrain) {
    public UpgradeRequest {
        Ranges.require("version", version, 1, 999);
        holdHours.ifPresent(hours -> Ranges.require("hold_hours", hours, 1, 9999));
        maxPauseSeconds.ifPresent(seconds -> Ranges.require("max_pause_seconds", seconds, 0, 86_400));
        if (hold.isPresent() && noHold) {
            throw new IllegalArgumentException("specify only one of hold and no_hold");
        }
    }

    public static UpgradeRequest to(int version) {
        return new UpgradeRequest(
                version, Optional.empty(), false, Optional.empty(), Optional.empty(), false, false, false);
    }
}
