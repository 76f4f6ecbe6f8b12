package org.pgregent.admin.model;

import java.time.Instant;
import java.util.Optional;

/**
 * What is restored from a repository.
 *
 * @param time the point in time to restore; by default the end of the WAL archive
 * @param backup the label of the backup to begin with, instead of the latest that is suitable
 * @param timeline the timeline to follow; by default the one that was current at the requested time
 * @param acceptGap restore as much as possible, even if the archive lacks WAL before that time
 */
public record RestoreTarget(
        Optional<Instant> time, Optional<String> backup, Optional<Long> timeline, boolean acceptGap) {
    public static final RestoreTarget LATEST =
            new RestoreTarget(Optional.empty(), Optional.empty(), Optional.empty(), false);

    public RestoreTarget {
        timeline.ifPresent(number -> Ranges.require("timeline", number, 1, 0xFFFF_FFFFL));
    }

    public static RestoreTarget at(Instant time) {
        return new RestoreTarget(Optional.of(time), Optional.empty(), Optional.empty(), false);
    }
}
