package org.pgregent.dcs.spi;

/** Thrown for a failure that a retry cannot fix, such as wrong credentials, a bad setting or an oversized value. */
public final class DcsRefusedException extends DcsException {

    private static final long serialVersionUID = 1L;

    public DcsRefusedException(String message) {
        super(message, null);
    }

    public DcsRefusedException(String message, Throwable cause) {
        super(message, cause);
    }
}
