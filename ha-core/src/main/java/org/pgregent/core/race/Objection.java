package org.pgregent.core.race;

/**
 * Why a node may not lead.
 *
 * @param byItself as the node says it of itself in its log; monitoring looks for some of these sentences
 * @param ofMember as another one says it: "member n2 is …"
 */
public record Objection(Clause clause, String byItself, String ofMember) {

    /** The reasons, in the order in which they are looked for. */
    public enum Clause {
        /** Its agent does not answer. */
        NOT_REACHABLE,
        /** It has the tag {@code nofailover}, or {@code failover_priority: 0}. */
        NOT_ALLOWED,
        /** No guard could stop its PostgreSQL if its agent died. */
        NO_GUARD,
        /** Synchronous mode: it is not in the key sync, so it may lack acknowledged commits. */
        NOT_SYNCHRONOUS,
        /** Synchronous mode: its data was copied anew, and may lack commits that it had confirmed. */
        FRESH_COPY,
        /** It cannot tell how far its WAL goes. */
        NO_POSITION,
        /** It cannot tell its timeline. */
        NO_TIMELINE,
        /** The cluster went on with a later timeline: what this node has is the past. */
        OLD_TIMELINE,
        /** It lacks more than {@code maximum_lag_on_failover} of what the last leader published. */
        LAGGING
    }
}
