package org.pgregent.admin.model;

import java.util.Optional;

/**
 * The result of a restore or an upgrade of the whole cluster.
 *
 * @param version the major version of PostgreSQL that the cluster runs now
 * @param replacedEnd the shutdown checkpoint of the replaced primary, if it was shut down cleanly
 */
public record DataReplaced(long generation, int version, Optional<WalPosition> replacedEnd, String summary)
        implements Result {
    /** A position in the WAL. */
    public record WalPosition(long timeline, long lsn) {}
}
