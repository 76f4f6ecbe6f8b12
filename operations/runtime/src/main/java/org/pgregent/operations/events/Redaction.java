package org.pgregent.operations.events;

import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.pgregent.config.schema.Secrets;
import org.pgregent.pg.process.ServerLog;

/** Removes secrets and SQL text from what leaves the cluster: the events, and the archive for a bug report. */
public final class Redaction {
    /** The start of a message that is quoted from PostgreSQL or its tools, and may contain a statement or data. */
    private static final Pattern QUOTATION =
            Pattern.compile("(?s)(\\b(?:ERROR|DETAIL|CONTEXT|STATEMENT|QUERY|HINT|NOTICE|LINE"
                    + " \\d+|Detail|Where|(?:Command|Query) was): |(?:WARNING|LOG):  ).*");

    /** A line of PostgreSQL's log. Of its prefix only the time is kept, because clients choose the rest. */
    private static final Pattern SERVER_LINE =
            Pattern.compile("(?!\\s)([\\d-]{10} [\\d:.]{8,12} [\\w+-]{1,6} )?.{0,400}?\\b([A-Z]+\\d?):  (.*)");

    private static final Set<String> SERVER_LEVELS = Set.of("LOG", "WARNING", "FATAL", "PANIC");

    /** The beginnings of the messages about the server's life cycle, its WAL and its replication. */
    private static final Pattern SERVER_MESSAGE =
            Pattern.compile("(the )?database system |starting (PostgreSQL|archive|backup|point-in-time)"
                    + "|listening on |received (SIGHUP|[a-z ]+ request$)|shutting"
                    + " down|aborting |terminating |all server processes "
                    + "|(checkpoints?|restartpoint|redo|recovery|archive|archiving) |[a-z ]+ \\(PID \\d+\\) "
                    + "|entering standby|consistent recovery|selected new timeline|new (target )?timeline "
                    + "|requested (timeline|WAL)|fetching timeline|(re)?started (WAL )?streaming|replication terminated"
                    + "|restored log file|waiting for WAL|standby \"|invalid (record|magic|resource)|invalidating "
                    + "|could not"
                    + " (receive|start|connect|open|write|read|fsync|locate|load|access|bind|create|map|fork) "
                    + "|sorry, too many|remaining connection|out of (shared )?memory|lock file |configuration file ");

    /** The start of a value that the agent's log quotes from the configuration, where it may be part of a command. */
    private static final Pattern SETTING =
            Pattern.compile("(?s)( value=|bootstrap script: |Changed \\w++\\.\\w++ from ).*");

    private static final int SERVER_MESSAGE_MAX = 400;

    private Redaction() {}

    /** Redacts a message of the agent. */
    public static String ofMessage(String message) {
        String unquoted = QUOTATION.matcher(message).replaceFirst("$1(omitted)");
        return Secrets.maskedText(ServerLog.masked(SETTING.matcher(unquoted).replaceFirst("$1(omitted)")));
    }

    /** Returns the messages of PostgreSQL's log that come from the server itself. */
    public static List<String> ofServerLog(List<String> lines) {
        List<String> kept = new ArrayList<>();
        Optional<String> message = Optional.empty();
        for (String line : lines) {
            Matcher parts = SERVER_LINE.matcher(line);
            String label = parts.matches() ? parts.group(2) : "";
            if (label.equals("CONTEXT") && !parts.group(3).startsWith("WAL redo")) {
                // A function has raised the message, and has chosen its text.
                message = Optional.empty();
            } else if (SERVER_LEVELS.contains(label) || label.equals("ERROR")) {
                message.ifPresent(kept::add);
                message = ofServerLine(line);
            }
        }
        message.ifPresent(kept::add);
        return kept;
    }

    /** Returns a line of PostgreSQL's log only if it is known to come from the server itself. */
    static Optional<String> ofServerLine(String line) {
        Matcher parts = SERVER_LINE.matcher(line);
        if (!parts.matches()
                || !SERVER_LEVELS.contains(parts.group(2))
                || !SERVER_MESSAGE.matcher(parts.group(3)).lookingAt()) {
            return Optional.empty();
        }
        String message = parts.group(3).substring(0, Math.min(parts.group(3).length(), SERVER_MESSAGE_MAX));
        return Optional.of(Objects.toString(parts.group(1), "") + parts.group(2) + ": " + ofMessage(message));
    }
}
