package org.pgregent.host.net;

public final class FailureMessages {

    private FailureMessages() {}

    /** Returns the first message among the causes, or else the class name: HttpClient often sets no message. */
    public static String of(Throwable failure) {
        String message = failure.getMessage();
        if (message != null && !message.isBlank()) {
            return message;
        }
        return failure.getCause() == null || failure.getCause() == failure
                ? failure.getClass().getSimpleName().replaceFirst("Exception$", "")
                : of(failure.getCause());
    }
}
