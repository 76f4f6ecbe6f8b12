package org.pgregent.admin.model;

import java.util.Optional;

/**
 * The setup of daily backups and WAL archiving.
 *
 * @param keepDays how far back a restore must reach; by default as before, or 14
 * @param takeOver use the repository of another cluster that is gone for good
 */
public record EnableBackups(RepositoryAccess repository, Optional<Integer> keepDays, boolean takeOver) {
    public EnableBackups {
        keepDays.ifPresent(days -> Ranges.require("keep_days", days, 1, 9999));
    }
}
