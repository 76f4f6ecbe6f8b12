package org.pgregent.dcs.spi;

/**
 * Thrown if a call had no effect and never will: the DCS was unreachable or reported that it did nothing. Retrying is
 * safe.
 */
public final class DcsUnavailableException extends DcsException {

    private static final long serialVersionUID = 1L;

    public DcsUnavailableException(String message) {
        super(message, null);
    }

    public DcsUnavailableException(String message, Throwable cause) {
        super(message, cause);
    }
}
