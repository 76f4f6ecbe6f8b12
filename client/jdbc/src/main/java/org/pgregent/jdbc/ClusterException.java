package org.pgregent.jdbc;

import org.jspecify.annotations.Nullable;

/**
 * Reports that a cluster has refused a request, or has not reached the expected state in time.
 *
 * <pre>{@code
 * try {
 *     cluster.switchover("n2");
 * } catch (ClusterException e) {
 *     System.err.println(e.getMessage()); // contains the agent's reason
 * }
 * }</pre>
 */
public final class ClusterException extends RuntimeException {

    private static final long serialVersionUID = 1L;

    ClusterException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
