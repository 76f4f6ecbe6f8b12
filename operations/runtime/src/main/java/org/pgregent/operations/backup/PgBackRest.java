package org.pgregent.operations.backup;

import java.time.Duration;
import java.util.List;
import java.util.function.Consumer;
import org.pgregent.core.port.PostgresException;
import org.pgregent.pg.process.Commands;

/** Runs pgBackRest on one cluster's part of a repository, and throws if pgBackRest fails. Blocks. */
interface PgBackRest {
    Commands.Result run(Duration timeout, Consumer<String> onLine, List<String> arguments)
            throws PostgresException, InterruptedException;
}
