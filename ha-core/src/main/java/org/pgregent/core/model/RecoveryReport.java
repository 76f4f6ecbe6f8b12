package org.pgregent.core.model;

import java.util.List;

/**
 * An agent's answer to the question which recoveries it knows of. Only the proofs of its notices can be verified, so
 * the other fields serve only for diagnostics.
 */
public record RecoveryReport(String scope, NodeName name, State state, List<RecoveryNotice> notices) {

    public enum State {
        ACTIVE,
        /** A recovery has removed the node, but its PostgreSQL has not stopped yet. */
        STOPPING,
        STOPPED,
        /** The agent answers, but is too old to know of recoveries. */
        UNSUPPORTED
    }

    public RecoveryReport {
        notices = List.copyOf(notices);
    }
}
