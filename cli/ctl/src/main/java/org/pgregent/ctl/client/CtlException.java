package org.pgregent.ctl.client;

/** Aborts a command. The message is shown to the user after the prefix {@code Error:}. */
public class CtlException extends Exception {

    private static final long serialVersionUID = 1L;

    public CtlException(String message) {
        super(message);
    }

    public CtlException(String message, Throwable cause) {
        super(message, cause);
    }

    /** Thrown when a prompt reaches the end of the input, or when the command is interrupted. */
    public static final class Aborted extends CtlException {
        private static final long serialVersionUID = 1L;

        public Aborted() {
            super("Aborted!");
        }
    }
}
