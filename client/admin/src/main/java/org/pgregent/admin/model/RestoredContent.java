package org.pgregent.admin.model;

import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/**
 * Describes the data that a restore has produced. The data may end earlier than was requested.
 *
 * @param target what was requested
 * @param atTarget whether recovery stopped at a commit after the requested time. If so, repeating the restore would not
 *     recover more data
 * @param asOf the time of the last transaction that was replayed, or the backup's start if there was none
 * @param timeline the timeline on which the recovery has ended
 * @param warnings sentences that the operator must see before relying on the data
 */
public record RestoredContent(
        RestoreTarget target, boolean atTarget, Instant asOf, long timeline, String backup, List<String> warnings) {

    public RestoredContent withWarning(String warning) {
        List<String> all = new ArrayList<>(warnings);
        all.add(warning);
        return new RestoredContent(target, atTarget, asOf, timeline, backup, List.copyOf(all));
    }

    /**
     * Describes the restored data in one sentence, followed by a line for each warning. The sentence begins with
     * {@code subject}, such as "The copy".
     */
    public String describe(String subject) {
        return "%s has the commits up to %s (timeline %s, from the backup %s)."
                        .formatted(subject, asOf, timeline, backup)
                + warnings.stream().map(warning -> "\nWARNING: " + warning).collect(Collectors.joining());
    }
}
