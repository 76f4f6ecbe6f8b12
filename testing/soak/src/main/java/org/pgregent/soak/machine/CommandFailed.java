package org.pgregent.soak.machine;

import java.io.IOException;

/** A command has exited with an error, or without the expected output. */
public final class CommandFailed extends IOException {
    private static final long serialVersionUID = 1;

    public CommandFailed(String message) {
        super(message);
    }
}
