package org.pgregent.pg.backup;

import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.pgregent.pg.config.BackupSettings;
import org.pgregent.pg.config.PgConfig;
import org.pgregent.pg.process.AtomicFiles;

/** The options of a PostgreSQL server that recovers a backup and must affect nothing else. */
final class RecoveryServer {

    /** Makes a program end with the thread that has started it, so that a killed agent leaves none behind. */
    static final List<String> BOUND = List.of("setpriv", "--pdeathsig", "KILL", "--");

    /** Without workers, no subscription and no job scheduler runs. Only without hot_standby may that limit be below the primary's. */
    private static final List<String> ISOLATED = List.of(
            "--listen_addresses=",
            "--archive_mode=off",
            "--hot_standby=off",
            "--max_worker_processes=0",
            "--max_logical_replication_workers=0",
            "--synchronous_standby_names=",
            "--primary_conninfo=",
            "--recovery_min_apply_delay=0",
            "--archive_cleanup_command=",
            "--recovery_end_command=",
            "--ssl=off",
            "--shared_buffers=128MB",
            "--huge_pages=off",
            "--max_wal_size=512MB",
            "--logging_collector=off",
            "--log_destination=stderr",
            "--autovacuum=off",
            "--config-file=/dev/null",
            "--ident_file=/dev/null");

    private RecoveryServer() {}

    /** The socket is in a private directory, so it needs no password, which would be that of the restored time. */
    static List<String> options(PgConfig config, Map<String, String> parameters, int port) throws IOException {
        Path directory = BackupSettings.directory(config);
        Path rules = directory.resolve("hba-" + port);
        AtomicFiles.write(rules, "local all all trust\n", AtomicFiles.PRIVATE_FILE);
        List<String> options = new ArrayList<>(ISOLATED);
        options.addAll(List.of("--port=" + port, "--unix_socket_directories=" + directory, "--hba_file=" + rules));
        Stream.of(
                        "shared_preload_libraries",
                        "dynamic_library_path",
                        "max_prepared_transactions",
                        "max_locks_per_transaction",
                        "max_connections",
                        "max_replication_slots",
                        "track_commit_timestamp")
                .filter(parameters::containsKey)
                .forEach(name -> options.add("--" + name + "=" + parameters.get(name)));
        return options;
    }
}
