package org.pgregent.pg.config;

import java.util.Map;
import org.pgregent.core.model.DynamicConfig;

/** What the primary does when its disk fills up with WAL that cannot be archived to the backup repository. */
public enum WhenDiskFull {
    DISCARD_WAL,
    STOP;

    public static final String KEY = "when_disk_full";

    /**
     * Reads the setting, whose default is DISCARD_WAL. An unknown value counts as STOP, so that a typo never causes WAL
     * to be discarded.
     */
    public static WhenDiskFull of(Map<String, Object> postgresql) {
        Object value = new DynamicConfig(postgresql).section(BackupSettings.KEY).get(KEY);
        return value == null || DISCARD_WAL.name().equalsIgnoreCase(value.toString()) ? DISCARD_WAL : STOP;
    }

    /** Explains this choice to the operator. */
    public String consequence() {
        return switch (this) {
            case DISCARD_WAL ->
                "If the repository fails until the primary's disk is nearly full, unarchived WAL is discarded, so"
                        + " that writes go on. To stop instead, set postgresql.backup." + KEY + "=stop.";
            case STOP -> "If the repository fails until the primary's disk is full, writes stop.";
        };
    }
}
