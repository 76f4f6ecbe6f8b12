package org.pgregent.operations.maintenance;

import java.util.List;
import java.util.Optional;
import java.util.Set;
import org.pgregent.admin.model.AdminException;
import org.pgregent.admin.model.FailedException;

/**
 * The nodes that a {@link Rollout} renews: pods or PostgreSQL servers, named like their members. Every method may
 * block.
 */
public interface Nodes {

    /**
     * @param outdated whether the node still has to be renewed
     * @param ready whether the node is up, and not about to go down
     */
    record Node(String name, boolean outdated, boolean ready) {}

    record Members(Optional<String> leader, Set<String> streaming, boolean paused) {}

    /** Returns the exception for a failed step. It is not retried, because each attempt may interrupt clients. */
    static FailedException stepFailed(String answer) {
        return new FailedException(answer + ". Read that member's log, then run this command again");
    }

    /** Returns an entry for each node that the cluster should have, in the order of renewal. */
    List<Node> nodes() throws AdminException, InterruptedException;

    /** Returns the state of the cluster's members, which the given node can report. */
    Members members(String node) throws AdminException, InterruptedException;

    /** Begins to renew a standby. It is not ready again before that has finished. */
    void renew(String node) throws AdminException, InterruptedException;

    /** Returns what {@link #renew} does, as the first word of a progress message. */
    String activity();

    /**
     * Switches over to a candidate that the agents choose. Throws a {@link FailedException} if the switchover started
     * but failed, and a RefusedException if the node is not the leader or the request is refused.
     */
    void switchOver(String leader) throws AdminException, InterruptedException;
}
