package org.pgregent.admin.model;

import java.util.Optional;

/**
 * The upgrade of all nodes to another major version of PostgreSQL.
 *
 * @param hold the standby that stays on the old version, so that the upgrade can be undone. By default, one is chosen
 *     if the cluster has at least two standbys
 * @param noHold upgrade all standbys at once, so that the upgrade cannot be undone
 * @param holdHours after how many hours the held standby is upgraded too; by default 24
 * @param maxPauseSeconds abort if the conversion takes longer than this; by default three times the predicted time,
 *     plus one minute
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
