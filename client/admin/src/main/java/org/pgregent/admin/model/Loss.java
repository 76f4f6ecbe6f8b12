package org.pgregent.admin.model;

import com.fasterxml.jackson.annotation.JsonEnumDefaultValue;

/** Something that is lost if a plan is carried out. */
public record Loss(Kind kind, String description) {
    public enum Kind {
        /** Committed transactions disappear from the cluster. */
        COMMITS,
        /** A complete old data directory is deleted. It may have the only copy of some commits. */
        DATABASE,
        /** A leftover directory is deleted. It is not a usable data directory. */
        FILES,
        /** The cluster cannot return to the old major version. */
        WAY_BACK,
        LOGICAL_SLOTS,
        /** Backups expire earlier than before. */
        BACKUPS,
        /** This cluster takes over another cluster's repository, so that cluster's backups will eventually expire. */
        BACKUPS_OF_ANOTHER_CLUSTER,
        /** The nodes forget the keys and the passphrase of a repository. */
        REPOSITORY_KEYS,
        /** WAL is no longer sent to the archive that has received it so far. */
        ARCHIVING,
        /** Clients are disconnected, because PostgreSQL is restarted. */
        CONNECTIONS,
        /** The cluster relies on backups that may be forged, if the repository's keys were stolen. */
        PROTECTION,
        @JsonEnumDefaultValue
        UNKNOWN
    }
}
