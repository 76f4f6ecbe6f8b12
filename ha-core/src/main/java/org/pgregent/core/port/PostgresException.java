package org.pgregent.core.port;

/** Thrown when PostgreSQL or one of its programs fails. The one-line message names the operation and the cause. */
public final class PostgresException extends Exception {

    private static final long serialVersionUID = 1L;

    public PostgresException(String message) {
        super(message);
    }

    public PostgresException(String message, Throwable cause) {
        super(message, cause);
    }
}
