package org.pgregent.soak.check;

import java.time.Instant;

/**
 * An acknowledged insert.
 *
 * @param client the name of its writer
 * @param marker the marker that the database had; see {@link Ledger#branch}
 */
public record Commit(int row, String client, Instant sent, Instant acknowledged, Server server, int marker) {

    /** One run of a postmaster. */
    public record Server(String address, Instant started, int version) {}
}
