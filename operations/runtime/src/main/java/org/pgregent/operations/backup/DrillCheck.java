package org.pgregent.operations.backup;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.function.Consumer;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.Deadline;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.PgVersions;
import org.pgregent.pg.sql.Connections;

/**
 * Looks for damage in the copy of a drill. It changes the copy, which must be discarded afterwards. Its methods block.
 */
record DrillCheck(RestoredCopy copy) {

    /** A name can contain any byte, and could pass for a connection string, so each becomes a percent-encoded URI. */
    private static final String DATABASES = """
            SELECT 'postgresql:///' || regexp_replace(encode(convert_to(datname, 'SQL_ASCII'), 'hex'), '..', '%\\&', 'g')
            FROM pg_database WHERE datallowconn AND datconnlimit <> -2""";

    /** session_replication_role=replica disables ordinary event triggers. */
    private static final String OPTIONS = Connections.SESSION_OPTIONS
            + "0 -c default_transaction_read_only=off -c"
            + " standard_conforming_strings=on -c session_replication_role=replica"
            + " -c client_min_messages=error";

    /** Checks all tables and B-tree indexes. PostgreSQL 13 lacks pg_amcheck, so there all rows are read instead. */
    void run() throws PostgresException, InterruptedException {
        if (PgVersions.ofDataDirectory(copy.data()) < 14) {
            client("pg_dumpall", "--no-sync", "--file=/dev/null");
            return;
        }
        // pg_amcheck calls the functions in the extension's schema as the superuser. An ordinary user can overload
        // them in a schema such as public, but not in pg_catalog, where pg_amcheck installs a missing extension.
        for (String database :
                client("psql", "-XAtc", DATABASES, copy.files().config().database())) {
            client("psql", "-Xqc", "DROP EXTENSION IF EXISTS amcheck CASCADE", database);
        }
        client("pg_amcheck", "--all", "--install-missing=pg_catalog", "--heapallindexed");
    }

    /** With a short timeout, the owner of a database could make every drill fail. */
    private String options() throws PostgresException {
        int version = PgVersions.ofDataDirectory(copy.data());
        return OPTIONS + " -c idle_in_transaction_session_timeout=0"
                + (version >= 14 ? " -c idle_session_timeout=0" : "")
                + (version >= 17 ? " -c transaction_timeout=0" : "");
    }

    /** Returns the URIs that the program has printed. */
    private List<String> client(String program, String... arguments) throws PostgresException, InterruptedException {
        List<String> command =
                new ArrayList<>(List.of(copy.programs().find(program).toString()));
        command.addAll(copy.connection());
        command.addAll(List.of(arguments));
        List<String> uris = Collections.synchronizedList(new ArrayList<>());
        Consumer<String> collector = line -> {
            if (line.matches("postgresql:///[%0-9a-f]+")) {
                uris.add(line);
            }
        };
        Commands.run(command, Map.of("PGOPTIONS", options()), Deadline.in(Repository.UNLIMITED), collector)
                .orThrow();
        return uris;
    }
}
