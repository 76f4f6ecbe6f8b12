package org.pgregent.operations.generation;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardCopyOption;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.pgregent.core.model.PostgresSettings;
import org.pgregent.core.port.Postgres.StopMode;
import org.pgregent.core.port.PostgresException;
import org.pgregent.host.AtomicFiles;
import org.pgregent.host.Deadline;
import org.pgregent.host.StateEntry;
import org.pgregent.pg.config.ParameterCheck;
import org.pgregent.pg.config.PgConfigFiles;
import org.pgregent.pg.process.Commands;
import org.pgregent.pg.process.PgProcess;
import org.pgregent.pg.process.PgVersions;

/**
 * Checks that the standby that has kept the old version could become the primary, before {@code upgrade --back} passes
 * its point of no return. The check starts the old version on an empty data directory, with this node's configuration.
 * It must not use the old data directory, which shares files with the new one. The methods block.
 */
record WayBack(Upgrade upgrade) {
    private static final Duration TIMEOUT = Duration.ofSeconds(60);

    /**
     * Options that keep the trial server from accepting TCP connections, running an extension's background jobs, or
     * writing outside its directory.
     */
    private static final List<String> ISOLATED = List.of(
            "--listen_addresses=",
            "--unix_socket_group=",
            "--archive_mode=off",
            "--max_worker_processes=0",
            "--logging_collector=off",
            "--log_destination=stderr",
            "--fsync=off",
            "--min_wal_size=80MB",
            "--max_wal_size=1GB");

    /** The parameters that name TLS files. PostgreSQL resolves their relative paths against the data directory. */
    private static final List<String> TLS_FILES =
            List.of("ssl_cert_file", "ssl_key_file", "ssl_ca_file", "ssl_crl_file", "ssl_dh_params_file");

    /**
     * Records which shared libraries the databases' functions use, while this standby can still be queried. A return to
     * the old version checks that they are still installed.
     */
    void recordLibraries() throws PostgresException, IOException, InterruptedException {
        String libdir =
                NewData.run(upgrade.programs.find("pg_config"), "--pkglibdir").get(0);
        String[] searched = upgrade.query("SHOW dynamic_library_path").get(0).split(":", -1);
        Set<String> names = new TreeSet<>();
        for (String database :
                upgrade.query("SELECT datname FROM pg_database WHERE datallowconn AND datconnlimit <> -2")) {
            names.addAll(upgrade.query(
                    database, "SELECT DISTINCT probin FROM pg_proc WHERE probin IS NOT NULL AND oid >= 16384"));
        }
        StringBuilder found = new StringBuilder();
        for (String name : names) {
            Stream.of(searched)
                    .map(directory -> name.contains("/") ? name : directory + "/" + name)
                    .map(file -> file.replace("$libdir", libdir).replaceFirst("(\\.so)?$", ".so"))
                    .filter(file -> Files.isRegularFile(Path.of(file)))
                    .findFirst()
                    .ifPresent(file -> found.append(file).append('\n'));
        }
        AtomicFiles.write(libraries(), found.toString(), AtomicFiles.PRIVATE_FILE);
    }

    /** Returns what would keep the old version from working with these settings. */
    List<String> obstacles(PostgresSettings settings) throws PostgresException, IOException, InterruptedException {
        Deadline deadline = Deadline.in(TIMEOUT);
        PgConfigFiles.Draft draft = upgrade.files.draft(settings, deadline);
        clear();
        try {
            AtomicFiles.write(conf(), draft.conf(), AtomicFiles.PRIVATE_FILE);
            List<String> missing = missingLibraries(deadline);
            return missing.isEmpty() ? tryStart(draft, deadline) : missing;
        } finally {
            clear();
        }
    }

    private List<String> missingLibraries(Deadline deadline)
            throws PostgresException, IOException, InterruptedException {
        Map<String, String> parameters = new TreeMap<>();
        for (String name : List.of("shared_preload_libraries", "session_preload_libraries", "dynamic_library_path")) {
            parameters.put(name, setting(name, deadline));
        }
        if (PgVersions.ARCHIVE_LIBRARY.isIn(PgVersions.ofDataDirectory(held()))) {
            parameters.put("archive_library", setting("archive_library", deadline));
        }
        List<String> missing =
                new ArrayList<>(new ParameterCheck(upgrade.files, upgrade.programs).errors(parameters, Long.MAX_VALUE));
        // The list of libraries is missing if an older version of pgregent has run the upgrade.
        if (Files.exists(libraries())) {
            Files.readAllLines(libraries()).stream()
                    .filter(file -> Files.notExists(Path.of(file)))
                    .forEach(file -> missing.add("the library " + file + ", which a database uses, is not installed"));
        }
        return missing;
    }

    private List<String> tryStart(PgConfigFiles.Draft draft, Deadline deadline)
            throws PostgresException, IOException, InterruptedException {
        AtomicFiles.createPrivateDirectory(work());
        run(deadline, "initdb", "-D", data(), "--locale=C", "--no-sync", "--auth=trust")
                .orThrow();
        Path altered = held().resolve("postgresql.auto.conf");
        if (Files.exists(altered)) {
            Files.copy(altered, data().resolve(altered.getFileName()), StandardCopyOption.REPLACE_EXISTING);
        }
        try (PgProcess server = server()) {
            server.startBound(options(draft, deadline), deadline);
            while (!server.announcedState().equals("ready")) {
                if (server.postmaster().isEmpty()) {
                    return List.of(
                            "a trial start has failed: " + server.exitMessages().replaceFirst(" \\(more in .*", ""));
                }
                deadline.require("waiting for a trial start of the old version", PostgresException::new);
                deadline.pause(Duration.ofMillis(50));
            }
            return List.of();
        }
    }

    private List<String> options(PgConfigFiles.Draft draft, Deadline deadline)
            throws PostgresException, IOException, InterruptedException {
        Path hba = Path.of(setting("hba_file", deadline));
        if (!draft.hba().isEmpty()) {
            hba = Files.write(work().resolve("hba"), draft.hba());
        } else if (Files.notExists(hba)) {
            // Use initdb's pg_hba.conf for the trial. The missing file is no obstacle, because in a real start the
            // agent would fall back to the file of the last successful start.
            hba = data().resolve("pg_hba.conf");
        }
        // Pass data_directory explicitly, because the configuration files may point to the real old data directory.
        List<String> options = new ArrayList<>(List.of(
                "-D",
                data().toString(),
                "--data_directory=" + data(),
                "--config_file=" + conf(),
                "--hba_file=" + hba,
                "--external_pid_file=" + work().resolve("pid"),
                "--unix_socket_directories=" + work()));
        options.addAll(ISOLATED);
        for (String name : TLS_FILES) {
            String file = setting(name, deadline);
            if (!file.isEmpty()) {
                options.add("--" + name + "=" + held().resolve(file));
            }
        }
        return options;
    }

    /**
     * Returns a parameter's value. This leaves the old data directory untouched, because {@code postgres -C} reads only
     * the configuration files for the parameters that this class asks for.
     */
    private String setting(String name, Deadline deadline) throws PostgresException, InterruptedException {
        Commands.Result result = run(
                deadline, "postgres", "-D", held(), "--config_file=" + conf(), "--log_min_messages=fatal", "-C", name);
        return String.join("", result.orThrow().lines());
    }

    private Commands.Result run(Deadline deadline, String program, Object... arguments)
            throws PostgresException, InterruptedException {
        List<String> command =
                new ArrayList<>(List.of(upgrade.programs.find(program).toString()));
        Stream.of(arguments).map(String::valueOf).forEach(command::add);
        return Commands.run(command, Commands.C_LOCALE, deadline);
    }

    void clear() throws PostgresException, IOException, InterruptedException {
        try (PgProcess server = server()) {
            server.stop(StopMode.IMMEDIATE, Deadline.in(TIMEOUT));
        }
        NewData.delete(work());
        Files.deleteIfExists(conf());
    }

    private PgProcess server() {
        return new PgProcess(upgrade.programs, data(), work());
    }

    /** The trial's configuration file is next to postgresql.conf, because it includes files by relative names. */
    private Path conf() {
        return upgrade.files.conf().resolveSibling("pgregent.trial");
    }

    private Path held() {
        return upgrade.files.config().dataDir();
    }

    private Path data() {
        return work().resolve("data");
    }

    Path work() {
        return StateEntry.WAY_BACK.in(upgrade.files.config().directories().stateDir());
    }

    private Path libraries() {
        return work().resolveSibling("way-back-libraries");
    }
}
