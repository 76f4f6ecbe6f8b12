package org.pgregent.operations.backup;

import java.io.IOException;
import java.util.Optional;
import org.pgregent.core.model.ClusterView;
import org.pgregent.core.port.PostgresException;
import org.pgregent.operations.backup.BackupCatalog.Backup;
import org.pgregent.pg.process.DataDirectory;

/**
 * What is wrong with a repository that can be read.
 *
 * @param takenOver whether another cluster has become its owner
 * @param foreignBackup the label of a backup that a copy of this cluster has taken
 * @param damagedBackup the label of the latest backup, if it has pages with checksum errors
 */
public record RepositoryDefects(
        boolean takenOver,
        Optional<String> foreignBackup,
        Optional<String> damagedBackup,
        Optional<String> lackOfRoom) {

    public static final RepositoryDefects NONE =
            new RepositoryDefects(false, Optional.empty(), Optional.empty(), Optional.empty());

    static RepositoryDefects of(Repository repository, BackupCatalog catalog, ClusterView cluster)
            throws PostgresException {

        try {
            return new RepositoryDefects(
                    catalog.isTakenFrom(repository.settings().owner()),
                    catalog.foreignTo(cluster).latest().map(Backup::label),
                    catalog.currentIn(cluster)
                            .latest()
                            .filter(Backup::hasChecksumErrors)
                            .map(Backup::label),
                    repository.lackOfRoom());
        } catch (IOException e) {
            throw new PostgresException("cannot read the repository's options: " + DataDirectory.reason(e), e);
        }
    }
}
