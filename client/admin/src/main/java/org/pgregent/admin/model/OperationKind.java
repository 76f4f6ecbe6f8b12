package org.pgregent.admin.model;

import com.fasterxml.jackson.annotation.JsonEnumDefaultValue;

/** What an operation does. */
public enum OperationKind {
    SWITCHOVER("switchover"),
    FAILOVER("failover"),
    PAUSE("pause or resume"),
    ROLLING_RESTART("rolling restart"),
    AGENT_RESTART("restart of the agents"),
    MAINTENANCE_START("start of maintenance"),
    MAINTENANCE_END("end of maintenance"),
    BACKUP("backup"),
    DRILL("restore drill"),
    RESTORE_COPY("restore of a copy"),
    DISCARD_COPY("removal of the copy"),
    PLAN("planning"),
    ENABLE_BACKUPS("setup of backups"),
    DISABLE_BACKUPS("disabling of backups"),
    TRUST_REPOSITORY("declaration of trust in the repository"),
    REPLACE_CLUSTER("restore"),
    UPGRADE_CHECK("check for an upgrade"),
    UPGRADE("upgrade"),
    UPGRADE_BACK("return to the old version"),
    FINISH_UPGRADE("completion of the upgrade"),
    DISCARD_OLD_DATA("removal of the old data directories"),
    CLEANUP("removal of an interrupted check"),
    ANALYZE("collection of statistics"),
    @JsonEnumDefaultValue
    UNKNOWN("operation of a later version");

    private final String description;

    OperationKind(String description) {
        this.description = description;
    }

    /** Returns the name for use in messages, such as "rolling restart". */
    public String description() {
        return description;
    }
}
