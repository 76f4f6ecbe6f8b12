package org.pgregent.admin.model;

import com.fasterxml.jackson.annotation.JsonEnumDefaultValue;
import java.time.Instant;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * Something that has happened in the cluster. It contains no secret.
 *
 * @param id the same on all members
 * @param member the member that has recorded it
 * @param summary a sentence for the operator. Its wording may change
 * @param details further lines, such as a cause or the changed settings
 * @param caller the address from which it was requested, with the user name that the client has stated
 * @param durationMillis present once an operation or a leader change has ended
 * @param health present for a change of health
 */
public record Event(
        String id,
        Instant time,
        Category category,
        String member,
        String summary,
        List<String> details,
        Optional<String> caller,
        Optional<Long> durationMillis,
        Optional<Condition> health) {
    public enum Category {
        LEADER,
        HEALTH,
        OPERATION,
        CONFIG,
        /** Somebody has fetched the keys of the backup repository, a log or a report. */
        ACCESS,
        @JsonEnumDefaultValue
        UNKNOWN
    }

    /**
     * The health of the cluster, without the texts that change all the time.
     *
     * @param problems the code of each warning and critical problem, followed by the member concerned, if any
     */
    public record Condition(HealthReport.State state, HealthReport.Status status, List<String> problems) {}

    /** Returns the summary with the duration and the caller, followed by the details. */
    public List<String> lines() {
        String duration = durationMillis
                .map(millis -> String.format(Locale.ROOT, " It took %.1f s.", millis / 1000.0))
                .orElse("");
        String first =
                summary + duration + caller.map(who -> " Caller: " + who + ".").orElse("");
        return Stream.concat(Stream.of(first), details.stream()).toList();
    }
}
