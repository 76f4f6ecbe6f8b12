package org.pgregent;

/**
 * Receives the role changes of this node. Calls are made one at a time, in order, on a dedicated thread. A runtime
 * exception from the listener is logged and otherwise ignored.
 *
 * <p>The agent does not wait for the listener, so the listener may block, and a call may arrive late. Do not rely on it
 * for mutual exclusion: only PostgreSQL itself prevents writes on a former primary.
 *
 * <pre>{@code
 * PgRegent.from(file).onRole(role -> log.info("This node is now {}", role)).start();
 * }</pre>
 */
@FunctionalInterface
public interface RoleListener {
    void onRole(Role role);
}
