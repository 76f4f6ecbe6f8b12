package org.pgregent.core.model;

import java.util.List;

/**
 * An agent's report of the runs of {@code regent recover} that it knows of. Only the notices are signed, so the other
 * fields are used only for diagnostics.
 */
public record RecoveryReport(String scope, NodeName name, State state, List<RecoveryNotice> notices) {

    public enum State {
        ACTIVE,
        /** A recovery has removed the node, but its PostgreSQL has not stopped yet. */
        STOPPING,
        STOPPED,
        /** The agent answers, but its version of pgregent is too old to report recoveries. */
        UNSUPPORTED
    }

    public RecoveryReport {
        notices = List.copyOf(notices);
    }
}
