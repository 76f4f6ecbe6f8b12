package org.pgregent.admin.model;

import com.fasterxml.jackson.annotation.JsonEnumDefaultValue;

/** Something that a plan gives up. */
public record Loss(Kind kind, String description) {
    public enum Kind {
        /** Committed transactions disappear from the cluster. */
        COMMITS,
        /** A complete old data directory is deleted. It may have the only copy of some commits. */
        DATABASE,
        /** A directory is deleted that PostgreSQL could not start on. */
        FILES,
        /** The cluster cannot return to the old major version. */
        WAY_BACK,
        LOGICAL_SLOTS,
        /** Backups expire earlier than before. */
        BACKUPS,
        /** Another cluster loses its repository, and in time its backups. */
        BACKUPS_OF_ANOTHER_CLUSTER,
        /** The nodes forget the keys and the passphrase of a repository. */
        REPOSITORY_KEYS,
        /** An archive gets no more WAL. */
        ARCHIVING,
        /** PostgreSQL is restarted. */
        CONNECTIONS,
        /** The cluster uses data that a thief of the repository's keys may have forged. */
        PROTECTION,
        @JsonEnumDefaultValue
        UNKNOWN
    }
}
