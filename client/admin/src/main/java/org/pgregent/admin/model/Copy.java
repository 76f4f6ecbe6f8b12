package org.pgregent.admin.model;

import java.util.List;

/**
 * A restored database that runs beside the cluster. It accepts connections only through its Unix socket.
 *
 * @param member the member on whose machine it runs
 * @param user the superuser, who needs no password there
 */
public record Copy(
        String member, RestoredContent content, String socketDirectory, int port, String user, String summary)
        implements Result {
    /** Returns the options that connect psql or pg_dump to the copy. Run these programs as the agent's OS user. */
    public List<String> clientOptions() {
        return List.of("-h", socketDirectory, "-p", Integer.toString(port), "-U", user);
    }
}
