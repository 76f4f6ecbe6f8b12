package org.pgregent.dcs.spi;

import org.jspecify.annotations.Nullable;

/** A failed DCS call. The subclass states whether the call may have taken effect and whether a retry can succeed. */
public abstract sealed class DcsException extends Exception
        permits DcsUnavailableException, DcsIndeterminateException, DcsRefusedException {

    private static final long serialVersionUID = 1L;

    DcsException(String message, @Nullable Throwable cause) {
        super(message, cause);
    }
}
