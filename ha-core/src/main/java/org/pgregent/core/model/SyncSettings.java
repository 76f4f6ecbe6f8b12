package org.pgregent.core.model;

import java.time.Duration;
import java.util.Optional;

/** The dynamic configuration of synchronous replication. A {@code maximumLag} of zero or less means no limit. */
public record SyncSettings(Mode mode, boolean strict, int nodeCount, long maximumLag, Optional<Duration> stopTimeout) {

    public enum Mode {
        OFF,
        ON,
        QUORUM;

        /** Returns the configured mode. It is off in a standby cluster, because no transactions commit there. */
        public static Mode of(DynamicConfig config) {
            if (StandbyCluster.of(config).isPresent()) {
                return OFF;
            }
            String value = String.valueOf(config.document().get("synchronous_mode"));
            return value.equalsIgnoreCase("quorum")
                    ? QUORUM
                    : Conversions.bool(value).orElse(false) ? ON : OFF;
        }

        public String standbyRole() {
            return this == QUORUM ? "quorum_standby" : "sync_standby";
        }
    }

    public SyncSettings {
        strict = strict && mode != Mode.OFF;
        nodeCount = Math.max(strict ? 1 : 0, nodeCount);
        stopTimeout = mode == Mode.OFF ? Optional.empty() : stopTimeout.filter(time -> !time.isZero());
    }

    public boolean isOn() {
        return mode != Mode.OFF;
    }

    public boolean isQuorum() {
        return mode == Mode.QUORUM;
    }
}
