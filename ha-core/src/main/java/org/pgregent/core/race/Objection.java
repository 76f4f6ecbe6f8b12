package org.pgregent.core.race;

/**
 * The reason why a node is not eligible to be the leader. The node itself logs {@code ownMessage}, which monitoring
 * tools may search for; other nodes use {@code memberPhrase} to complete "member n2 is …".
 */
public record Objection(Clause clause, String ownMessage, String memberPhrase) {

    /** The reasons, in the order in which they are checked. */
    public enum Clause {
        NOT_REACHABLE,
        /** The node has the tag {@code nofailover}, or {@code failover_priority: 0}. */
        NOT_ALLOWED,
        /** The node has no guard that would stop PostgreSQL if the agent died. */
        NO_GUARD,
        /** PostgreSQL could not be prepared for the promotion. */
        CANNOT_BE_PROMOTED,
        /** In synchronous mode, the node is not in the /sync key, so it may lack acknowledged commits. */
        NOT_SYNCHRONOUS,
        /** In synchronous mode, the node was cloned again and may lack commits that it had confirmed before. */
        NEW_CLONE,
        NO_POSITION,
        NO_TIMELINE,
        OLD_TIMELINE,
        /** In synchronous mode, the node lacks WAL that the required standbys had flushed. */
        BELOW_FLOOR,
        /** The node is more than {@code maximum_lag_on_failover} behind the last leader's published position. */
        LAGGING
    }
}
