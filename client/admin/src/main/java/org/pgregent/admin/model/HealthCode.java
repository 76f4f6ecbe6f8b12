package org.pgregent.admin.model;

import com.fasterxml.jackson.annotation.JsonEnumDefaultValue;

/**
 * Identifies a problem, so that an application can show its own text and remedy. The texts of a report may change, but
 * a code keeps its name and meaning. Later versions may add codes.
 */
public enum HealthCode {
    MEMBER_NOT_REGISTERED("absent_member"),
    MEMBER_DOWN("absent_member"),

    NO_AGENT_ANSWERS("agent"),
    AGENT_DOWN("agent"),
    FENCING_BROKEN("agent"),
    AGENT_CANNOT_REPORT("agent"),

    WAL_DISCARDED("archive"),
    ARCHIVE_GAP("archive"),
    ARCHIVE_UNCONFIRMED("archive"),
    ARCHIVING_STALLED("archive"),

    REPOSITORY_UNTRUSTED("backup"),
    BACKUPS_DISABLED("backup"),
    REPOSITORY_TAKEN_OVER("backup"),
    FOREIGN_BACKUP("backup"),
    CHECKSUM_ERRORS("backup"),
    REPOSITORY_FULL("backup"),
    BACKUP_FAILING("backup"),
    BACKUP_OVERDUE("backup"),
    NO_BACKUP_YET("backup"),
    DRILL_FAILED("backup"),
    DRILL_OVERDUE("backup"),
    DRILL_WITHOUT_RESTORE("backup"),
    BACKUP_SETTING_INVALID("backup"),
    RESTORE_ONLY_IN_PLACE("backup"),
    STANDBY_CANNOT_BACK_UP("backup"),

    CERTIFICATE_REJECTED("certificate"),
    CERTIFICATE_NOT_RENEWED("certificate"),
    CERTIFICATE_EXPIRING("certificate"),
    CERTIFICATE_UNREADABLE("certificate"),
    CERTIFICATE_EXPIRED("certificate"),

    CLOCKS_DIFFER("clock"),

    DCS_UNREACHABLE("dcs"),
    QUORUM_LOST("dcs"),
    QUORUM_FORMING("dcs"),

    DCS_SERVER_DOWN("dcs_server"),

    DISK_UNREADABLE("disk"),
    DISK_NEARLY_FULL("disk"),
    DISK_FULL("disk"),
    WAL_NOT_WRITABLE("disk"),

    NO_FAILOVER_CANDIDATE("failover"),
    QUORUM_NEEDS_LEADER("failover"),
    STANDBY_NOT_PROMOTABLE("failover"),

    STOPPED_FOR_RESTORE_OR_UPGRADE("generation"),
    GENERATION_KEY_UNREADABLE("generation"),
    RESTORE_OR_UPGRADE_RUNNING("generation"),
    UPGRADE_UNFINISHED("generation"),
    OLD_DATA_KEPT("generation"),
    RESTORE_UNFINISHED("generation"),

    NODE_KEEPS_COMMITS("kept_commits"),

    RECEIVE_LAG("lag"),
    REPLAY_PAUSED("lag"),
    REPLAY_LAG("lag"),

    TWO_PRIMARIES("leader"),
    PRIMARY_READ_ONLY("leader"),
    PRIMARY_HANGS("leader"),
    PRIMARY_STOPPED("leader"),
    PROMOTION_PENDING("leader"),
    FAILOVER_NEEDS_OPERATOR("leader"),
    FAILOVER_PENDING("leader"),

    AGENT_CANNOT_QUERY("login"),

    PAUSED_WITHOUT_AGENT("pause"),
    PAUSED("pause"),
    AGENTS_RESTARTING("pause"),
    AGENT_RESTART_WITHOUT_PRIMARY("pause"),

    NODE_IN_MAINTENANCE("maintenance"),

    RESTART_PENDING("pending_restart"),

    POOLER_DOWN("pooler"),
    POOLER_CANNOT_ENFORCE_RULE("pooler"),
    POOLER_HAS_ADVISORIES("pooler"),
    POOLER_FULL("pooler"),

    RIVAL_RECOVERY("recovery"),
    REMOVED_NODE_RUNNING("recovery"),
    REMOVED_NODE_STOPPED("recovery"),
    THIS_NODE_REMOVED("recovery"),

    STANDBY_NOT_STREAMING("replication"),

    ALTER_SYSTEM_DIFFERS("settings"),
    CROSS_SITE_UNSUPPORTED("settings"),
    SETTING_IGNORED("settings"),
    DATABASE_READ_ONLY("settings"),
    HBA_INVALID("settings"),
    WEBHOOK_FAILING("settings"),
    WEBHOOK_MISSING("settings"),

    OUTPUT_PLUGIN_UNTRUSTED("slot"),
    SLOT_LOST("slot"),
    SLOT_RETAINS_WAL("slot"),

    NO_SYNCHRONOUS_STANDBY("synchronous_standby"),
    COMMITS_WAIT_FOR_STANDBY("synchronous_standby"),

    VERSIONS_DIFFER("versions"),

    ARCHITECTURES_DIFFER("platform"),
    COLLATIONS_DIFFER("platform"),
    EXTENSIONS_DIFFER("platform"),

    WRAPAROUND_NEAR("wraparound"),
    WRAPAROUND_REACHED("wraparound"),

    /** The code of a later version. */
    @JsonEnumDefaultValue
    UNKNOWN("agent");

    private final String check;

    HealthCode(String check) {
        this.check = check;
    }

    /** Returns the name of the check that reports this code. */
    public String check() {
        return check;
    }
}
