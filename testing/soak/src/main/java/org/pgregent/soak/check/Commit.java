package org.pgregent.soak.check;

import java.time.Instant;

/**
 * An acknowledged insert.
 *
 * @param client the name of the client that sent it
 * @param marker the value in the table "marker" at that time, which reveals a restore; see {@link Ledger#branch}
 */
public record Commit(int row, String client, Instant sent, Instant acknowledged, Server server, int marker) {

    /** One run of a postmaster. */
    public record Server(String address, Instant started, int version) {}
}
