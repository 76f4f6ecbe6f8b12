package org.pgregent.operations.backup;

import java.time.Instant;
import java.time.format.DateTimeParseException;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import org.pgregent.core.model.Timeline;
import org.pgregent.core.port.PostgresException;

/**
 * What an operator wants restored.
 *
 * @param time empty for the end of the archive
 * @param set the label of the backup to begin with, instead of the latest that is suitable
 * @param timeline the history to follow, instead of the one that was current at the time
 * @param acceptGap whether the recovery may end early
 */
public record RestoreRequest(
        Optional<Instant> time, Optional<String> set, Optional<Timeline> timeline, boolean acceptGap) {

    public static final String END_OF_ARCHIVE = "latest";

    static final RestoreRequest LATEST =
            new RestoreRequest(Optional.empty(), Optional.empty(), Optional.empty(), false);

    static RestoreRequest of(Map<String, Object> fields) throws PostgresException {
        String to = String.valueOf(fields.get("to"));
        Optional<Timeline> timeline = Timeline.of(fields.get("timeline"));
        if (timeline.isEmpty() && fields.containsKey("timeline")) {
            throw new PostgresException("the field 'timeline' must be a positive number");
        }
        try {
            return new RestoreRequest(
                    to.equals(END_OF_ARCHIVE) ? Optional.empty() : Optional.of(Instant.parse(to)),
                    Optional.ofNullable(fields.get("set")).map(String::valueOf),
                    timeline,
                    Boolean.TRUE.equals(fields.get("accept_gap")));
        } catch (DateTimeParseException e) {
            throw new PostgresException("the field 'to' must be 'latest', or a time such as 2030-01-31T14:05:00Z", e);
        }
    }

    public Map<String, Object> fields() {
        Map<String, Object> fields = new TreeMap<>(Map.of("to", to(), "accept_gap", acceptGap));
        set.ifPresent(label -> fields.put("set", label));
        timeline.ifPresent(chosen -> fields.put("timeline", chosen.number()));
        return fields;
    }

    private String to() {
        return time.map(Instant::toString).orElse(END_OF_ARCHIVE);
    }

    boolean admits(BackupCatalog.Backup backup) {
        return set.map(backup.label()::equals).orElse(true)
                && time.map(backup::reaches).orElse(true);
    }

    /** Returns the request as a command's options. They are equal exactly for equal requests. */
    public String options() {
        return "--to " + to()
                + set.map(label -> " --set " + label).orElse("")
                + timeline.map(chosen -> " --timeline " + chosen).orElse("")
                + (acceptGap ? " --accept-gap" : "");
    }
}
