package org.pgregent.pg.copy;

import java.util.Map;
import org.pgregent.core.model.Upstream;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.config.BackupSettings;

/** Fills a new standby's data directory from the cluster's backups. After a failure, a member is copied instead. */
public interface BackupRestorer {
    BackupRestorer NONE = (settings, parameters, source, deadline) -> {
        throw new PostgresException("this agent cannot restore backups");
    };

    /** Blocks until the standby can stream the rest of the WAL from the source. */
    void run(BackupSettings settings, Map<String, String> parameters, Upstream source, Deadline deadline)
            throws PostgresException, InterruptedException;
}
