package org.pgregent.pg;

import java.util.Optional;
import java.util.concurrent.atomic.AtomicReference;
import org.pgregent.core.model.Generation;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.observe.TimelineCheck;
import org.pgregent.pg.process.OrphanProcesses;
import org.pgregent.pg.process.Programs;
import org.pgregent.pg.sql.Connections;
import org.pgregent.pg.sql.LocalSql;

/**
 * The parts of a {@link PgPostgres} on which backups, upgrades and the pooler build.
 *
 * @param cloned the generation that the next clone must have
 */
public record ServerParts(
        PgConfigFiles files,
        Programs programs,
        LocalSql sql,
        Connections connections,
        TimelineCheck timelines,
        OrphanProcesses orphans,
        ReplacedServer replaced,
        AtomicReference<Optional<Generation>> cloned) {}
