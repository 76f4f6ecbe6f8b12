package org.pgregent.admin.model;

import java.util.List;

/**
 * What one member has found in its check before a major upgrade.
 *
 * @param obstacles the reasons why the upgrade is impossible, with their remedies
 * @param lags whether this standby cannot be upgraded in place, and must be cloned afterwards
 * @param holdMegabytes how much WAL the member can retain for the held standby, which stays on the old version
 * @param lostSlots on the primary, the logical slots that cannot be carried over
 * @param pauseSeconds on the primary, the predicted time without writes
 */
public record UpgradeFindings(
        List<String> obstacles,
        List<String> notes,
        boolean lags,
        long holdMegabytes,
        List<String> lostSlots,
        long pauseSeconds,
        long walBytesPerSecond)
        implements Result {
    @Override
    public String summary() {
        return obstacles.isEmpty() ? "The check has found no obstacle." : String.join("; ", obstacles);
    }
}
