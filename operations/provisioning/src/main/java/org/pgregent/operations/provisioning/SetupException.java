package org.pgregent.operations.provisioning;

import java.io.IOException;
import java.nio.file.FileSystemException;

/** An expected failure. Its message names the remedy and is shown without a stack trace. */
public final class SetupException extends IOException {
    private static final long serialVersionUID = 1L;

    public SetupException(String message) {
        super(message);
    }

    public static String describe(Exception e) {
        return e instanceof FileSystemException file && file.getReason() == null
                ? file.getFile() + ": " + e.getClass().getSimpleName()
                : String.valueOf(e.getMessage());
    }
}
