package org.pgregent.dcs.spi;

/**
 * Thrown if the outcome of a call is unknown: it may have taken effect, or may still do so. The caller must read to
 * find out.
 */
public final class DcsIndeterminateException extends DcsException {

    private static final long serialVersionUID = 1L;

    public DcsIndeterminateException(String message) {
        super(message, null);
    }

    public DcsIndeterminateException(String message, Throwable cause) {
        super(message, cause);
    }
}
