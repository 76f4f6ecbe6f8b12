package org.pgregent.setup;

import java.io.IOException;

/** An expected failure. Its message names the remedy and is shown without a stack trace. */
final class SetupException extends IOException {
    private static final long serialVersionUID = 1L;

    SetupException(String message) {
        super(message);
    }
}
