package org.pgregent.admin.model;

import java.util.Optional;

/**
 * The setup of daily backups and WAL archiving.
 *
 * @param keepDays how many days back a restore must be possible; by default the current setting, or else 14
 * @param takeOver use the repository of another cluster that is gone for good
 */
public record EnableBackups(RepositoryAccess repository, Optional<Integer> keepDays, boolean takeOver) {
    public EnableBackups {
        keepDays.ifPresent(days -> Ranges.require("keep_days", days, 1, 9999));
    }
}
