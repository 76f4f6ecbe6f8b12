package org.pgregent.config.schema;

/** A configuration error or warning. {@code line} is the whole message, with path, value, reason and remedy. */
public record Problem(Severity severity, String path, String line) {

    /** The effect of a problem on the agent's startup. */
    public enum Severity {
        /** The agent refuses to start. */
        ERROR,
        /** The agent still starts, because the setting may be correct on another host or at a later time. */
        IGNORABLE,
        /** A warning for the operator; the agent works normally. */
        HINT
    }

    public static Problem of(Severity severity, String path, Object value, String reason, String remedy) {
        return new Problem(severity, path, path + " '" + Secrets.shown(path, value) + "' " + reason + ": " + remedy);
    }

    static Problem missing(String path, String remedy) {
        return new Problem(Severity.ERROR, path, path + " is not defined: " + remedy);
    }

    /** Returns the message with its severity suffix, as {@code --validate-config} prints it. */
    public String marked() {
        return switch (severity) {
            case ERROR -> line;
            case IGNORABLE -> line + " (ignorable)";
            case HINT -> line + " (hint)";
        };
    }
}
